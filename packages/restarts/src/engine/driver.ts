/**
 * The interface between the restart engine and a supervisor such as systemd or Docker, and a loop that runs one restart
 * through that interface. `state.ts` defines the engine's states and terms. A front is a small proxy that holds a
 * program's requests while it restarts.
 */
import type { Clock } from '@rollcall/core/ports';
import { advance, begin } from './advance.ts';
import type { Goal, Outcome } from './goal.ts';
import type { Expected } from './health.ts';
import type { Observation } from './observation.ts';
import { IDLE, isActive, type Request, type RestartState } from './state.ts';
import type { Timings } from './timings.ts';

/**
 * Observes and controls one program for the engine. A driver makes no decisions. It runs the drain command and the
 * check command, and instructs the fronts, according to the state that it is given.
 */
export interface Driver<Observed extends Observation = Observation> {
  /** Resolves to the program's current status, or to a text with the reason if the supervisor does not answer. */
  observe(state: RestartState<unknown>): Promise<Observed | string>;
  /**
   * Acts on the state that resulted from the last observation, and sends `request` to the supervisor. It need not wait
   * until the supervisor has finished the request.
   */
  apply(state: RestartState<unknown>, request: Request | undefined): Promise<void>;
}

export interface Run {
  readonly driver: Driver;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly pollMs: number;
  readonly timings: Timings;
}

/**
 * Restarts a program whose files are already written, and waits for the result. It never rolls back or retries, so the
 * caller must undo a failure itself. Resolves to the outcome, or to the driver's reason if the supervisor does not
 * answer. Rejects if the driver rejects.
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
    // Fronts must not keep holding requests for an attempt that has been abandoned.
    if (isActive(state)) await driver.apply(IDLE, undefined);
  }
}
