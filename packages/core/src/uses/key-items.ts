/** How the unverified items and the plan of a key differ from those of a shared token. */
import type { Blocker } from '../rotation/model/blocker.ts';
import { isExcluded, type Participant, serviceId, type TokenFileState } from '../rotation/model/participant.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { isEvicted } from '../rotation/model/registry.ts';

type Item = { readonly who: string; readonly code: string; readonly place?: string };
type NamedFile = TokenFileState & { readonly who: string };

const ABOUT_REQUESTS: ReadonlySet<string> = new Set([
  'no_service',
  'probe_missing',
  'usage_unreported',
  'usage_incomplete',
  'hosts_vanished',
  'callers_forgotten',
]);

/** Whether a blocker or unverified item of a shared token also applies to a key, which needs no probe and has no callers. */
export function concernsKey({ code }: { readonly code: string }): boolean {
  return !ABOUT_REQUESTS.has(code);
}

export function findKeyItems(
  { secret, excluded }: Pick<Rotation, 'secret' | 'excluded'>,
  participants: readonly Participant[],
  encrypts = false,
): Item[] {
  const left = new Set(excluded);
  const files = listFiles(participants);
  if (files.length === 0) return [{ who: secret, code: 'no_program' }];
  const awaited = files.filter(({ who }) => !isExcluded(who, left));
  const wrapped = encrypts ? [] : listWrapped(participants);
  // Without a wrapper, any of the supposed signers may be the program that verifies.
  const needsNone = new Set(
    wrapped.length === 0 ? [] : [...wrapped, ...listSigners(participants), ...listFronted(participants)],
  );
  const single = awaited
    .filter(({ who, hasList }) => hasList !== true && !needsNone.has(who))
    .map(({ who }) => ({ who, code: 'list_missing' }));
  return encrypts ? [...single, ...findUncoveredData(awaited)] : single;
}

/** The services whose wrapper verifies each accepted version for them. */
export function listWrapped(participants: readonly Participant[]): string[] {
  return participants.filter((one) => one.wrapper !== undefined && !isEvicted(one)).map(({ id }) => id);
}

/** The managed files whose daemons all have a front that checks this secret for them. */
export function listFronted(participants: readonly Participant[]): string[] {
  const wrapped = new Set(listWrapped(participants));
  return participants.flatMap(({ id, tokenFiles }) =>
    (tokenFiles ?? []).flatMap(({ name, programs = [] }) => {
      const isFronted = programs.every((one) => wrapped.has(serviceId(id, one.service)));
      return programs.length > 0 && isFronted ? serviceId(id, name) : [];
    }),
  );
}

/** The token files whose programs are assumed to verify nothing. */
export function listSigners(participants: readonly Participant[]): string[] {
  return listFiles(participants).flatMap(({ who, onlySigns, checksTokens }) => (onlySigns && !checksTokens ? who : []));
}

function listFiles(participants: readonly Participant[]): NamedFile[] {
  return participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id, tokenFiles }) => (tokenFiles ?? []).map((file) => ({ ...file, who: serviceId(id, file.name) })));
}

/** If one instance of a service has data, each other one may have its own. */
function findUncoveredData(files: readonly NamedFile[]): Item[] {
  const withData = new Set(files.flatMap(({ reencrypters = [] }) => reencrypters.map(({ service }) => service)));
  return files.flatMap(({ who, programs = [], reencrypters = [] }) => {
    const skipped = programs.filter(
      ({ service }) => withData.has(service) && !reencrypters.some((one) => one.service === service),
    );
    const unproven = reencrypters.filter(({ state }) => state === 'unproven');
    return [
      ...skipped.map(({ service: place }) => ({ who, code: 'reencryption_partial', place })),
      ...unproven.map(({ service: place }) => ({ who, code: 'reencryption_unproven', place })),
    ];
  });
}

/** Files that the last search found, which would block the first phase. A process may still get its list in that phase. */
export function predictCopies(participants: readonly Participant[], version: number, nowMs: number): Blocker[] {
  return participants.flatMap((host): Blocker[] => {
    const [first, ...others] =
      host.scan?.copies.filter((copy) => copy.version === version && copy.pid === undefined) ?? [];
    if (first === undefined || host.kind !== 'host' || isEvicted(host)) return [];
    return [{ who: host.id, sinceMs: nowMs, code: 'copy_found', version, place: first.place, more: others.length }];
  });
}
