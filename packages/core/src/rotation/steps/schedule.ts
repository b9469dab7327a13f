/**
 * Decides when a schedule starts its next "run", which is a rotation or a rehearsal (a trial rotation that always rolls
 * back), and when a run is overdue. Both kinds follow the same rule. A schedule is either a fixed period or a cron
 * expression.
 */
import { limits } from '../../limits.ts';
import { isSecondPass } from '../model/passes.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { versionRulesOf } from '../model/version-rules.ts';
import { isRehearsal, rehearsalDueMs } from './rehearsal.ts';

/** A phase that outlasts this many quiet windows may never end, for example because the window keeps restarting. */
const WINDOWS_PER_PHASE = 5;

export type ScheduledWork = 'rotation' | 'rehearsal';

export interface ScheduleState {
  readonly dueMs: number;
  /** The last rotation that counted as a run: its start, and the version that it has to replace. */
  readonly lastRun?: Pick<Rotation, 'startedAtMs' | 'from'> | undefined;
}

export interface ScheduleClock {
  readonly nowMs: number;
  readonly quietWindowMs: number;
  /** For a signing key: the lifetime of its signatures, for which each run must wait. */
  readonly lifetimeMs?: number | undefined;
  /** Returns the schedule's first time after the given time. */
  readonly nextAfter: (ms: number) => number;
  /** Whether the schedule is a fixed period, which each completed rotation restarts. */
  readonly isPeriod?: boolean;
  /** Returns the first time within the allowed hours, at or after the given time. */
  readonly nextAllowed?: (ms: number) => number;
  /** Whether the last attempt to start failed. */
  readonly hasFailed?: boolean;
}

export interface ScheduleVerdict {
  /** Differs from the given state if the newest rotation counts as the run that was due. */
  readonly state: ScheduleState;
  /**
   * What to do now. `wait`: no run is due. `held`: a run is due, but another is still running, and a schedule never
   * supersedes it. `closed`: a run is due, but the allowed hours are closed. `start`: start the run.
   */
  readonly step: 'wait' | 'held' | 'closed' | 'start';
  readonly startMs: number;
  /** The state of the last run while its version has not been replaced, and `null` otherwise. */
  readonly unfinished: 'running' | 'rolled_back' | null;
  readonly isOverdue: boolean;
}

/**
 * Returns whether to start a run now, when the next run starts, and whether the schedule is overdue. It is overdue if a
 * run should have started long ago, or if the last run has stalled without replacing its version. `newest` is the
 * secret's newest rotation or rehearsal, whoever started it.
 */
export function evaluateSchedule(
  work: ScheduledWork,
  stored: ScheduleState,
  newest: Rotation | undefined,
  clock: ScheduleClock,
): ScheduleVerdict {
  const lastOfKind = newest !== undefined && isRehearsal(newest) === (work === 'rehearsal') ? newest : undefined;
  const state = lastOfKind === undefined ? stored : countRun(stored, lastOfKind, clock);
  const { nowMs, isPeriod = false, hasFailed = false, nextAllowed = (ms: number): number => ms } = clock;
  const firstMs = nextAllowed(rotationDueMs(state.dueMs, newest, clock.quietWindowMs));
  const opensMs = nextAllowed(nowMs);
  const isClosed = opensMs > nowMs;
  const isBusy = newest !== undefined && isRunning(newest);
  const step = nowMs < firstMs ? 'wait' : isBusy ? 'held' : isClosed ? 'closed' : 'start';
  const startMs = step === 'closed' && !hasFailed ? opensMs : firstMs;
  const isLate = (sinceMs: number): boolean => nowMs - sinceMs >= limits.rehearsalOverdueMs;
  const isHealthy =
    isUnderway(lastOfKind) || (isClosed && lastOfKind?.phase === 'accept' && lastOfKind.pausedBecause === null);
  // A period shorter than a rotation means "as often as possible", so a healthy rotation that delays the next is not
  // late.
  const isExcused =
    isPeriod &&
    isHealthy &&
    lastOfKind !== undefined &&
    !isLate(
      nextAllowed(lastOfKind.phaseStartedAtMs + (clock.lifetimeMs ?? 0) + WINDOWS_PER_PHASE * clock.quietWindowMs),
    );
  const startsLate = isLate(startMs) && !isExcused;

  const { lastRun } = state;
  const current = (newest?.phase === 'done' ? newest.to : newest?.from) ?? 0;
  if (lastRun === undefined || current > lastRun.from)
    return { state, step, startMs, unfinished: null, isOverdue: startsLate };
  const unfinished = lastOfKind !== undefined && isRunning(lastOfKind) ? 'running' : 'rolled_back';
  const isStalled = !isHealthy && isLate(lastRun.startedAtMs);
  return { state, step, startMs, unfinished, isOverdue: isStalled || startsLate };
}

/** Returns the schedule's state after counting a run. Any run, scheduled or manual, satisfies all earlier due times. */
function countRun(state: ScheduleState, run: Rotation, { nowMs, nextAfter, isPeriod }: ScheduleClock): ScheduleState {
  const { startedAtMs, from } = run;
  // A run that rolled back counts from its end, so that it is not repeated immediately. Every rehearsal ends that way.
  const atMs = run.phase === 'rolled_back' ? run.phaseStartedAtMs : startedAtMs;
  // A run that a wrong clock dated in the future must not cancel the runs until then.
  if (atMs > nowMs + limits.clockJumpMs) return state;
  // An early rotation restarts a period only once it has replaced the version.
  const restartsPeriod = isPeriod === true && run.phase === 'done' && nextAfter(atMs) > state.dueMs;
  if (atMs < state.dueMs && !restartsPeriod) return state;
  return { dueMs: nextAfter(atMs), ...(!isRehearsal(run) && { lastRun: { startedAtMs, from } }) };
}

/**
 * Returns whether the run is past its accept phase, or is a second pass, and is neither paused nor rolling back. Such a
 * rotation may take days even if it is healthy, and the alerts for running rotations cover it.
 */
function isUnderway(run: Rotation | undefined): boolean {
  return (
    run?.pausedBecause === null &&
    [...(isSecondPass(run) ? ['planned', 'accept'] : []), 'switch', 'observe', 'disable'].includes(run.phase)
  );
}

/**
 * Returns when a scheduled run may start. For a shared secret, that is at least one quiet window after the last
 * rotation finished. A running rotation prevents `secret enable`, so callers that the last rotation cut off need time
 * to show up first.
 */
export function rotationDueMs(scheduledMs: number, newest: Rotation | undefined, quietWindowMs: number): number {
  const isShared = newest !== undefined && versionRulesOf(newest.secret).isShared;
  return isShared ? rehearsalDueMs(scheduledMs, newest, { quietWindowMs }) : scheduledMs;
}
