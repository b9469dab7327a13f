/**
 * Decides whether a host that the hub no longer lists may return to its "pool" (a named group of hosts). That happens
 * after the host left or expired, or after the hub was restored from a backup that lacks it. The host presents a
 * "ticket", which is the hub's signed proof of its membership. Its "incarnation" is a counter whose increase
 * invalidates the host's earlier credentials, and the hub's "epoch" increases with each restore.
 */

import { limits } from '../limits.ts';

/** How long a host can return using its key, after it has departed or a restore has lost it. */
export const RETURN_MS = 604_800_000; // 7 d

/** The content of a ticket. */
export interface TicketClaims {
  readonly pool: string;
  readonly incarnation: number;
  readonly epoch: number;
  readonly issuedAtMs: number;
}

/** What the hub knows about the host id in a ticket. */
export interface KnownOfHost {
  /**
   * The database row with this id, if any. `departed`: the host left its pool or expired. `removed`: an operator
   * removed it.
   */
  readonly row:
    | {
        readonly status: 'invited' | 'active' | 'suspended' | 'evicted' | 'banned' | 'removed' | 'departed';
        readonly incarnation: number;
        readonly pool: string | undefined;
        readonly hasPin: boolean;
      }
    | undefined;
  /**
   * Whether the trust record, which survives a restore, has a later decision against this incarnation, its key or its
   * membership.
   */
  readonly isRevoked: boolean;
  /**
   * The range of tickets that a restore may have lost. Absent unless a recent restore may have lost hosts of the
   * ticket's pool.
   */
  readonly lost: { readonly fromEpoch: number; readonly beforeEpoch: number; readonly afterMs: number } | undefined;
}

export type ReturnRefusal = 'suspended' | 'evicted' | 'banned' | 'removed' | 'taken' | 'forgotten';

/**
 * Decides on a host's request to return:
 * - `known`: the hub has this incarnation, so the host must prove its pinned key, like any other host.
 * - `lost`: a restore lost the host. The ticket is newer than the database, and replaces its rows.
 * - `taken`: refused, because the id belongs to another host or to an invitation.
 * - `forgotten`: refused, because the hub has no matching record and no restore explains that.
 * - `suspended`, `evicted`, `banned` or `removed`: refused, because the host is locked out.
 */
export function decideReturn(
  ticket: TicketClaims,
  { row, isRevoked, lost }: KnownOfHost,
): 'known' | 'lost' | ReturnRefusal {
  const status = row?.status ?? 'departed';
  if (status === 'invited') return 'taken';
  if (status === 'suspended' || status === 'banned') return status;
  const incarnation = row?.incarnation ?? 0;
  const hasEnded = status === 'evicted' || status === 'removed';
  const isSameLiveIncarnation = !hasEnded && incarnation === ticket.incarnation;
  const isActiveOrPinned = status === 'active' || row?.hasPin === true;
  if (isSameLiveIncarnation && isActiveOrPinned) return 'known';
  // An eviction has already increased the incarnation of the row.
  const lastKnown = status === 'evicted' ? incarnation - 1 : incarnation;
  const isLost =
    lost !== undefined &&
    ticket.incarnation > lastKnown &&
    ticket.epoch >= lost.fromEpoch &&
    ticket.epoch < lost.beforeEpoch &&
    ticket.issuedAtMs > lost.afterMs;
  // The hub signs a higher incarnation only after the one in the backup is gone, so such a ticket may replace an active
  // row.
  if (status === 'active') return isLost && !isRevoked && row?.pool === ticket.pool ? 'lost' : 'taken';
  if (hasEnded) return isLost && !isRevoked ? 'lost' : status;
  if (isRevoked) return 'removed';
  return isLost ? 'lost' : 'forgotten';
}

/**
 * Returns how long to wait for running agents to return to a restored hub. An agent recovers after up to three refused
 * heartbeats, and its delay doubles each time. The first delay is at most the length of the outage, which began after
 * the backup, so a recent backup means a shorter wait.
 */
export function returnWaitMs(backupAgeMs: number): number {
  const longestMs = 4 * limits.backoffMaxMs;
  return backupAgeMs > 0 ? Math.min(longestMs, 8 * backupAgeMs) : longestMs;
}

interface Versions {
  readonly accept: readonly number[];
  readonly send: number;
}

/**
 * Returns whether the versions that the host has (`held`) are further along in a rotation than those that the hub
 * assigns (`issued`), so that the hub's assignment would move the host back.
 */
export function holdsLaterVersions(held: Versions, issued: Versions): boolean {
  return (
    held.send > issued.send ||
    Math.max(...held.accept) > Math.max(...issued.accept) ||
    Math.min(...held.accept) > Math.min(...issued.accept)
  );
}
