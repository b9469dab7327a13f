/**
 * The state machine of a restart. `begin` starts an attempt, and `advance` moves it through its steps, one observation
 * of the program at a time. If the attempt fails, the machine rolls back to the baseline (the versions that worked
 * before) where it can, and schedules a retry. All functions are pure. `state.ts` defines the states and the terms, and
 * `steps.ts` decides when each step is complete.
 */
import type { Goal, Transition } from './goal.ts';
import { hasProcess, type Observation } from './observation.ts';
import {
  type ActiveState,
  type Attempt,
  type Baseline,
  type Failure,
  failureOf,
  IDLE,
  isActive,
  type Method,
  type RestartState,
  requestedOf,
  type Step,
  stepOf,
  withMethod,
  withStep,
} from './state.ts';
import { holdsRequests, runStep, type StepResult } from './steps.ts';
import { retryDelayMs } from './timings.ts';

type Failed = Extract<StepResult<unknown>, { readonly is: 'failed' }>;

/** How the owner wants an attempt to run. */
export interface Intent<Versions> {
  readonly baseline: Baseline<Versions>;
  readonly method: Method;
  /** The driver has a drain command for the program. */
  readonly drains?: boolean;
  /** The attempt cannot be canceled, and also starts a program that is stopped. */
  readonly startsStopped?: boolean;
}

/** Returns the first state of an attempt. If `state` has a failure, the attempt is its retry. */
export function begin<Versions>(state: RestartState<Versions>, intent: Intent<Versions>): RestartState<Versions> {
  const attempt: Attempt<Versions> = { baseline: intent.baseline, method: intent.method, failure: failureOf(state) };
  if (intent.drains) return { name: 'draining', attempt };
  return { name: 'holding', program: intent.startsStopped ? 'drained' : 'serving', attempt };
}

/**
 * Returns the next state after one observation, with the request to send to the supervisor and the outcome, if any. It
 * may complete several steps at once. The states `idle` and `failed` are returned unchanged, because only the owner
 * leaves them.
 */
export function advance<Versions>(
  state: RestartState<Versions>,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  if (!isActive(state)) return { state };
  const context = { attempt: state.attempt, isRollback: state.name === 'rollingBack', observation, goal };
  const result = runStep(stepOf(state) as Step<Versions>, context);
  const { state: next, ...effects } = applyStepResult(state, result, observation, goal);
  // A step that begins now may already be complete, as `holding` is if the program has no front.
  const hasBegunStep = result.is === 'next' || (result.is === 'failed' && next.name === 'rollingBack');
  const later: Transition<Versions> = hasBegunStep ? advance(next, observation, goal) : { state: next };
  // Postpone a stop that would directly follow an earlier request. A driver looks for new tied units only between
  // requests, and the engine must not stop a unit that the driver would not start again.
  if (later.request === 'stop' && requestedOf(state) !== undefined) return { ...effects, state: next };
  return { ...effects, ...later, learned: later.learned ?? result.learned ?? effects.learned };
}

/** Returns the transition for the result of one step. Even a successful rollback leads to the state `failed`. */
function applyStepResult<Versions>(
  state: ActiveState<Versions>,
  result: StepResult<Versions>,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  switch (result.is) {
    case 'waiting':
      return { state: withStep(state, result.step), request: result.request };
    case 'next':
      return { state: withMethod(withStep(state, result.step), result.method) };
    case 'stopped':
      return { state: IDLE, outcome: { is: 'stopped' } };
    case 'failed':
      return state.name === 'rollingBack'
        ? failRollback(state, result, observation, goal)
        : failAttempt(state.attempt, result, observation, goal);
    case 'healthy': {
      const outcome = { is: 'healthy', method: result.method, written: result.written, tookMs: result.tookMs } as const;
      if (state.name !== 'rollingBack')
        return { state: IDLE, outcome, ...(failureOf(state)?.of === 'heldPort' && { learned: 'needsClosedPort' }) };
      const { baseline, failure } = state.attempt;
      return {
        state: { name: 'failed', baseline, failure: { ...failure, program: conditionOfSurvivor(observation) } },
        outcome,
      };
    }
  }
}

/** Records the failure of an attempt and schedules its retry. Begins a rollback if one is possible and needed. */
function failAttempt<Versions>(
  { baseline, method, failure: earlier }: Attempt<Versions>,
  { of, cause: phrase, tiedUnit }: Failed,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  const count = earlier?.target === goal.target ? earlier.count + 1 : 1;
  const failure: Failure = {
    of,
    tiedUnit,
    cause: goal.describeFailure?.(phrase, baseline.versions) ?? phrase,
    program: of === 'drain' || of === 'reload' ? conditionOfSurvivor(observation) : 'down',
    run: observation.facts.invocation,
    target: goal.target,
    count,
    retryAtMs: observation.nowMs + retryDelayMs(count),
  };
  const outcome = { is: 'failed', phrase, failure } as const;
  // If the drain failed or the start was refused, no run has tried the new version, so a rollback would not help.
  if (of === 'drain' || of === 'start' || !goal.canRollBack(baseline.versions))
    return { state: { name: 'failed', baseline, failure }, outcome };
  // A run that survived its reload is rolled back by another reload. Any other run is replaced.
  const attempt = {
    baseline,
    failure,
    method: of === 'reload' ? 'reload' : method === 'reload' ? 'restart' : method,
  } as const;
  return { state: { name: 'rollingBack', step: { name: 'holding', program: 'serving' }, attempt }, outcome };
}

/** Returns the state `failed` for a program that does not work with its previous versions either. */
function failRollback<Versions>(
  { attempt }: Extract<RestartState<Versions>, { readonly name: 'rollingBack' }>,
  { of, cause: phrase, tiedUnit }: Failed,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  const { baseline } = attempt;
  const first: Failure = { ...attempt.failure, run: observation.facts.invocation };
  const cause = `${first.cause}, and does not work with the previous version either`;
  // A front must never be the reason why its server stays down. So if the server may have failed only because the front
  // kept its port open, the first such failure is retried immediately with the port closed.
  const wasHeld = observation.front !== undefined && holdsRequests(first, goal.needsClosedPort);
  const hasOtherCause = (first.tiedUnit ?? tiedUnit) !== undefined || first.of === 'check' || of !== 'restart';
  const runsBehindFront = hasProcess(observation.facts) && observation.front?.serving === observation.facts.invocation;
  const suspectsFront = wasHeld && first.count === 1 && !hasOtherCause && !runsBehindFront;
  const down: Failure = suspectsFront
    ? { ...first, cause, program: 'down', of: 'heldPort', retryAtMs: observation.nowMs }
    : { ...first, cause, program: 'down', of };
  const failure = of === 'reload' ? { ...first, program: conditionOfSurvivor(observation) } : down;
  return { state: { name: 'failed', baseline, failure }, outcome: { is: 'failed', phrase, failure } };
}

/** Returns the condition of a program that still runs after a failure. */
function conditionOfSurvivor({ facts }: Observation): Failure['program'] {
  return facts.hasReloadFailed ? 'misconfigured' : 'running';
}
