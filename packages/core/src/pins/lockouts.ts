/**
 * Maintains the list of lockouts: hosts that operators have suspended, evicted, banned or removed, and credentials that
 * they have revoked. The hub sends the list to every agent. If the hub is later restored from an older backup, agents
 * present their lists, and the hub repeats the lockouts that it has lost.
 *
 * A host's "incarnation" is a counter. Increasing it invalidates the host's earlier credentials.
 */

import { takeFitting } from '../seal/signed-list.ts';
import type { HostStatus } from './pin.ts';
import type { TrustRecord } from './trust-record.ts';

export type Lockout = {
  readonly host: string;
  /**
   * The host's state, which a later list can change. `returned` means that the host is no longer locked out, and that
   * the entry remains only for `endedBelow`.
   */
  readonly state: 'suspended' | 'evicted' | 'banned' | 'removed' | 'returned';
  readonly incarnation: number;
  /** All incarnations below this number were evicted or removed. That is final, so a list of any age proves it. */
  readonly endedBelow: number;
  /**
   * The sequence number of the first list that contained this entry. Sequence numbers are also times in milliseconds.
   */
  readonly since: number;
  /** When the host was last reported as compromised. */
  readonly reportedAtMs?: number;
};

export type LockoutList = {
  readonly sequence: number;
  readonly hosts: readonly Lockout[];
  /** The `shortCredentialId` of each revoked operator token, pool token and JWT rule. A revocation is final. */
  readonly credentials: readonly string[];
};

interface HostRow {
  readonly id: string;
  readonly status: HostStatus | 'removed';
  readonly incarnation: number;
  readonly banned: number;
}

const KEPT_MS = 2_592_000_000; // 30 d
/** The size limit of the host entries, which is enough for about 500 hosts. */
const LIST_CHARACTERS = 49_152;
const CREDENTIALS_MAX = 1_000;

/** Returns whether the host is currently locked out: suspended, evicted or banned. A removed host may join again. */
export function keepsOut({ state }: Pick<Lockout, 'state'>): boolean {
  return state !== 'removed' && state !== 'returned';
}

/**
 * Returns the list with the entries updated from the hosts' database rows, or the same object if no entry changes. A
 * row with `hasDeparted` belongs to a host that has left its pool or has expired. Such a host may return, so it is not
 * locked out.
 */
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

/** Shortens a credential's id for the list. The id is random or a keyed digest, in hex, so a prefix identifies it. */
export function shortCredentialId(id: string): string {
  return id.slice(0, 16);
}

/**
 * Adds the revoked credentials of the trust record to the list, and keeps the last 1,000 entries. Returns the same
 * object if none is new.
 */
export function withRevokedCredentials(
  list: LockoutList,
  { operatorTokens }: TrustRecord,
  sequence: number,
): LockoutList {
  const revoked = [...operatorTokens].flatMap(([id, state]) => (state === 'revoked' ? [shortCredentialId(id)] : []));
  // Add at most half of the limit, so that replicas with different records do not keep displacing each other's entries.
  const all = new Set([...list.credentials, ...revoked.slice(-CREDENTIALS_MAX / 2)]);
  return all.size === list.credentials.length
    ? list
    : { ...list, sequence, credentials: [...all].slice(-CREDENTIALS_MAX) };
}

/**
 * Copies `endedBelow` from the entries that agents have presented (`shown`), for each host that the list lacks. The
 * copies have the state `returned`. The restored database may have no rows for these hosts, so the next restore would
 * otherwise not know that their incarnations were revoked.
 */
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

/**
 * Merges the changed entries into the list, and drops entries that are 30 days old or no longer restrict anything. If
 * the list is too large, it first drops hosts that may join anyway, and then the oldest entries.
 */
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
  /**
   * The host's row in the restored database, if any. A host that has left its pool counts as active, as it may return.
   */
  readonly row: HostRow | undefined;
  /** Whether the host joined a pool by itself, which means that no operator has chosen to admit it. */
  readonly isSelfJoined: boolean;
  /** Whether an operator has resumed the host since the restore. */
  readonly wasResumed: boolean;
  /**
   * Whether a later list is unlikely to lift the lockout: the host itself has no later list, or the fleet has had time
   * to present one.
   */
  readonly isUndisputed: boolean;
}

/**
 * Returns the action that repeats a lockout that was lost in a restore, or `null` if none is needed. `bar` registers an
 * unknown host as evicted. `wait` postpones the decision, because a later list may still lift the lockout.
 */
export function decideLockout(
  lockout: Lockout,
  { row, isSelfJoined, wasResumed, isUndisputed }: RestoredHost,
): 'evict' | 'remove' | 'suspend' | 'bar' | 'wait' | null {
  const isKnown = row !== undefined && row.status !== 'removed';
  if (isKnown && row.status === 'evicted') return lockout.state === 'banned' && row.banned === 0 ? 'evict' : null;
  // A pool host that is no longer locked out is removed instead of evicted, because an eviction would prevent its
  // successor from using the name.
  const isReleasedPoolHost = isSelfJoined && !keepsOut(lockout);
  if (isKnown && row.incarnation < lockout.endedBelow)
    return lockout.state === 'removed' || isReleasedPoolHost ? 'remove' : 'evict';
  if (!keepsOut(lockout)) return null;
  const wasAddedAgain = row !== undefined && row.incarnation > lockout.incarnation && !isSelfJoined;
  // Adding the host again overrides a lockout, except for a ban: the hub would have refused to add a banned host.
  if (wasAddedAgain && lockout.state !== 'banned') return null;
  const needsNoSuspension = wasResumed || (isKnown && row.status !== 'active');
  if (lockout.state === 'suspended' && needsNoSuspension) return null;
  if (!isUndisputed) return 'wait';
  if (!isKnown) return 'bar';
  return lockout.state === 'suspended' ? 'suspend' : 'evict';
}
