/**
 * Prevents a hub that was restored from a backup from delivering a shared token while the fleet may already use a later
 * one. Every delivery is checked here. A host is ahead if it reports a later assignment than the hub knows. While the
 * restore is being recovered from, such hosts are the sign that the hub's tokens are outdated.
 */
import { HOSTS_RETURN_MS, hasElapsed } from '@rollcall/core/internal/signed-lists';
import { holdsLaterVersions } from '@rollcall/core/internal/turnover';
import { isMajority, type Revision, type Rotation } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import type { HeartbeatBody, KeyProofBody } from '@rollcall/protocol';
import { filterBySecret, findBySecret } from '../../database/by-secret.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Hub } from '../../hub.ts';
import { latestNowMs } from '../../keys/revocations/recovered-entries.ts';
import { MASTER } from '../versions/secrets.ts';
import { assignmentOf } from './assignment-entries.ts';
import type { AssignmentRecord } from './assignments.ts';
import { type GapHub, gapOf, isHolder } from './hosts-ahead.ts';

export type WithholdingHub = GapHub & Pick<Hub, 'log' | 'revocations'>;

type HeldVersions = NonNullable<KeyProofBody['held']>[number];

/** How long the result of `findHostAhead` is cached, because each search visits all hosts. */
const SEARCH_KEPT_MS = 1_000;
const searches = new WeakMap<
  WithholdingHub,
  Map<string, { readonly atMs: number; readonly hostAhead: HostEntry | undefined }>
>();

/**
 * Returns whether the hub must not deliver the assignment `wanted` yet, because a restore may have made its tokens
 * outdated. `held` is the revision that the host reports. The master key and withdrawals are never withheld.
 */
export function isWithheld(hub: WithholdingHub, wanted: AssignmentRecord, held: Revision | undefined): boolean {
  if (wanted.secret === MASTER || isDrop(wanted) || isKnownChange(wanted, held)) return false;
  return hub.revocations.recovery() !== undefined && mayBeOutdated(hub, wanted.secret);
}

/**
 * Returns whether the assignment changes tokens that the hub knows the host to have. Such a change must be delivered,
 * because it may revoke a token.
 */
function isKnownChange({ epoch, ackedRevision, ackedAt }: AssignmentRecord, held: Revision | undefined): boolean {
  return held !== undefined && ackedAt !== null && (held.epoch === epoch || held.revision <= ackedRevision);
}

/**
 * Returns the versions that a host already had when it joined after a restore, if they are later than its first
 * assignment. Returns `undefined` otherwise, and also if the running rotation has a deadline.
 */
export function findLaterVersions(
  hub: Pick<Hub, 'secrets'>,
  { held: revisions, proofs = [], tokenFiles = [] }: HeartbeatBody,
  wanted: AssignmentRecord,
): HeldVersions | undefined {
  const { secret } = wanted;
  const held = revisions[secret];
  if (held === undefined || held.epoch >= wanted.epoch || wanted.ackedAt !== null) return undefined;
  const running = runningOf(hub, secret);
  if (secret === MASTER || isDrop(wanted) || hasDeadline(running)) return undefined;
  const file = filterBySecret(tokenFiles, secret).find(({ version }) => version !== null);
  const send = findBySecret(proofs, secret)?.version ?? file?.version;
  if (send == null) return undefined;
  const shown = [send, file?.alsoAccepts?.version ?? send];
  // If the host lacks the old version, the running rotation had already finished before the restore. Only a token file
  // can show that, because only it lists all versions.
  const accept = file !== undefined && running !== null ? shown : [...wanted.accept, ...shown];
  const own = { secret, epoch: held.epoch, revision: held.revision, send, accept };
  const newest = Math.max(...shown);
  // The host's newest version does not count if a rollback has withdrawn it, which happens before it is disabled.
  if (wanted.refuse.includes(newest)) return undefined;
  // Nor does it count if the hub has rolled it back, or an operator has overwritten it with a later version.
  const isSuperseded = hub.secrets
    .versions(secret)
    .some(
      ({ version, state }) => version > newest || (version === newest && ['disabled', 'destroyed'].includes(state)),
    );
  return !isSuperseded && holdsLaterVersions(own, wanted) ? own : undefined;
}

function runningOf({ secrets }: Pick<Hub, 'secrets'>, secret: string): Rotation | null {
  return secrets.retiring(secret) === null ? null : (secrets.rotation(secret) ?? null);
}

/** Returns whether a rotation with a deadline is running. Such a rotation waits for no host. */
function hasDeadline(running: Rotation | null): boolean {
  return running?.terms.deadlineMs != null;
}

/** Returns whether hosts may have a later version than the hub, and logs a warning when that becomes true. */
function mayBeOutdated(hub: WithholdingHub, secret: string): boolean {
  const bySecret = searches.get(hub) ?? new Map<string, { atMs: number; hostAhead: HostEntry | undefined }>();
  searches.set(hub, bySecret);
  const last = bySecret.get(secret);
  const atMs = hub.clock.monotonic();
  if (last !== undefined && atMs - last.atMs < SEARCH_KEPT_MS) {
    if (last.hostAhead === undefined) return false;
    if (gapOf(hub, last.hostAhead, secret) !== null) return true;
  }
  const hostAhead = findHostAhead(hub, secret);
  bySecret.set(secret, { atMs, hostAhead });
  if (hostAhead !== undefined && last?.hostAhead === undefined)
    hub.log.warn('the hub withholds a token, because hosts may have a newer version; run `rollcall secret show NAME`', {
      secret,
    });
  return hostAhead !== undefined;
}

/**
 * Returns a host because of which the secret is withheld, or `undefined`. That is a host that is ahead, unless most
 * hosts agree with the hub. If no host is ahead and none agrees yet, it is a host that has not reported since the
 * restore, until `HOSTS_RETURN_MS` after the restore was accepted.
 */
function findHostAhead(hub: WithholdingHub, secret: string): HostEntry | undefined {
  const running = runningOf(hub, secret);
  if (hasDeadline(running) && hub.trust.problem === null) return undefined;
  const holders = hub.registry.cached().filter((entry) => isHolder(entry, secret));
  const {
    ahead = [],
    unreported = [],
    none = [],
  } = Object.groupBy(holders, (entry) => gapOf(hub, entry, secret, running) ?? 'none');
  const agreeing = none.filter((entry) => assignmentOf(entry, secret)?.wanted?.ackedAt != null).length;
  if (ahead.length > 0) return isMajority(agreeing, agreeing + ahead.length + unreported.length) ? undefined : ahead[0];
  const { accepted } = hub.revocations.recovery() ?? {};
  const hasWaited = accepted !== undefined && hasElapsed(accepted.atMs, HOSTS_RETURN_MS, latestNowMs(hub.clock));
  return agreeing > 0 || hasWaited ? undefined : unreported[0];
}
