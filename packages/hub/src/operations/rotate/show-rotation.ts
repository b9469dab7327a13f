/**
 * Builds the responses for `rotation status`, `rotation list` and the readiness route. The status shows a rotation's
 * progress, who still uses the old version, its blockers (what prevents the phase from finishing) and its unverified
 * items (what Rollcall cannot observe, and an operator must confirm).
 */

import { createGrouping, type Grouping } from '@rollcall/core/internal/group-blockers';
import { findOutlook, listActions } from '@rollcall/core/internal/outlook';
import { limits } from '@rollcall/core/limits';
import {
  type Blocker,
  describeBatch,
  type HubCheck,
  isRunning,
  judgePhase,
  needsFix,
  type Rotation,
  readiness,
  type Unverified,
} from '@rollcall/core/rotation';
import type { BlockerRow, ReadinessAnswer, RotationRow, RotationStatus, UnverifiedRow } from '@rollcall/protocol';
import { showRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import { showReverted } from '../../fleet/liveness/show-reverted.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { reportedStores } from '../../secrets/dependents/reported.ts';
import { showManagedFiles } from '../../secrets/evidence/managed-files.ts';
import { showStaleVariables } from '../../secrets/evidence/stale-variables.ts';
import { showUnreadFiles } from '../../secrets/evidence/unread-files.ts';
import { readRotation, viewRegistry } from '../../secrets/master-key/view.ts';
import { listVerified, showVerification } from '../../secrets/phases/verification.ts';
import { findRunning, listRotations } from '../../secrets/rotation/rotations.ts';
import { showInnerTokens } from '../../secrets/versions/inner-tokens.ts';
import { showOldValues } from '../../secrets/versions/old-values.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { showUnconfirmed } from '../../secrets/versions/unconfirmed-hosts.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { readCutOffOfPasses, showPass } from '../issued-login/steps/second-pass.ts';
import { showUnassigned } from '../manage-secrets/scan-hosts.ts';
import { showDeclaration } from '../manage-secrets/show-declaration.ts';
import { evaluateRefused } from '../manage-secrets/show-secret.ts';
import { showRunPolicy } from './apply-policy.ts';
import { showReopenAction } from './reopen-rotation.ts';
import { hostsDeadlineWouldCutOff, rotatorOf } from './rotator-of.ts';
import { showCutover } from './show-cutover.ts';

/**
 * Returns the status of the rotation with this id, or of the newest rotation of the secret with this name. Throws
 * `rotation_unknown` if there is none. `perKind` limits how many blockers and unverified items of each kind are listed.
 * With a limit, the status also contains them in groups.
 */
export async function showRotation(
  hub: Using<'evidence' | 'replicas'>,
  id: string,
  perKind = Number.POSITIVE_INFINITY,
): Promise<RotationStatus> {
  const rotation = await readRotation(hub, hub.db, id);
  // Parts of the status come from the cache, which lags briefly behind a commit.
  const cached = hub.secrets.rotation(rotation.secret);
  if (cached?.id === rotation.id && cached.phase !== rotation.phase) await hub.secrets.catchUp();
  const rotator = rotatorOf(rotation.secret);
  const view = await rotator.view(hub, hub.db, rotation);
  const { refusedCallers, assumedSenders, ...progress } = rotator.describeProgress(view, hub);
  // Only the leader runs the rotation job, so the other replicas measure waiting times from these status requests.
  if (isRunning(view.rotation)) hub.waitTimes.record(view, hub.clock.now());
  const toRow = (one: Blocker): BlockerRow => {
    const stuckSinceMs = hub.waitTimes.findStuckSinceMs(rotation.secret, one, hub.settings.heartbeatMs);
    const row = toEvaluatedRow(withStores(hub, rotation.secret, one));
    return stuckSinceMs === undefined ? row : { ...row, stuckSince: toTime(stuckSinceMs) };
  };
  const { use, likelyUse, formatRisk, expires } = await showDeclaration(hub, hub.db, rotation.secret);
  const status: RotationStatus = {
    rotation: toRotationRow(view.rotation),
    ...(use && { use }),
    ...(likelyUse && { likelyUse }),
    ...(formatRisk && { formatRisk }),
    ...(expires && { expires }),
    blockers: await listRows(hub, view.blockers, perKind, toRow),
    unverified: await listRows(hub, view.unverified ?? [], perKind, toUnverifiedRow),
    ...(Number.isFinite(perKind) && {
      grouped: {
        blockers: await listGroups(hub, view.blockers, perKind, toRow),
        unverified: await listGroups(hub, view.unverified ?? [], perKind, toUnverifiedRow),
      },
    }),
    ...(assumedSenders && { assumedSenders: assumedSenders.slice(0, perKind) }),
    advancesAutomatically: isRunning(view.rotation) && rotator.continuesAutomatically(view),
    ...(await showRunPolicy(hub, view)),
    ...(await showCutover(hub, view.rotation)),
    ...(await showPass(hub, view)),
    ...progress,
    ...(refusedCallers && { refusedCallers: await evaluateRefused(hub, hub.db, rotation.secret, refusedCallers) }),
    ...(await showManagedFiles(hub, rotation.secret)),
    ...(await showInnerTokens(hub, rotation.secret)),
    ...(await showUnconfirmed(hub, rotation.secret)),
    ...(await showReverted(hub, hub.db, rotation.secret)),
    ...(await showRestoreGap(hub, rotation.secret)),
    ...(view.rotation.phase === 'observe' && (await showUnassigned(hub, rotation.secret))),
    verifyUntil: toTimeOrNull(rotator.deadline(view)),
    ...(hub.secrets.refused(rotation.secret).includes(rotation.from) && { oldRevoked: true }),
    ...(await showVerification(hub, view.rotation)),
    ...showUnreadFiles(hub, view.rotation),
    ...showStaleVariables(hub, view.rotation),
    ...(await showOldValues(hub, hub.db, rotation.secret)),
    cutOff: await readCutOffOfPasses(hub, view.rotation),
    wouldCutOff: [...hostsDeadlineWouldCutOff(view, hub.clock.now())],
  };
  if (!isRunning(view.rotation)) return { ...status, ...(await showReopenAction(hub, view.rotation)) };
  return {
    ...status,
    verdict: judgePhase(view).verdict,
    outlook: findOutlook(status),
    actions: listActions(view.rotation, view.blockers, status.oldRevoked === true),
  };
}

/**
 * Converts blockers to rows, with at most `perKind` rows of each kind. The last row of a kind counts the omitted ones
 * in `unlisted`. At least one of each kind is always listed, because an empty list means that the phase can finish.
 */
async function listRows<T extends Unverified, Row extends { unlisted?: number }>(
  { clock }: Basics,
  blockers: readonly T[],
  perKind: number,
  toRow: (blocker: T) => Row,
): Promise<Row[]> {
  const rows: Row[] = [];
  const kinds = new Map<string, { listed: number; last: Row }>();
  await inSlices(clock, blockers, (blocker) => {
    const key = `${blocker.code} ${blocker.version} ${blocker.problem} ${blocker.accepted?.atMs} ${blocker.untilMs === undefined}`;
    const kind = kinds.get(key);
    if (kind !== undefined && kind.listed >= perKind) {
      kind.last.unlisted = (kind.last.unlisted ?? 0) + 1;
      return;
    }
    const last = toRow(blocker);
    rows.push(last);
    kinds.set(key, { listed: (kind?.listed ?? 0) + 1, last });
  });
  return rows;
}

/**
 * Groups all blockers. The hub must do this, because a client cannot tell from a shortened list which blocker is
 * unusual.
 */
async function listGroups<T, Row extends BlockerRow>(
  { clock }: Basics,
  blockers: readonly T[],
  most: number,
  toRow: (blocker: T) => Row,
): Promise<ReturnType<Grouping<Row>['list']>> {
  const grouping = createGrouping<Row>();
  await inSlices(clock, blockers, (blocker) => grouping.add(toRow(blocker)));
  return grouping.list(Math.max(1, most));
}

/** Converts a blocker to its API form, with the verdict `blocked` if it needs a fix, and `waiting` otherwise. */
export function toEvaluatedRow(blocker: Blocker): BlockerRow {
  return { ...toBlockerRow(blocker), verdict: needsFix(blocker) ? 'blocked' : 'waiting' };
}

/** Converts an unverified item to its API form, including an operator's acceptance of it, if any. */
export function toUnverifiedRow({ accepted, ...item }: Unverified): UnverifiedRow {
  const row = toBlockerRow(item);
  return accepted === undefined
    ? row
    : { ...row, accepted: { reason: accepted.reason, by: accepted.by, at: toTime(accepted.atMs) } };
}

/** Converts a blocker or an unverified item to its API form, in which times are text instead of milliseconds. */
export function toBlockerRow({ sinceMs, atMs, untilMs, ...blocker }: Omit<Unverified, 'accepted'>): BlockerRow {
  return {
    ...blocker,
    since: toTime(sinceMs),
    ...(atMs === undefined ? {} : { at: toTime(atMs) }),
    ...(untilMs === undefined ? {} : { until: toTime(untilMs) }),
  };
}

/** Returns the response of `GET /v1/readiness`, from the hub's own `checks` and every host's master key state. */
export async function showReadiness(hub: Using<'evidence'>, checks: readonly HubCheck[]): Promise<ReadinessAnswer> {
  const running = (await findRunning(hub.db, hub.vault, MASTER)) ?? null;
  const { sweep } = await viewRegistry(hub, hub.db, running);
  const { previousVerifiesUntilMs, problems, ...counts } = readiness(sweep, checks);
  return {
    ...counts,
    previousVerifiesUntil: toTimeOrNull(previousVerifiesUntilMs),
    problems: problems.map((problem) => ({ ...problem, hosts: [...problem.hosts] })),
  };
}

/**
 * Returns the newest 1,000 rotations for `rotation list`. A rotation that is done also shows whether it was verified.
 */
export async function listRotationsWithResults(hub: Basics): Promise<(RotationRow & { verified?: boolean })[]> {
  const rotations = await listRotations(hub.db, hub.vault);
  const verified = await listVerified(hub, rotations);
  return rotations.map((one) => ({
    ...toRotationRow(one),
    ...(one.phase === 'done' && { verified: verified.has(one.id) }),
  }));
}

/** Converts a rotation to its API form. The row of a master key rotation has no `terms`. */
export function toRotationRow(rotation: Rotation): RotationRow {
  const { id, secret, from, to, phase, reason, startedAtMs, excluded, pausedBecause, terms } = rotation;
  const row = {
    id,
    secret,
    from,
    to,
    phase,
    reason,
    startedAt: toTime(startedAtMs),
    excluded: [...excluded],
    pausedBecause,
  };
  if (secret === MASTER) return row;
  const deadline = toTimeOrNull(terms.deadlineMs);
  return { ...row, terms: { auto: terms.auto, ...describeBatch(terms.batch), deadline } };
}

/**
 * Adds the stores that a host writes the secret to, if the blocker says that the host is offline or suspended. This
 * tells the operator which stores another agent could take over.
 */
function withStores(hub: Pick<Hub, 'clock' | 'registry' | 'reports'>, secret: string, blocker: Blocker): Blocker {
  const isAbsent = blocker.code === 'host_offline' || blocker.code === 'host_suspended';
  const entry = isAbsent ? hub.registry.get(blocker.who) : undefined;
  if (entry === undefined) return blocker;
  const place = reportedStores(hub, entry, secret)
    .map(({ uri, name }) => uri ?? name)
    .join(', ');
  return place === '' ? blocker : { ...blocker, place: place.slice(0, limits.placeCharacters) };
}
