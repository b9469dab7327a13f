/** The state machine of a restart: begins an attempt, follows its steps, and rolls back after a failure. All functions are pure. */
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

/** Returns what follows from one observation. The states `idle` and `failed` change only through their owner. */
export function advance<Versions>(
  state: RestartState<Versions>,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  if (!isActive(state)) return { state };
  const context = { attempt: state.attempt, isRollback: state.name === 'rollingBack', observation, goal };
  const result = runStep(stepOf(state) as Step<Versions>, context);
  const { state: next, ...effects } = follow(state, result, observation, goal);
  // A step that begins now may already be complete, as `holding` is without a front.
  const hasBegunStep = result.is === 'next' || (result.is === 'failed' && next.name === 'rollingBack');
  const later: Transition<Versions> = hasBegunStep ? advance(next, observation, goal) : { state: next };
  // A driver looks for new tied units only between requests, and no unit may be stopped that it would not start again.
  if (later.request === 'stop' && requestedOf(state) !== undefined) return { ...effects, state: next };
  return { ...effects, ...later, learned: later.learned ?? result.learned ?? effects.learned };
}

function follow<Versions>(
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
        state: { name: 'failed', baseline, failure: { ...failure, program: survivorOf(observation) } },
        outcome,
      };
    }
  }
}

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
    program: of === 'drain' || of === 'reload' ? survivorOf(observation) : 'down',
    run: observation.facts.invocation,
    target: goal.target,
    count,
    retryAtMs: observation.nowMs + retryDelayMs(count),
  };
  const outcome = { is: 'failed', phrase, failure } as const;
  // No run has tried the new version if the drain has failed or the start was refused.
  if (of === 'drain' || of === 'start' || !goal.canRollBack(baseline.versions))
    return { state: { name: 'failed', baseline, failure }, outcome };
  // A run that has survived its reload returns by another reload. Any other run is replaced.
  const attempt = {
    baseline,
    failure,
    method: of === 'reload' ? 'reload' : method === 'reload' ? 'restart' : method,
  } as const;
  return { state: { name: 'rollingBack', step: { name: 'holding', program: 'serving' }, attempt }, outcome };
}

function failRollback<Versions>(
  { attempt }: Extract<RestartState<Versions>, { readonly name: 'rollingBack' }>,
  { of, cause: phrase, tiedUnit }: Failed,
  observation: Observation,
  goal: Goal<Versions>,
): Transition<Versions> {
  const { baseline } = attempt;
  const first: Failure = { ...attempt.failure, run: observation.facts.invocation };
  const cause = `${first.cause}, and does not work with the previous version either`;
  // A front must never be what keeps its server down, so the first such failure is retried at once with a closed port.
  const wasHeld = observation.front !== undefined && holdsRequests(first, goal.needsClosedPort);
  const hasOtherCause = (first.tiedUnit ?? tiedUnit) !== undefined || first.of === 'check' || of !== 'restart';
  const runsBehindFront = hasProcess(observation.facts) && observation.front?.serving === observation.facts.invocation;
  const suspectsFront = wasHeld && first.count === 1 && !hasOtherCause && !runsBehindFront;
  const down: Failure = suspectsFront
    ? { ...first, cause, program: 'down', of: 'heldPort', retryAtMs: observation.nowMs }
    : { ...first, cause, program: 'down', of };
  const failure = of === 'reload' ? { ...first, program: survivorOf(observation) } : down;
  return { state: { name: 'failed', baseline, failure }, outcome: { is: 'failed', phrase, failure } };
}

/** Describes a program that still runs after a failure. */
function survivorOf({ facts }: Observation): Failure['program'] {
  return facts.hasReloadFailed ? 'misconfigured' : 'running';
}
