/** What Rollcall cannot see of the programs that hold a key. */
import type { Claim, Item, TokenEvidence } from '../../rotation/evidence/unverified-item.ts';
import { isExcluded, type Participant, serviceId, type TokenFileState } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import { isEvicted } from '../../rotation/model/registry.ts';
import { findTokenItems } from '../sent-token/token-items.ts';

export type NamedFile = TokenFileState & { readonly who: string };

const ABOUT_REQUESTS: ReadonlySet<string> = new Set([
  'no_service',
  'probe_missing',
  'one_version',
  'usage_unreported',
  'usage_incomplete',
  'hosts_vanished',
  'callers_forgotten',
]);

/** Whether a blocker or unverified item of a shared token also applies to a key, which needs no probe and has no callers. */
export function concernsKey({ code }: { readonly code: string }): boolean {
  return !ABOUT_REQUESTS.has(code);
}

interface KeyItemRules {
  /** The services that see requests with the key, and so have probes and callers like those of a token. */
  readonly watching: ReadonlySet<string>;
  /** The items of the token files that the rotation waits for. */
  readonly evaluateFiles: (files: readonly NamedFile[]) => Item[];
}

export function findKeyItems(
  claim: Claim,
  rotation: Pick<Rotation, 'secret' | 'excluded'>,
  evidence: TokenEvidence,
  { watching, evaluateFiles }: KeyItemRules,
): Item[] {
  if (claim === 'ended') return findTokenItems(claim, rotation, evidence).filter(concernsKey);
  const callersBehind = evidence.callersBehind.filter(({ verifier }) => claim === 'unused' && watching.has(verifier));
  // An unseen holder of a key fails at the switch already, and not only when the old version ends.
  const unseen = findTokenItems('unused', rotation, { ...evidence, callersBehind }).filter(
    (item) => concernsKey(item) || watching.has(item.who),
  );
  const files = listFiles(evidence.participants);
  const left = new Set(rotation.excluded);
  if (files.length === 0) return [...unseen, { who: rotation.secret, code: 'no_program' }];
  return [...unseen, ...evaluateFiles(files.filter(({ who }) => !isExcluded(who, left)))];
}

/** A program without a list has one version at a time, and so cannot read what the other one has written. */
export function findMissingLists(files: readonly NamedFile[]): Item[] {
  return files.filter(({ hasList }) => hasList !== true).map(({ who }) => ({ who, code: 'list_missing' }));
}

export function listFiles(participants: readonly Participant[]): NamedFile[] {
  return participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id, tokenFiles }) => (tokenFiles ?? []).map((file) => ({ ...file, who: serviceId(id, file.name) })));
}
