/** The interface between the engine and whatever starts and stops a program, and a loop that runs one restart through it. */
import type { Clock } from '@rollcall/core/ports';
import { advance } from './advance.ts';
import type { Goal, Outcome } from './goal.ts';
import type { Observation } from './observation.ts';
import { isActive, type Request, type RestartState } from './state.ts';

/** A driver makes no decisions. It runs the drain command, the check and the fronts according to the state that it gets. */
export interface Driver<Observed extends Observation = Observation> {
  /** Resolves to the reason if the supervisor does not answer. */
  observe(state: RestartState<unknown>): Promise<Observed | string>;
  /** Acts on the state that has followed the last observation. It need not wait until the supervisor has finished `request`. */
  apply(state: RestartState<unknown>, request: Request | undefined): Promise<void>;
}

export interface Run<Versions> {
  readonly driver: Driver;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly pollMs: number;
  /** Returns the goal at an observation in this state. In the state `writing`, it also writes the files. */
  readonly goalAt: (
    state: RestartState<Versions>,
    observation: Observation,
  ) => Goal<Versions> | Promise<Goal<Versions>>;
  /** Called when an attempt or its rollback finishes. */
  readonly onOutcome?: (outcome: Outcome<Versions>) => void;
}

/**
 * Follows an attempt and its rollback, for an owner that waits for the result and stores no state. Resolves to the last
 * outcome, or to the driver's reason if the supervisor does not answer.
 */
export async function runRestart<Versions>(
  initial: RestartState<Versions>,
  { driver, clock, pollMs, goalAt, onOutcome }: Run<Versions>,
): Promise<Outcome<Versions> | string> {
  let state = initial;
  for (;;) {
    const observation = await driver.observe(state);
    if (typeof observation === 'string') return observation;
    const { state: next, request, outcome } = advance(state, observation, await goalAt(state, observation));
    state = next;
    if (outcome !== undefined) onOutcome?.(outcome);
    await driver.apply(state, request);
    if (!isActive(state)) return outcome ?? { is: 'stopped' };
    await clock.sleep(pollMs);
  }
}
