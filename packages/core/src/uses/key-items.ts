/** What Rollcall cannot verify in the rotation of a key. */
import { isExcluded, type Participant, serviceId } from '../rotation/model/participant.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { isEvicted } from '../rotation/model/registry.ts';
import { listReencrypters } from './end-of-key.ts';

const ABOUT_REQUESTS: ReadonlySet<string> = new Set([
  'no_service',
  'probe_missing',
  'usage_unreported',
  'usage_incomplete',
  'hosts_vanished',
]);

/** Whether a blocker or unverified item of a shared token also applies to a key, which needs no probe and has no callers. */
export function concernsKey({ code }: { readonly code: string }): boolean {
  return !ABOUT_REQUESTS.has(code);
}

export function findKeyItems(
  { secret, excluded }: Pick<Rotation, 'secret' | 'excluded'>,
  participants: readonly Participant[],
): { readonly who: string; readonly code: string; readonly place?: string }[] {
  const left = new Set(excluded);
  const files = participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id, tokenFiles }) => (tokenFiles ?? []).map((file) => ({ ...file, who: serviceId(id, file.name) })));
  if (files.length === 0) return [{ who: secret, code: 'no_program' }];
  const single = files.filter(({ who, hasList }) => hasList !== true && !isExcluded(who, left));
  const unproven = listReencrypters(participants, excluded).filter(({ state }) => state === 'unproven');
  return [
    ...single.map(({ who }) => ({ who, code: 'list_missing' })),
    ...unproven.map(({ host, tokenFile, service: place }) => ({
      who: serviceId(host, tokenFile),
      code: 'reencryption_unproven',
      place,
    })),
  ];
}
