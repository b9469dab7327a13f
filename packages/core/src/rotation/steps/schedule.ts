/** When a schedule starts a run, and when a run is late. Rotations and rehearsals follow the same rule. */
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
  /** Of a signing key's signatures, for which each run waits. */
  readonly lifetimeMs?: number | undefined;
  /** The schedule's first time after this one. */
  readonly nextAfter: (ms: number) => number;
  /** Whether `nextAfter` adds a period, which every completed rotation begins anew. */
  readonly isPeriod?: boolean;
  /** The first time within the allowed hours that is not before this one. */
  readonly nextAllowed?: (ms: number) => number;
  /** Whether the last attempt to start failed. */
  readonly hasFailed?: boolean;
}

export interface ScheduleVerdict {
  /** Differs from the given state if the newest rotation counts as the run that was due. */
  readonly state: ScheduleState;
  /** `held`: a schedule never supersedes anything. `closed`: the run is due, but outside the allowed hours. */
  readonly step: 'wait' | 'held' | 'closed' | 'start';
  readonly startMs: number;
  /** Set until the version of the last run has been replaced. */
  readonly unfinished: 'running' | 'rolled_back' | null;
  readonly isOverdue: boolean;
}

export function evaluateSchedule(
  work: ScheduledWork,
  stored: ScheduleState,
  newest: Rotation | undefined,
  clock: ScheduleClock,
): ScheduleVerdict {
  const own = newest !== undefined && isRehearsal(newest) === (work === 'rehearsal') ? newest : undefined;
  const state = own === undefined ? stored : countRun(stored, own, clock);
  const { nowMs, isPeriod = false, hasFailed = false, nextAllowed = (ms: number): number => ms } = clock;
  const firstMs = nextAllowed(rotationDueMs(state.dueMs, newest, clock.quietWindowMs));
  const opensMs = nextAllowed(nowMs);
  const isClosed = opensMs > nowMs;
  const isBusy = newest !== undefined && isRunning(newest);
  const step = nowMs < firstMs ? 'wait' : isBusy ? 'held' : isClosed ? 'closed' : 'start';
  const startMs = step === 'closed' && !hasFailed ? opensMs : firstMs;
  const isLate = (sinceMs: number): boolean => nowMs - sinceMs >= limits.rehearsalOverdueMs;
  const isHealthy = isUnderway(own) || (isClosed && own?.phase === 'accept' && own.pausedBecause === null);
  // A period that is shorter than a rotation means "as often as possible".
  const isExcused =
    isPeriod &&
    isHealthy &&
    own !== undefined &&
    !isLate(nextAllowed(own.phaseStartedAtMs + (clock.lifetimeMs ?? 0) + WINDOWS_PER_PHASE * clock.quietWindowMs));
  const startsLate = isLate(startMs) && !isExcused;

  const { lastRun } = state;
  const current = (newest?.phase === 'done' ? newest.to : newest?.from) ?? 0;
  if (lastRun === undefined || current > lastRun.from)
    return { state, step, startMs, unfinished: null, isOverdue: startsLate };
  const unfinished = own !== undefined && isRunning(own) ? 'running' : 'rolled_back';
  const isStalled = !isHealthy && isLate(lastRun.startedAtMs);
  return { state, step, startMs, unfinished, isOverdue: isStalled || startsLate };
}

/** Any run, scheduled or manual, satisfies every scheduled time before it. */
function countRun(state: ScheduleState, run: Rotation, { nowMs, nextAfter, isPeriod }: ScheduleClock): ScheduleState {
  const { startedAtMs, from } = run;
  // Nobody wants the same run again right after its rollback, which is also how each rehearsal ends.
  const atMs = run.phase === 'rolled_back' ? run.phaseStartedAtMs : startedAtMs;
  // A run that a wrong clock dated in the future must not cancel the runs until then.
  if (atMs > nowMs + limits.clockJumpMs) return state;
  // An early rotation restarts a period only once it has replaced the version.
  const restartsPeriod = isPeriod === true && run.phase === 'done' && nextAfter(atMs) > state.dueMs;
  if (atMs < state.dueMs && !restartsPeriod) return state;
  return { dueMs: nextAfter(atMs), ...(!isRehearsal(run) && { lastRun: { startedAtMs, from } }) };
}

/** Once hosts switch, a healthy rotation may take days, and the alerts for running rotations take over. */
function isUnderway(run: Rotation | undefined): boolean {
  return (
    run?.pausedBecause === null &&
    [...(isSecondPass(run) ? ['planned', 'accept'] : []), 'switch', 'observe', 'disable'].includes(run.phase)
  );
}

/** A new run prevents `secret enable`, so it waits until callers that the last rotation cut off have shown up. */
export function rotationDueMs(scheduledMs: number, newest: Rotation | undefined, quietWindowMs: number): number {
  const isShared = newest !== undefined && versionRulesOf(newest.secret).isShared;
  return isShared ? rehearsalDueMs(scheduledMs, newest, { quietWindowMs }) : scheduledMs;
}
