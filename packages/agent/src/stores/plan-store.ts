/**
 * Pure functions that decide whether the agent may write to a store (a secret manager, a Kubernetes Secret or a
 * command), and whether the store's earlier versions should be enabled, disabled or destroyed. `store-destination.ts`
 * and `earlier-versions.ts` carry out the decisions.
 *
 * The decisions compare three inputs: `wanted`, the content for the host's assignment (the versions of the secret that
 * it should accept and send); `record`, what the agent remembers about the store; and what it has just read.
 *
 * As a rule, the agent replaces only an empty value, a marker (a placeholder that invites it to write), or a value that
 * it recognizes as a version of this secret. Restoring content that another writer has reset is a repair. Repairs are
 * rate-limited, so that the agent does not compete with that writer indefinitely.
 */

import { hash } from 'node:crypto';
import { secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import {
  type Entries,
  isHandOver,
  type StoredSecret,
  type VersionState,
  WHOLE_VALUE,
} from '@rollcall/platforms/secret-store';
import { mayRepair } from './repairs.ts';
import { digestOfEntries, type KnownContent, type WantedContent, withRetired } from './store-content.ts';
import type { OwnContent, StoreRecord, StoreVersion } from './store-record.ts';

/** Bounds the record if someone changes other keys of the secret very often. */
const REMEMBERED_VERSIONS = 100;
/** How many earlier versions the agent reads in a store that it has not examined before. */
const INHERITED_VERSIONS = 20;

/**
 * What to do with a store.
 * - `nothing`: it already has the wanted content.
 * - `write`: write the content.
 * - `repair`: write the content, and count the write against the limit on repairs.
 * - `ask`: get new advice from the hub, and decide again.
 */
export type StoreDecision = 'nothing' | 'write' | 'repair' | 'ask' | Unproven;
/**
 * Why the agent cannot confirm the store's content, and does not write.
 * - `waiting`: the situation should resolve itself, for example when the hub answers.
 * - `unconfirmed`: the hub has not confirmed that this host's assignment is the latest.
 * - `exhausted`: the limit on repairs is reached.
 * - `modified`: the value is someone else's.
 */
export type Unproven = 'waiting' | 'unconfirmed' | 'exhausted' | 'modified';

/** The hub's answer about an unexpected value in a store. */
export interface Advice {
  /**
   * `asking`: the answer is still expected. `unconfirmed`: the hub is unreachable or does not confirm the assignment.
   * `confirmed`: the assignment is the latest. `expired`: the confirmation is too old to justify a write.
   */
  readonly state: 'asking' | 'unconfirmed' | 'confirmed' | 'expired';
  /** The version that a running rotation leads to. */
  readonly target?: number | undefined;
  /** The retired tokens (old versions that the hub knows by digest) that occur in the value. */
  readonly retired: readonly KnownContent[];
}

export interface Circumstances {
  /** Whether the hub has confirmed the agent's state since its start, which shows that it is not from a backup. */
  readonly isConfirmed: boolean;
  readonly nowMs: number;
  readonly advice?: Advice | undefined;
  /**
   * Whether a writer other than an agent has replaced the current value with an earlier one. The agent then knows that
   * it is not out of date, and need not ask the hub.
   */
  readonly isUndone?: boolean;
}

/**
 * Decides what to do with a store whose content is `stored`, or `undefined` if the secret does not exist there. If the
 * result is `ask`, call again with the hub's `advice`.
 */
export function planStore(
  wanted: WantedContent,
  record: StoreRecord,
  stored: StoredSecret | undefined,
  { isConfirmed, nowMs, advice, isUndone }: Circumstances,
): StoreDecision {
  const found: Entries = stored?.entries ?? new Map();
  if (changesFor(wanted, record, found).size === 0) return 'nothing';
  const onceConfirmed = (decision: StoreDecision): StoreDecision => (isConfirmed ? decision : 'waiting');
  const present = presentEntries(wanted, found);
  if ([...present.values(), found.get(WHOLE_VALUE)].some((value) => isHandOver(textOf(value))))
    return onceConfirmed('write');
  // The first write for an assignment does not count as a repair, and a failed repair counts only once.
  const isFirstWrite = record.stamp !== wanted.stamp;
  const repair = mayRepair(record, nowMs) ? 'repair' : 'exhausted';
  const write = isFirstWrite || record.unfinished?.over === nameOf(stored) ? 'write' : repair;
  // The store contains only what the agent last wrote, or nothing. Updating that content for a new assignment needs no
  // confirmation, but filling an empty store or restoring lost keys does.
  if ([...present].every(([key, value]) => isRecorded(record, key, value)))
    return isFirstWrite && present.size > 0 ? write : onceConfirmed(write);
  if (isFirstWrite && keepsDisabledToken(wanted, record, present)) return onceConfirmed(write);
  // A host that has lost the secret cannot tell its own earlier content from that of a host that has taken over.
  if (wanted.stamp === 'withdrawn')
    return isFirstWrite && isRecognized(wanted, present) ? onceConfirmed(write) : 'modified';
  if (isUndone) return onceConfirmed(write);

  return advice === undefined ? 'ask' : planReplacement(wanted, record, found, advice, write);
}

/**
 * Decides about a value that differs from what the agent last wrote. Returns `write`, the caller's decision for a
 * write, if the value is recognized and the hub confirms the assignment.
 */
function planReplacement(
  wanted: WantedContent,
  record: StoreRecord,
  found: Entries,
  advice: Advice,
  write: StoreDecision,
): StoreDecision {
  const present = presentEntries(wanted, found);
  const all = withRetired(wanted, advice.retired);
  const isOurs =
    findContent(record, wanted, found) !== undefined ||
    isReverted(all, record, present) ||
    (record.stamp !== wanted.stamp && isRecognized(all, present));
  if (isOurs && write === 'exhausted') return write;
  if (advice.state === 'asking') return 'waiting';
  if (!isOurs) return 'modified';
  if (advice.state === 'unconfirmed') return 'unconfirmed';
  if (advice.state === 'expired') return 'ask';
  // If another agent has already written the rotation's new version, wait until this host is told to switch too.
  const ahead = wanted.known.find(({ version }) => version === advice.target && version !== wanted.version);
  return ahead !== undefined && matchesOnCommonKeys(ahead.entries, present) ? 'waiting' : write;
}

/** Returns a string that identifies the state of a store, even if the store has no version numbers. */
export function nameOf(stored: StoredSecret | undefined): string {
  return stored === undefined ? 'none' : `${stored.version} ${digestOfEntries(stored.entries)}`;
}

/**
 * Returns the record's list of written contents with `wanted` added. When the list is full, the oldest are dropped,
 * except the first, because deployment tools most often still contain the imported value.
 */
export function withContent({ contents = [] }: StoreRecord, wanted: WantedContent): readonly OwnContent[] {
  const digest = digestOfEntries(wanted.entries);
  if (contents.some((one) => one.digest === digest)) return contents;
  const sent = wanted.known.find(({ version }) => version === wanted.version);
  const all = [...contents, { digest, tokenDigest: sent && hash('sha256', sent.token), epoch: wanted.epoch }];
  return all.toSpliced(1, all.length - REMEMBERED_VERSIONS);
}

/** Returns the record's entry for `found` if the agent has written, or tried to write, exactly this content before. */
function findContent({ contents }: StoreRecord, wanted: WantedContent, found: Entries): OwnContent | undefined {
  const digest = digestOfEntries(ownEntries(wanted, found));
  return contents?.find((one) => one.digest === digest);
}

/** Returns the entries of `found` under the keys that the agent manages. */
function ownEntries({ entries, absentKeys }: WantedContent, found: Entries): Entries {
  return new Map([...found].filter(([key]) => entries.has(key) || absentKeys.includes(key)));
}

/** Returns the entries under the agent's keys that are not empty. An empty value counts as lost. */
function presentEntries(wanted: WantedContent, found: Entries): Entries {
  return new Map([...ownEntries(wanted, found)].filter(([, value]) => textOf(value) !== ''));
}

/**
 * Whether the store was reset to known content: callers would read another of the known tokens, or every changed key
 * has the value for one of them.
 */
function isReverted(wanted: WantedContent, record: StoreRecord, present: Entries): boolean {
  const isKnown = ([key, value]: readonly [string, Uint8Array]): boolean =>
    isRecorded(record, key, value) ||
    (wanted.absentKeys.includes(key) && wanted.known.some(({ token }) => textOf(token) === textOf(value))) ||
    [wanted, ...wanted.known].some(({ entries }) => textOf(entries.get(key)) === textOf(value));
  const others = wanted.known.filter(({ version }) => version !== wanted.version);
  return others.some(({ entries }) => matchesOnCommonKeys(entries, present)) || [...present].every(isKnown);
}

/**
 * Returns the changes that bring `found` to the wanted content, or an empty map if it already matches. The changes are
 * all wanted entries, plus `null` for each key to remove: those in `absentKeys`, and those that the agent wrote and no
 * longer wants.
 */
export function changesFor(
  { entries, absentKeys }: WantedContent,
  record: StoreRecord,
  found: Entries = new Map(),
): ReadonlyMap<string, Uint8Array | null> {
  const obsolete = [...found].filter(
    ([key, value]) => absentKeys.includes(key) || (!entries.has(key) && isRecorded(record, key, value)),
  );
  const isSame =
    obsolete.length === 0 &&
    [...entries].every(([key, value]) => found.has(key) && Buffer.from(value).equals(found.get(key) as Uint8Array));
  return new Map<string, Uint8Array | null>(
    isSame ? [] : [...obsolete.map(([key]) => [key, null] as const), ...entries],
  );
}

/** Whether `value` is what the agent last wrote, or last found to be correct, under `key`. */
export function isRecorded({ keys }: StoreRecord, key: string, value: Uint8Array): boolean {
  return keys.some((one) => one.key === key && one.digest === hash('sha256', value));
}

/**
 * Returns the name of the writer that changed the agent's keys, or `undefined` if the store does not report one. The
 * name is sanitized and shortened, because it appears in messages.
 */
export function otherWriterOf(record: StoreRecord, stored: StoredSecret | undefined): string | undefined {
  const changed = record.keys.filter(
    ({ key }) => !isRecorded(record, key, stored?.entries.get(key) ?? new Uint8Array()),
  );
  const [name] = changed.flatMap(({ key }) => stored?.otherWriters?.get(key) ?? []);
  return name?.replaceAll(/[^\w./-]/g, '?').slice(0, 64);
}

/**
 * Whether the entries belong to this secret although the record does not list them, as after an import, or after the
 * agent has lost its record.
 */
function isRecognized(wanted: WantedContent, present: Entries): boolean {
  const identifying = wanted.known.filter(({ entries }) => entries.size > 0);
  if (identifying.length > 0) return identifying.some(({ entries }) => matchesOnCommonKeys(entries, present));
  // No key identifies a single token. Accept a list that contains a known token, or any unchanged entry: a renewed
  // certificate has the same SPIFFE ID and, usually, the same bundle.
  return [...present].some(
    ([key, value]) =>
      textOf(value) === textOf(wanted.entries.get(key)) || wanted.known.some(({ token }) => contains(value, token)),
  );
}

/**
 * Whether a key that is still as the agent wrote it contains a disabled token. Someone else's change to another key
 * must not prevent the agent from removing that token.
 */
export function keepsDisabledToken({ known }: WantedContent, record: StoreRecord, present: Entries): boolean {
  const own = [...present].filter(([key, value]) => isRecorded(record, key, value));
  return known.some(({ token, isAccepted }) => !isAccepted && own.some(([, value]) => contains(value, token)));
}

/** Returns the record entry for one version of the store, or `undefined` if it contains none of the agent's tokens. */
export function describeVersion(
  record: StoreRecord,
  { version: storeVersion, entries }: StoredSecret,
  wanted: WantedContent,
): StoreVersion | undefined {
  const known = wanted.known.find((one) => matchesOnCommonKeys(one.entries, entries));
  const own = known
    ? { tokenDigest: hash('sha256', known.token), epoch: wanted.epoch }
    : findContent(record, wanted, entries);
  if (own?.tokenDigest === undefined) return undefined;
  const hasOtherKeys =
    !wanted.entries.has(WHOLE_VALUE) &&
    [...entries.keys()].some((key) => key !== WHOLE_VALUE && !wanted.entries.has(key));
  const { tokenDigest, epoch } = own;
  return { storeVersion, digest: digestOfEntries(entries), tokenDigest, epoch, hasOtherKeys, state: 'enabled' };
}

/**
 * Returns `versions` with `seen`, the version that the agent has just read, added. Also updates the epoch of each
 * version whose token the assignment still lists.
 */
export function withSeenVersion(
  versions: readonly StoreVersion[],
  seen: StoreVersion | undefined,
  { known, epoch }: WantedContent,
): readonly StoreVersion[] {
  const named = known.map(({ token }) => hash('sha256', token));
  const renewed = versions.map((one) => (named.includes(one.tokenDigest) ? { ...one, epoch } : one));
  if (seen === undefined) return renewed;
  return [...renewed.filter((one) => one.storeVersion !== seen.storeVersion), seen].slice(-REMEMBERED_VERSIONS);
}

/**
 * Returns the store's version numbers below `current` that the agent has yet to read, in ascending order and limited to
 * the most recent. If `examined` is above `current`, the secret was deleted and created again, and counts as new.
 */
export function unexaminedVersions({ examined }: StoreRecord, current: number): number[] {
  const isNew = examined === undefined || examined > current;
  const first = Math.max(1, current - REMEMBERED_VERSIONS, isNew ? current - INHERITED_VERSIONS : examined + 1);
  return Array.from({ length: current - first }, (_, index) => first + index);
}

/**
 * Returns the state that an earlier version of the store should have: `enabled` if the assignment accepts its token,
 * `disabled` if the assignment lists the token as disabled, and otherwise `destroyed`.
 *
 * Destroying cannot be undone, so any doubt leads to `disabled` instead: the version has other people's keys, the
 * assignment's list of disabled versions is full, or the epoch has changed, as it does when the hub is restored.
 */
export function wantedState(
  version: StoreVersion,
  { known }: Pick<WantedContent, 'known'>,
  epoch: number,
): VersionState {
  const named = known.find(({ token }) => hash('sha256', token) === version.tokenDigest);
  if (named !== undefined) return named.isAccepted ? 'enabled' : 'disabled';
  // An assignment lists only the newest disabled versions, and a restored hub may have lost a version.
  const isListFull = known.filter(({ isAccepted }) => !isAccepted).length >= limits.refusedVersions;
  return isListFull || version.epoch !== epoch || version.hasOtherKeys ? 'disabled' : 'destroyed';
}

/** Whether the two have at least one key in common, and the same value under every common key. */
function matchesOnCommonKeys(known: Entries, found: Entries): boolean {
  const common = [...known].filter(([key]) => found.has(key));
  return common.length > 0 && common.every(([key, value]) => textOf(value) === textOf(found.get(key)));
}

function contains(value: Uint8Array, token: Uint8Array): boolean {
  return Buffer.from(value).includes(secretOf(Buffer.from(token).toString()));
}

/** Returns the value as trimmed text, because a value that someone stored with `echo` ends with a line break. */
function textOf(value: Uint8Array | undefined): string | undefined {
  return value && Buffer.from(value).toString().trim();
}
