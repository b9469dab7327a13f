/** The interface between the engine and whatever starts and stops a program, and a loop that runs one restart through it. */
import type { Clock } from '@rollcall/core/ports';
import { advance, begin } from './advance.ts';
import type { Goal, Outcome } from './goal.ts';
import type { Expected } from './health.ts';
import type { Observation } from './observation.ts';
import { IDLE, isActive, type Request, type RestartState } from './state.ts';
import type { Timings } from './timings.ts';

/** A driver makes no decisions. It runs the drain command, the check and the fronts according to the state that it gets. */
export interface Driver<Observed extends Observation = Observation> {
  /** Resolves to the reason if the supervisor does not answer. */
  observe(state: RestartState<unknown>): Promise<Observed | string>;
  /** Acts on the state that has followed the last observation. It need not wait until the supervisor has finished `request`. */
  apply(state: RestartState<unknown>, request: Request | undefined): Promise<void>;
}

export interface Run {
  readonly driver: Driver;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly pollMs: number;
  readonly timings: Timings;
}

/**
 * Restarts a program whose files are already written, for an owner that waits for the result and undoes a failure itself.
 * Resolves to the outcome, or to the driver's reason if the supervisor does not answer. Rejects if the driver does.
 */
export async function runRestart(
  { expected, drains = false }: { readonly expected: Expected; readonly drains?: boolean },
  { driver, clock, pollMs, timings }: Run,
): Promise<Outcome<undefined> | string> {
  const goal: Goal<undefined> = {
    ...{ timings, target: '', isUrgent: false, written: undefined },
    ...{ isWritten: () => true, canRollBack: () => false },
  };
  const baseline = { ...expected, versions: undefined };
  let state = begin<undefined>(IDLE, { baseline, method: 'restart', drains, startsStopped: true });
  try {
    for (;;) {
      const observation = await driver.observe(state);
      if (typeof observation === 'string') return observation;
      const { state: next, request, outcome } = advance(state, observation, goal);
      state = next;
      await driver.apply(state, request);
      if (!isActive(state)) return outcome ?? { is: 'stopped' };
      if (request === undefined) await clock.sleep(pollMs);
    }
  } finally {
    // Fronts must not keep holding requests for an attempt that nobody follows.
    if (isActive(state)) await driver.apply(IDLE, undefined);
  }
}
