/** The hosts and credentials that operators have locked out. Every agent keeps this list, so that it outlives the hub. */

import { takeFitting } from '../seal/signed-list.ts';
import type { HostStatus } from './pin.ts';
import type { TrustRecord } from './trust-record.ts';

export type Lockout = {
  readonly host: string;
  /** A later list can change this. `returned`: only `endedBelow` remains. */
  readonly state: 'suspended' | 'evicted' | 'banned' | 'removed' | 'returned';
  readonly incarnation: number;
  /** Lower incarnations were evicted or removed. That is final, so any list proves it, however old. */
  readonly endedBelow: number;
  /** The sequence number of the first list with this entry, which is also a time. */
  readonly since: number;
  /** When the host was last reported as compromised. */
  readonly reportedAtMs?: number;
};

export type LockoutList = {
  readonly sequence: number;
  readonly hosts: readonly Lockout[];
  /** The `shortCredentialId` of revoked operator tokens, pool tokens and JWT rules. Final. */
  readonly credentials: readonly string[];
};

interface HostRow {
  readonly id: string;
  readonly status: HostStatus | 'removed';
  readonly incarnation: number;
  readonly banned: number;
}

const KEPT_MS = 2_592_000_000; // 30 d
/** About 500 hosts. */
const LIST_CHARACTERS = 49_152;
const CREDENTIALS_MAX = 1_000;

export function keepsOut({ state }: Pick<Lockout, 'state'>): boolean {
  return state !== 'removed' && state !== 'returned';
}

/** Returns the same list if no entry changes. `hasDeparted`: the host has left its pool or expired, and may return. */
export function updateLockouts(
  list: LockoutList,
  rows: readonly (HostRow & { readonly hasDeparted: boolean } & Pick<Lockout, 'reportedAtMs'>)[],
  sequence: number,
): LockoutList {
  const known = new Map(list.hosts.map((entry) => [entry.host, entry]));
  const changed = rows.flatMap((row): Lockout[] => {
    const { id: host, incarnation, reportedAtMs } = row;
    const before = known.get(host);
    const state = row.hasDeparted ? 'returned' : stateOf(row);
    // An eviction increases the incarnation, and a removal does not.
    const ended = { suspended: 0, returned: 0, evicted: incarnation, banned: incarnation, removed: incarnation + 1 };
    const endedBelow = Math.max(before?.endedBelow ?? 0, ended[state]);
    const isSame = state === (before?.state ?? 'returned') && endedBelow === (before?.endedBelow ?? 0);
    if (isSame && reportedAtMs === before?.reportedAtMs) return [];
    return [
      { host, state, incarnation, endedBelow, since: sequence, ...(reportedAtMs !== undefined && { reportedAtMs }) },
    ];
  });
  return withLockouts(list, changed, sequence);
}

/** `id` is random or a keyed digest, in hex. */
export function shortCredentialId(id: string): string {
  return id.slice(0, 16);
}

export function withRevokedCredentials(
  list: LockoutList,
  { operatorTokens }: TrustRecord,
  sequence: number,
): LockoutList {
  const revoked = [...operatorTokens].flatMap(([id, state]) => (state === 'revoked' ? [shortCredentialId(id)] : []));
  // Half of the limit, so that replicas with different records do not keep displacing each other's entries.
  const all = new Set([...list.credentials, ...revoked.slice(-CREDENTIALS_MAX / 2)]);
  return all.size === list.credentials.length
    ? list
    : { ...list, sequence, credentials: [...all].slice(-CREDENTIALS_MAX) };
}

/** Keeps the final part of shown entries for the next restore, because the database may have no rows for their hosts. */
export function withEndedIncarnations(list: LockoutList, shown: readonly Lockout[], sequence: number): LockoutList {
  const unlisted = shown.filter(
    ({ host, endedBelow }) => endedBelow > 0 && list.hosts.every((one) => one.host !== host),
  );
  return withLockouts(
    list,
    unlisted.map((entry) => ({ ...entry, state: 'returned' })),
    sequence,
  );
}

/** Over the limit, hosts that may join anyway make room first, and then the oldest entries. */
function withLockouts(list: LockoutList, changed: readonly Lockout[], sequence: number): LockoutList {
  if (changed.length === 0) return list;
  const hosts = [...new Map([...list.hosts, ...changed].map((entry) => [entry.host, entry])).values()]
    .filter((entry) => (keepsOut(entry) || entry.endedBelow > 0) && sequence - entry.since < KEPT_MS)
    .sort((a, b) => Number(keepsOut(b)) - Number(keepsOut(a)) || b.since - a.since);
  return { ...list, sequence, hosts: takeFitting(hosts, LIST_CHARACTERS) };
}

function stateOf({ status, banned }: HostRow): Lockout['state'] {
  if (status === 'evicted') return banned === 1 ? 'banned' : 'evicted';
  return status === 'suspended' || status === 'removed' ? status : 'returned';
}

export interface RestoredHost {
  /** A host that has departed from its pool counts as active, because it may return. */
  readonly row: HostRow | undefined;
  /** The host has joined a pool by itself, so no operator has chosen to let it in. */
  readonly isSelfJoined: boolean;
  /** By an operator, since the restore. */
  readonly wasResumed: boolean;
  /** The host itself has no later list, or the fleet has had time to show one. */
  readonly isUndisputed: boolean;
}

/** What repeats a lockout that a restore has lost. `bar` registers an unknown host as evicted. */
export function decideLockout(
  lockout: Lockout,
  { row, isSelfJoined, wasResumed, isUndisputed }: RestoredHost,
): 'evict' | 'remove' | 'suspend' | 'bar' | 'wait' | null {
  const isKnown = row !== undefined && row.status !== 'removed';
  if (isKnown && row.status === 'evicted') return lockout.state === 'banned' && row.banned === 0 ? 'evict' : null;
  // An eviction would keep the successor of a pool host from using the name.
  if (isKnown && row.incarnation < lockout.endedBelow)
    return lockout.state === 'removed' || (isSelfJoined && !keepsOut(lockout)) ? 'remove' : 'evict';
  if (!keepsOut(lockout)) return null;
  const wasAddedAgain = row !== undefined && row.incarnation > lockout.incarnation && !isSelfJoined;
  // The hub would have refused to add a banned host, if it had known.
  if (wasAddedAgain && lockout.state !== 'banned') return null;
  if (lockout.state === 'suspended' && (wasResumed || (isKnown && row.status !== 'active'))) return null;
  if (!isUndisputed) return 'wait';
  if (!isKnown) return 'bar';
  return lockout.state === 'suspended' ? 'suspend' : 'evict';
}
