/**
 * Decides whether a process that the wrapper (the `rollcall run` process) has just started is healthy: it must become
 * ready in time, and then stay up. This file translates the supervisor's state into the input of the shared health test
 * in `@rollcall/restarts`, and supplies the timings of `rollcall run`.
 */
import { type Health, NO_ACTIVITY, type Status, type Timings, testHealth } from '@rollcall/restarts/internal/engine';
import { canRollBack, type SupervisorState } from './state.ts';

/** How long a program with a port must stay up after it is ready. */
const STAY_UP_MS = 5_000;

/**
 * Returns the timings of the health test. A program behind the wrapper's port must stay up for 5 seconds, or for the
 * configured start timeout if that is shorter. Any other program must stay up for the whole start timeout. The last
 * three timings are zero, because the wrapper starts a process immediately and never reloads one.
 */
export function timingsOf({ settings, startTimeoutMs }: SupervisorState): Timings {
  const hasPort = settings.handover !== 'closes';
  const stayUpMs = hasPort ? Math.min(STAY_UP_MS, settings.startTimeoutMs) : settings.startTimeoutMs;
  return {
    stayUpMs,
    stayUpUnseenMs: stayUpMs,
    readyWithinMs: startTimeoutMs,
    startedWithinMs: 0,
    reloadedWithinMs: 0,
    stayUpReloadedMs: 0,
  };
}

/**
 * Returns the result of the health test for `state.run` in the steps `starting` and `proving`. Pass `isWorse` if the
 * process has just answered for the first time, and rejects what its predecessor accepted. That fails the test only if
 * a rollback is possible.
 */
export function testRun(state: SupervisorState, nowMs: number, isWorse = false): Health {
  const { step, run, startedAtMs } = state;
  const invocation = String(run.id);
  const readyAtMs = step.name === 'proving' ? step.readyAtMs : undefined;
  const isRejecting = isWorse && canRollBack(state);
  const facts: Status = {
    state: run.ending === undefined ? 'running' : 'failed',
    ...{ invocation, runningForMs: nowMs - startedAtMs },
    ...{ isOnDemand: false, isQueued: false, hasCrashed: false, hangsForMs: 0 },
  };
  const front = { serving: readyAtMs !== undefined || isRejecting ? invocation : undefined, isWorse: isRejecting };
  const progress = { from: '', to: invocation, readyAtMs };
  return testHealth(progress, { activity: NO_ACTIVITY }, { facts, front, nowMs }, timingsOf(state));
}
