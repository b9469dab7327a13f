/**
 * Decides when a new rotation of a shared token supersedes (ends and replaces) a running one, and how callers get off
 * the superseded version. The new rotation never reuses that version, which may have leaked too.
 *
 * Verifiers accept at most two versions, so callers of the superseded version first return to the old version. This is
 * the "recall". Below, `superseded` is the ended rotation, and `real` is the new one.
 */
import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import type { Caller } from '../evidence/callers.ts';
import type { Blocker } from '../model/blocker.ts';
import { coverExclude } from '../model/exclude.ts';
import { findObstacle } from '../model/host-reason.ts';
import { isExcluded, type Participant } from '../model/participant.ts';
import { causeOfReturn, isRunning, phases, type Rotation, type RotationReason } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';
import { shortestDeadlineMs } from '../time/shortest-deadline.ts';
import { isRehearsal, type RehearsalClock } from './rehearsal.ts';

/**
 * Returns whether starting a rotation for `reason` supersedes `latest`. Any real rotation supersedes a running
 * rehearsal. Only a rotation after a leak supersedes a real one, and only if that is in `disable` or a rollback, or has
 * no deadline and is in `accept` or has returned its hosts to the old version. Otherwise, the operator can give the
 * running rotation a deadline instead.
 */
export function isSuperseded(latest: Rotation, reason: RotationReason): boolean {
  if (!isRunning(latest) || reason === 'rehearsal') return false;
  if (isRehearsal(latest)) return true;
  if (reason !== 'leak') return false;
  const { phase, terms } = latest;
  // A new rotation must not extend a deadline.
  if (phase === 'accept' || causeOfReturn(latest) !== undefined) return terms.deadlineMs === null;
  return phase === 'disable' || phase === 'reverting' || phase === 'withdrawing';
}

/**
 * Returns the time until which verifiers still accept the new version of `superseded`, so that its callers can return
 * to the old version. Returns `null` if no recall is needed, or if the deadline leaves no time for one.
 */
export function decideRecall(superseded: Rotation, real: Rotation, heartbeatMs: number): number | null {
  if (!needsRecall(superseded)) return null;
  const { startedAtMs, terms } = real;
  if (terms.deadlineMs === null) return startedAtMs + limits.enabledVersionMaxMs;
  const latestMs = endOfRecall(real, heartbeatMs);
  // Only token files have the version of a rehearsal, so its callers return as fast as hosts switch.
  const untilMs = isRehearsal(superseded)
    ? Math.min(startedAtMs + shortestDeadlineMs(heartbeatMs), latestMs)
    : latestMs;
  return untilMs > startedAtMs ? untilMs : null;
}

/**
 * Throws `would_strand` with the participants that may still send the superseded version, and that the hub cannot move
 * in time, unless `real` excludes them. The recall would lock them out even before the deadline. It never throws for a
 * superseded rehearsal, which must not delay a real rotation.
 */
export function assertMayRecall(
  superseded: Rotation,
  real: Rotation,
  participants: readonly Participant[],
  heartbeatMs: number,
): void {
  if (isRehearsal(superseded) || !needsRecall(superseded)) return;
  const hasTime = endOfRecall(real, heartbeatMs) - real.startedAtMs >= shortestDeadlineMs(heartbeatMs);
  const stranded = participants.filter((participant) => {
    const { kind, fresh, isSilent } = participant;
    if (kind === 'caller') return true;
    if (!mustStillReturn(participant, superseded)) return false;
    return !(hasTime && fresh && isSilent !== true && findObstacle(participant) === null);
  });
  const ids = stranded.map(({ id }) => id);
  coverExclude({ exclude: [], excluded: real.excluded }, ids, [], 'would_strand');
}

/**
 * Checks that `secret disable` may end a recall early. Throws `would_strand` with the hosts that have not returned to
 * the old version and are not excluded.
 */
export function assertMayEndRecall(real: Rotation, participants: readonly Participant[]): void {
  const excludedIds = new Set(real.excluded);
  const hosts = participants
    .filter((participant) => mustStillReturn(participant, real) && !isExcluded(participant.id, excludedIds))
    .map(({ id }) => id);
  if (hosts.length === 0) return;
  const hint = `Wait for them, or continue without them: \`rollcall rotation exclude ${real.secret} HOST… --reason TEXT\`.`;
  throw new RollcallError('would_strand', { hosts, hint });
}

/** Whether the host, or a program that reads its token files, may send another version than the old one. */
function mustStillReturn(participant: Participant, { from }: Rotation): boolean {
  const { sends, status, provenVersion, sendsOld, tokenFiles } = participant;
  if (!sends || isEvicted(participant) || status === 'invited') return false;
  const hasFiles = (tokenFiles ?? []).every(({ isCurrent, isReloaded }) => isCurrent && isReloaded);
  return provenVersion !== from || sendsOld || !hasFiles;
}

/**
 * Returns a blocker for each caller whose last request used the superseded version less than a quiet window ago. Such a
 * caller may be the attacker, so with a deadline, the blockers expire at the end of the recall.
 */
export function findRecallBlockers(
  real: Rotation,
  callers: readonly Caller[],
  { nowMs, quietWindowMs, heartbeatMs }: Omit<RehearsalClock, 'uptimeMs'>,
): Blocker[] {
  const excludedIds = new Set(real.excluded);
  return callers.flatMap(({ verifier: who, version, address, userAgent, atMs }) => {
    const untilMs = Math.min(atMs + quietWindowMs, endOfRecall(real, heartbeatMs));
    if (nowMs >= untilMs || isExcluded(who, excludedIds)) return [];
    const sinceMs = real.phaseStartedAtMs;
    return [{ who, code: 'old_version_used', sinceMs, version, address, userAgent, atMs, untilMs }];
  });
}

/** Returns whether callers may be sending the rotation's new version while the old version is still accepted. */
function needsRecall({ phase }: Rotation): boolean {
  return phase === 'reverting' || (phases[phase].rollback !== null && phases[phase].callerSends.after === 'new');
}

/**
 * Returns the latest end of the recall, or `Infinity` without a deadline. Callers switch twice before the deadline:
 * back to the old version, and then to the newest. The second switch gets at least half of the time.
 */
function endOfRecall({ startedAtMs, terms: { deadlineMs } }: Rotation, heartbeatMs: number): number {
  if (deadlineMs === null) return Number.POSITIVE_INFINITY;
  return deadlineMs - Math.max(Math.ceil((deadlineMs - startedAtMs) / 2), shortestDeadlineMs(heartbeatMs));
}
