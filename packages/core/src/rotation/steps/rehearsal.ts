/**
 * Decides when each phase of a rehearsal ends, and what the rehearsal has found. A rehearsal is a trial rotation of a
 * shared token. It runs through accept, switch and observe, and then rolls back where a real rotation would disable the
 * old version.
 *
 * A rehearsal runs without an operator. If a phase stays blocked until its timeout, the blockers become "findings", and
 * the rollback starts early.
 */

import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { type Caller, callerKey } from '../evidence/callers.ts';
import { markAccepted, type TokenEvidence, type Unverified } from '../evidence/unverified.ts';
import { rollbackPhase } from '../model/awaited-value.ts';
import { type Blocker, type BlockerCode, isActionable } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';
import { isRunning, type Phase, phases, type Rotation } from '../model/phases.ts';
import { judgePhase } from '../model/verdict.ts';

export interface RehearsalTerms {
  /** How long verifiers watch for callers of the old version. */
  readonly observeMs: number;
  /** How long a phase may stay blocked. */
  readonly phaseTimeoutMs: number;
}

export interface ObservedRehearsal extends RehearsalTerms {
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
  readonly unverified?: readonly Unverified[];
  readonly warnsBecause?: TokenEvidence['warnsBecause'];
  readonly participants: readonly Pick<Participant, 'id' | 'kind' | 'evidence'>[];
  readonly callersBehind: readonly Caller[];
  /** Hosts that were never told to send the new version, and verify nothing. */
  readonly unswitched: readonly string[];
  /**
   * Whether the hub refuses the new version, because the database was restored from a backup, and the rehearsal had
   * ended since that backup was made.
   */
  readonly isRefused: boolean;
}

export interface RehearsalClock {
  readonly nowMs: number;
  /** How long this hub has been running. Hosts cannot report while the hub is down. */
  readonly uptimeMs: number;
  readonly quietWindowMs: number;
  readonly heartbeatMs: number;
}

export interface RehearsalStep {
  /** The phase to enter. It is the current phase if that has timed out, but cannot end. */
  readonly next: Phase;
  /** What a real rotation would have waited for, or cut off. */
  readonly findings: readonly Blocker[];
  /** The items that a real rotation would have asked an operator to confirm. Absent if there are none. */
  readonly unverified?: readonly Unverified[];
  /** The items that only warn, on the step that starts the rollback. Absent if there are none. */
  readonly warnings?: readonly Unverified[];
}

/** Returns whether the rotation is a rehearsal, and not a real rotation. */
export function isRehearsal({ reason }: Pick<Rotation, 'reason'>): boolean {
  return reason === 'rehearsal';
}

/**
 * Throws `only_a_rehearsal` if the rotation is a rehearsal. Operators cannot control a rehearsal, because their
 * commands could make it refuse a caller or never end.
 */
export function assertReal(rotation: Rotation): void {
  if (isRehearsal(rotation)) throw new RollcallError('only_a_rehearsal');
}

/**
 * Returns the phase that the rehearsal enters next, with the findings of the current phase, or `null` while the current
 * phase continues. An unaccepted unverified item starts the rollback instead of the next phase.
 */
export function decideRehearsalStep(observed: ObservedRehearsal, clock: RehearsalClock): RehearsalStep | null {
  const step = stepByBlockers(observed, clock);
  const { rollback } = phases[observed.rotation.phase];
  if (step === null || rollback === null || observed.isRefused) return step;
  const { rotation, warnsBecause } = observed;
  const missed = rotation.phase === 'observe' ? findUnobserved(observed) : [];
  const items = [
    ...(observed.unverified ?? []).map(forRehearsal),
    ...markAccepted(missed, { acceptances: [], warnsBecause }, rotation.phaseStartedAtMs),
  ];
  // Callers are among the findings already.
  const unverified = judgePhase({ ...observed, unverified: items }).unverified.filter(
    ({ address }) => address === undefined,
  );
  // No operator confirms a rehearsal, so it never switches callers to a version that a service might reject.
  const decided = unverified.length === 0 ? step : { ...step, next: rollback, unverified };
  const warnings = items.filter(({ isWarning }) => isWarning);
  return decided.next === rollback && warnings.length > 0 ? { ...decided, warnings } : decided;
}

/** Removes the acceptance from `one_version`. It permits rejected requests in real rotations, but not in a trial. */
function forRehearsal(item: Unverified): Unverified {
  const { accepted: _accepted, ...unaccepted } = item;
  return item.code === 'one_version' ? unaccepted : item;
}

function stepByBlockers(observed: ObservedRehearsal, clock: RehearsalClock): RehearsalStep | null {
  const { rotation, blockers, observeMs, phaseTimeoutMs } = observed;
  const { next } = phases[rotation.phase];
  const rollback = rollbackPhase(rotation);
  if (next === null) return null;
  if (observed.isRefused && rollback !== null) return { next: rollback, findings: [] };
  // A clock that was set back must not prolong the phase.
  const elapsedMs = Math.abs(clock.nowMs - rotation.phaseStartedAtMs);
  const isSettled = clock.uptimeMs >= Math.min(phaseTimeoutMs, limits.rehearsalPhaseTimeoutMs);
  const isTimedOut = elapsedMs >= timeLimitMs(observed, clock) && isSettled;

  if (rotation.phase === 'observe') {
    // A use gets the time at which its report arrives, which can be this much later.
    const lagMs = limits.freshIntervals * clock.heartbeatMs;
    const isComplete =
      elapsedMs >= observeMs + lagMs &&
      findUnobserved(observed).length === 0 &&
      blockers.every(({ code }) => conclusiveCodes.has(code));
    const isOver = blockers.length === 0 || isComplete || isTimedOut;
    return isOver ? { next: 'reverting', findings: findCutOff(observed, rotation.phaseStartedAtMs + lagMs) } : null;
  }
  const unswitched = new Set(rotation.phase === 'reverting' ? observed.unswitched : []);
  const awaited = blockers.filter(({ who }) => !unswitched.has(who));
  if (awaited.length === 0) return { next, findings: [] };
  if (!isTimedOut) return null;
  // No timeout withdraws a version that someone may still send, such as a host that fell asleep after it switched.
  if (rotation.phase === 'reverting' && !awaited.every(({ code }) => blindSpots.has(code))) return null;
  // Only the issuer can end the credential that the rehearsal has created.
  if (rotation.phase === 'withdrawing' && awaited.some(({ code }) => unprovenEndings.has(code)))
    return { next: rotation.phase, findings: awaited };
  return { next: rollback ?? next, findings: awaited };
}

