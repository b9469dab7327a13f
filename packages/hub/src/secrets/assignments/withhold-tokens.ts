/** A restored hub gives out no token of its backup while the fleet may use a later one. Every delivery passes this rule. */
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

/** Each search visits all hosts. */
const SEARCH_KEPT_MS = 1_000;
const searches = new WeakMap<
  WithholdingHub,
  Map<string, { readonly atMs: number; readonly hostAhead: HostEntry | undefined }>
>();

/** `held`: the revision that the host reports. */
export function isWithheld(hub: WithholdingHub, wanted: AssignmentRecord, held: Revision | undefined): boolean {
  if (wanted.secret === MASTER || isDrop(wanted) || isKnownChange(wanted, held)) return false;
  return hub.revocations.recovery() !== undefined && mayBeOutdated(hub, wanted.secret);
}

/** Whether it changes tokens that the hub knows the host to have. Such a change must go out, because it may revoke one. */
function isKnownChange({ epoch, ackedRevision, ackedAt }: AssignmentRecord, held: Revision | undefined): boolean {
  return held !== undefined && ackedAt !== null && (held.epoch === epoch || held.revision <= ackedRevision);
}

/** What a host has brought along when it joined after a restore, if that is later than its first assignment. */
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
  // A missing old version shows the end of the running rotation, but only a token file lists all versions.
  const accept = file !== undefined && running !== null ? shown : [...wanted.accept, ...shown];
  const own = { secret, epoch: held.epoch, revision: held.revision, send, accept };
  const newest = Math.max(...shown);
  // A rollback withdraws a version before it disables it.
  if (wanted.refuse.includes(newest)) return undefined;
  // The hub has rolled that version back, or an operator has overwritten it.
  const isPassed = hub.secrets
    .versions(secret)
    .some(
      ({ version, state }) => version > newest || (version === newest && ['disabled', 'destroyed'].includes(state)),
    );
  return !isPassed && holdsLaterVersions(own, wanted) ? own : undefined;
}

function runningOf({ secrets }: Pick<Hub, 'secrets'>, secret: string): Rotation | null {
  return secrets.retiring(secret) === null ? null : (secrets.rotation(secret) ?? null);
}

/** A deadline waits for no host. */
function hasDeadline(running: Rotation | null): boolean {
  return running?.terms.deadlineMs != null;
}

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

/** A host that is ahead, unless most hosts contradict it. Just after the restore, also a silent one if none has reported. */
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
