/** Shows operators a rotation: its progress, its blockers, and who still uses the old version. */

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

export async function showRotation(
  hub: Using<'evidence' | 'replicas'>,
  id: string,
  perKind = Number.POSITIVE_INFINITY,
): Promise<RotationStatus> {
  const rotation = await readRotation(hub, hub.db, id);
  // Parts of the status come from the cache, which follows a commit only after a moment.
  const cached = hub.secrets.rotation(rotation.secret);
  if (cached?.id === rotation.id && cached.phase !== rotation.phase) await hub.secrets.catchUp();
  const rotator = rotatorOf(rotation.secret);
  const view = await rotator.view(hub, hub.db, rotation);
  const { refusedCallers, assumedSenders, ...progress } = rotator.describeProgress(view, hub);
  // Only one replica runs the rotation job, so the others learn the waiting times from these requests.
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

/** Lists at least one blocker of each kind, because an empty list means that the phase can end. */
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

/** A client cannot tell from a shortened list which blocker is unusual. */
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

export function toEvaluatedRow(blocker: Blocker): BlockerRow {
  return { ...toBlockerRow(blocker), verdict: needsFix(blocker) ? 'blocked' : 'waiting' };
}

export function toUnverifiedRow({ accepted, ...item }: Unverified): UnverifiedRow {
  const row = toBlockerRow(item);
  return accepted === undefined
    ? row
    : { ...row, accepted: { reason: accepted.reason, by: accepted.by, at: toTime(accepted.atMs) } };
}

export function toBlockerRow({ sinceMs, atMs, untilMs, ...blocker }: Omit<Unverified, 'accepted'>): BlockerRow {
  return {
    ...blocker,
    since: toTime(sinceMs),
    ...(atMs === undefined ? {} : { at: toTime(atMs) }),
    ...(untilMs === undefined ? {} : { until: toTime(untilMs) }),
  };
}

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

/** For `rotation list`, newest first. */
export async function listRotationsWithResults(hub: Basics): Promise<(RotationRow & { verified?: boolean })[]> {
  const rotations = await listRotations(hub.db, hub.vault);
  const verified = await listVerified(hub, rotations);
  return rotations.map((one) => ({
    ...toRotationRow(one),
    ...(one.phase === 'done' && { verified: verified.has(one.id) }),
  }));
}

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

/** Lets the blocker of an absent host name its store, which another agent can take over. */
function withStores(hub: Pick<Hub, 'clock' | 'registry' | 'reports'>, secret: string, blocker: Blocker): Blocker {
  const isAbsent = blocker.code === 'host_offline' || blocker.code === 'host_suspended';
  const entry = isAbsent ? hub.registry.get(blocker.who) : undefined;
  if (entry === undefined) return blocker;
  const place = reportedStores(hub, entry, secret)
    .map(({ uri, name }) => uri ?? name)
    .join(', ');
  return place === '' ? blocker : { ...blocker, place: place.slice(0, limits.placeCharacters) };
}