/**
 * Returns `period_missed` for each verifier that saw no use, but whose recording was interrupted and has not yet run
 * for `observeMs` since.
 */
function findUnobserved({ rotation, participants, blockers, observeMs }: ObservedRehearsal): Unverified[] {
  const { phaseStartedAtMs: sinceMs } = rotation;
  const waiting = new Set(blockers.filter(({ code }) => code === 'quiet_window').map(({ who }) => who));
  return participants
    .filter(({ id, evidence }) => {
      if (evidence === null || !waiting.has(id)) return false;
      const { fromMs, untilMs, lastUseMs } = evidence;
      return fromMs > Math.max(sinceMs, lastUseMs ?? 0) && untilMs - fromMs < observeMs;
    })
    .map(({ id }) => ({ who: id, code: 'period_missed', sinceMs }));
}

/** The blockers of the observe phase that are already a result, so that waiting longer would add nothing. */
const conclusiveCodes: ReadonlySet<BlockerCode> = new Set([
  'quiet_window',
  'old_version_used',
  'old_version_counted',
  'old_login_connected',
  'copy_found',
]);

/**
 * The blockers that never clear by themselves, and that do not suggest that anyone has the new version. A timeout may
 * end `reverting` only if all remaining blockers are among these.
 */
const blindSpots: ReadonlySet<BlockerCode> = new Set([
  'usage_unreported',
  'scan_timed_out',
  'path_unreadable',
  'many_paths_unreadable',
  'many_copies',
  'host_not_joined',
  'token_unassigned',
]);

/** The blockers of the last phase which mean that the issued credential may still work. */
const unprovenEndings: ReadonlySet<BlockerCode> = new Set([
  'issuer_silent',
  'issuer_gone',
  'issuer_problem',
  'issuer_report_pending',
  'revoke_by_hand',
]);

function timeLimitMs(
  { rotation, observeMs, phaseTimeoutMs }: RehearsalTerms & Pick<ObservedRehearsal, 'rotation'>,
  { quietWindowMs }: Pick<RehearsalClock, 'quietWindowMs'>,
): number {
  if (rotation.phase === 'observe') return observeMs + phaseTimeoutMs;
  return rotation.phase === 'reverting' ? quietWindowMs + phaseTimeoutMs : phaseTimeoutMs;
}

/**
 * Returns what a real rotation would have cut off or waited for at the end of the observe phase. Callers are read from
 * the evidence itself, because a blocker lists only the latest caller of each verifier.
 */
function findCutOff(
  { rotation, blockers, callersBehind, participants, warnsBecause }: ObservedRehearsal,
  fromMs: number,
): Blocker[] {
  const { from: version, phaseStartedAtMs: sinceMs } = rotation;
  // Listeners do not report who has switched, so only uses after the switch count there.
  const atListeners = participants.flatMap(({ id, kind, evidence }) =>
    (kind === 'host' ? (evidence?.sources ?? []) : [])
      .filter(({ atMs }) => atMs >= fromMs)
      .map((source) => ({ ...source, verifier: id })),
  );
  const behind = callersBehind.filter(({ isAmbiguous }) => warnsBecause === undefined || isAmbiguous !== true);
  const callers = new Map([...atListeners, ...behind].map((caller) => [callerKey(caller), caller]));
  return [
    ...[...callers.values()].map(({ verifier: who, address, userAgent, atMs }): Blocker => {
      return { who, code: 'old_version_used', sinceMs, version, address, userAgent, atMs };
    }),
    ...blockers.filter((blocker) => isActionable(blocker) && blocker.code !== 'old_version_used'),
  ];
}

/**
 * Returns whether a running rehearsal's phase has exceeded its time limit by `limits.rehearsalOverdueMs`. Either the
 * rollback is waiting for an operator, or no hub is advancing it.
 */
export function isRehearsalStuck(
  rehearsal: RehearsalTerms & Pick<ObservedRehearsal, 'rotation'>,
  clock: Pick<RehearsalClock, 'nowMs' | 'quietWindowMs'>,
): boolean {
  const lateMs = clock.nowMs - rehearsal.rotation.phaseStartedAtMs - timeLimitMs(rehearsal, clock);
  return isRunning(rehearsal.rotation) && lateMs >= limits.rehearsalOverdueMs;
}

/**
 * Returns when a scheduled rehearsal may start: at least one quiet window after a real rotation finished. A running
 * rehearsal prevents `secret enable`, so callers that the rotation cut off need time to show up first.
 */
export function rehearsalDueMs(
  scheduledMs: number,
  newest: Rotation | undefined,
  { quietWindowMs }: Pick<RehearsalClock, 'quietWindowMs'>,
): number {
  return newest?.phase === 'done' ? Math.max(scheduledMs, newest.phaseStartedAtMs + quietWindowMs) : scheduledMs;
}
