/**
 * Decides when each step of a restart is complete, and which step follows. `advance.ts` calls `runStep` with each
 * observation of the program. An attempt and its rollback use the same steps:
 * 1. `draining`: wait for the operator's drain command, if there is one.
 * 2. `holding`: wait until the fronts (proxies for the program's ports) hold new requests, and running ones finish.
 * 3. `stopping`: stop the program, only if it would overwrite its files when it stops.
 * 4. `writing`: wait until the owner has written the files.
 * 5. `reloading`, or `restarting` and `verifying`: load the new version, and test the program's health.
 *
 * `goal.isUrgent` means that a rotation's deadline has passed. Loading the new version then matters more than keeping
 * the program up. `state.ts` defines the other terms.
 */
import type { Goal, Trait } from './goal.ts';
import { isNewRun, NOT_STARTED, testHealth, testStay } from './health.ts';
import { hasProcess, type Observation, type ProgramObservation } from './observation.ts';
import type { Attempt, Failure, Method, Request, Requested, StartRequest, Step } from './state.ts';

export interface Context<Versions> {
  readonly attempt: Attempt<Versions>;
  readonly isRollback: boolean;
  readonly observation: Observation;
  readonly goal: Goal<Versions>;
}

export type StepResult<Versions> = StepOutcome<Versions> & { readonly learned?: Trait | undefined };

type StepOutcome<Versions> =
  /** The step continues at the next observation, after the driver has received `request`. */
  | { readonly is: 'waiting'; readonly step: Step<Versions>; readonly request?: Request | undefined }
  /** Another step begins at the same observation. */
  | { readonly is: 'next'; readonly step: Step<Versions>; readonly method?: Method }
  | { readonly is: 'healthy'; readonly method: Method; readonly written: Versions; readonly tookMs: number }
  | { readonly is: 'stopped' }
  | { readonly is: 'failed'; readonly of: Failure['of']; readonly cause: string; readonly tiedUnit?: string };

type StepNamed<Versions, Name> = Extract<Step<Versions>, { readonly name: Name }>;

/** How long a drain command may continue after a deadline. */
export const URGENT_DRAIN_MS = 10_000;
/** How long a stopped program waits for its files. Being down is worse than starting with the previous version. */
export const WRITTEN_WITHIN_MS = 30_000;
const RELOAD_FAILED = 'failed to reload, so check its configuration';

/** Returns the result of one observation during `step`: keep waiting, begin another step, or finish the attempt. */
export function runStep<Versions>(step: Step<Versions>, context: Context<Versions>): StepResult<Versions> {
  switch (step.name) {
    case 'draining':
      return drain(step, context);
    case 'holding':
      return hold(step, context);
    case 'stopping':
      return stop(step, context);
    case 'writing':
      return step.program === 'stopped' ? writeWhileStopped(step, context) : write(step, context);
    case 'reloading':
      return reload(step, context);
    case 'restarting':
      return restart(step, context);
    case 'verifying':
      return verify(step, context);
  }
}

/**
 * Returns whether the program's front holds requests during this attempt. It does not if the program is known, or
 * suspected after `failure`, to start only while its port is closed.
 */
export function holdsRequests(failure: Failure | undefined, needsClosedPort: boolean | undefined): boolean {
  return needsClosedPort !== true && failure?.of !== 'heldPort';
}

function drain<Versions>(step: StepNamed<Versions, 'draining'>, context: Context<Versions>): StepResult<Versions> {
  const { observation, goal } = context;
  const { drain: result, facts, nowMs } = observation;
  if (hasBrokenConfiguration(context)) return { is: 'failed', of: 'reload', cause: RELOAD_FAILED };
  const urgentSinceMs = goal.isUrgent ? (step.urgentSinceMs ?? nowMs) : undefined;
  const isOverdue = urgentSinceMs !== undefined && nowMs - urgentSinceMs >= URGENT_DRAIN_MS;
  if (result?.is === 'running' && !isOverdue) return { is: 'waiting', step: { name: 'draining', urgentSinceMs } };
  // A failed drain command may have stopped the program. In that case continue, because only the restart starts it
  // again.
  if (result?.is === 'failed' && !goal.isUrgent && hasProcess(facts))
    return { is: 'failed', of: 'drain', cause: `was not restarted, because its drain command ${result.cause}` };
  return { is: 'next', step: { name: 'holding', program: 'drained' } };
}

function hold<Versions>(step: StepNamed<Versions, 'holding'>, context: Context<Versions>): StepResult<Versions> {
  const { attempt, observation } = context;
  if (step.program === 'serving' && isStoppedByOperator(observation)) return { is: 'stopped' };
  // Some servers read a changed file at once, so no file changes before the requests are held.
  if (!areRequestsHeld(context)) return { is: 'waiting', step };
  if (attempt.method !== 'stopFirst' || !hasProcess(observation.facts))
    return { is: 'next', step: { name: 'writing', program: step.program } };
  if (mustKeepRunning(context)) return { is: 'failed', of: 'reload', cause: RELOAD_FAILED };
  return { is: 'waiting', step: { name: 'stopping', ...requestNow(observation) }, request: 'stop' };
}

function stop<Versions>(step: StepNamed<Versions, 'stopping'>, context: Context<Versions>): StepResult<Versions> {
  const { facts, nowMs } = context.observation;
  if (facts.isQueued || facts.state === 'stopping') return { is: 'waiting', step };
  if (step.interruptedBy !== undefined && hasProcess(facts)) return handleRunningProgram(step, context);
  // If the program has refused to stop or has started again, the start that follows becomes a restart.
  const requested = { from: step.from, tiedFrom: step.tiedFrom, askedAtMs: nowMs };
  return { is: 'waiting', step: { name: 'writing', program: 'stopped', ...requested } };
}

function write<Versions>(
  step: Exclude<StepNamed<Versions, 'writing'>, Requested>,
  context: Context<Versions>,
): StepResult<Versions> {
  const { attempt, observation, goal } = context;
  if (step.program === 'serving' && isStoppedByOperator(observation)) return { is: 'stopped' };
  if (!areRequestsHeld(context)) return { is: 'waiting', step: { name: 'holding', program: step.program } };
  if (!goal.isWritten(rollbackVersions(context), false)) return { is: 'waiting', step };
  if (attempt.method === 'reload' && goal.reload?.isPossible) {
    const reloading: Step<Versions> = { name: 'reloading', written: goal.written, ...requestNow(observation) };
    return { is: 'waiting', step: reloading, request: 'reload' };
  }
  if (mustKeepRunning(context)) return { is: 'failed', of: 'reload', cause: RELOAD_FAILED };
  if (step.program === 'drained') return requestStart(hasProcess(observation.facts) ? 'restart' : 'start', context);
  return requestStart(attempt.failure === undefined ? 'try-restart' : 'restart', context);
}

/** Waits for the files of a stopped program, for at most `WRITTEN_WITHIN_MS`, and then requests its start. */
function writeWhileStopped<Versions>(
  step: Step<Versions> & Requested,
  context: Context<Versions>,
): StepResult<Versions> {
  const { observation, goal } = context;
  // If someone has started the program meanwhile, its front may serve it again.
  const isServedAgain = step.interruptedBy !== undefined || !areRequestsHeld(context);
  if (isServedAgain && hasProcess(observation.facts)) return handleRunningProgram(step, context);
  const isOverdue = observation.nowMs - step.askedAtMs >= WRITTEN_WITHIN_MS;
  if (!isOverdue && !goal.isWritten(rollbackVersions(context), true)) return { is: 'waiting', step };
  if (hasProcess(observation.facts)) return requestStart('restart', context);
  return requestStart('start', context, { from: step.from, tiedFrom: step.tiedFrom, askedAtMs: observation.nowMs });
}

/**
 * Handles a program that is running although it should be stopped, and whose front may be serving it again. A new run
 * is verified as it is, so that held requests do not wait for yet another stop. If that run lacks a version, the owner
 * begins another attempt. If it is the old run, or after a deadline, or in a rollback, the steps start again from
 * `holding`.
 */
function handleRunningProgram<Versions>(
  { from, tiedFrom }: Requested,
  context: Context<Versions>,
): StepResult<Versions> {
  const { observation, goal, isRollback } = context;
  if (!isNewRun(from, observation) || goal.isUrgent || isRollback)
    return { is: 'next', step: { name: 'holding', program: 'drained' } };
  return requestStart('start', context, { from, tiedFrom, askedAtMs: observation.nowMs });
}

function reload<Versions>(step: StepNamed<Versions, 'reloading'>, context: Context<Versions>): StepResult<Versions> {
  const { observation, goal, isRollback } = context;
  const { facts, front, nowMs } = observation;
  if (facts.invocation !== step.from || facts.state === 'stopping' || !hasProcess(facts))
    return handleExitAtReload(step, context);
  if (facts.isQueued) return { is: 'waiting', step };
  // A rollback only has to show that the run still uses the previous version.
  if (facts.hasReloadFailed && !isRollback && !goal.isUrgent)
    return { is: 'failed', of: 'reload', cause: RELOAD_FAILED };
  if (goal.reload?.hasLoaded(step.written) !== true) {
    const isOverdue = nowMs - step.askedAtMs > goal.timings.reloadedWithinMs;
    return isOverdue ? handleIneffectiveReload(context) : { is: 'waiting', step };
  }
  if (front?.isWorse) return { is: 'failed', of: 'restart', cause: 'answered 401 or 403' };
  const { readyAtMs = nowMs, written } = step;
  const health = testStay(readyAtMs, goal.timings.stayUpReloadedMs, observation);
  if (health === undefined) return { is: 'waiting', step: { ...step, readyAtMs } };
  if (health.is === 'failed') return { of: 'restart', ...health };
  return { is: 'healthy', method: 'reload', written, tookMs: Math.ceil(readyAtMs - step.askedAtMs) };
}

/**
 * Handles a program that exits during a reload, by continuing as a restart. Some units have an `ExecReload` whose
 * signal terminates their program, as Debian's node_exporter does.
 */
function handleExitAtReload<Versions>(
  { from, tiedFrom, askedAtMs, written }: StepNamed<Versions, 'reloading'>,
  { observation }: Context<Versions>,
): StepResult<Versions> {
  const step: Step<Versions> = { name: 'restarting', request: 'restart', from, tiedFrom, askedAtMs, written };
  const { facts, ending } = observation;
  if (facts.state === 'stopping') return { is: 'waiting', step: { ...step, name: 'reloading' } };
  const staysDown = !hasProcess(facts) && !facts.isQueued && ending?.wasStopped !== true;
  const learned = 'ignoresReload';
  return staysDown ? { is: 'waiting', step, request: 'restart', learned } : { is: 'next', step, learned };
}

/**
 * Handles a reload that has not loaded the new version in time, normally by restarting the program instead. Operators
 * expect this, because the plan that is shown when they connect a unit says so.
 */
function handleIneffectiveReload<Versions>(context: Context<Versions>): StepResult<Versions> {
  const { observation, goal, isRollback } = context;
  const restartInstead = { is: 'next', step: { name: 'holding', program: 'serving' }, method: 'restart' } as const;
  if (isRollback || observation.facts.hasReloadFailed) return restartInstead;
  // If reloads worked for this run before, its configuration is probably broken now, and it would not survive a
  // restart.
  if (goal.reload?.hasWorked && !goal.isUrgent)
    return {
      is: 'failed',
      of: 'reload',
      cause: 'ignored a reload, although reloads worked before, so check its configuration',
    };
  return { ...restartInstead, learned: 'ignoresReload' };
}

/** Repeats a request that an interruption may have lost, and otherwise runs the health test. */
function restart<Versions>(step: StepNamed<Versions, 'restarting'>, context: Context<Versions>): StepResult<Versions> {
  const { observation } = context;
  const { facts, nowMs } = observation;
  const repeated = findLostRequest(step, context);
  const wouldStopProgram = repeated !== undefined && repeated !== 'start' && hasProcess(facts);
  if (wouldStopProgram && !areRequestsHeld(context))
    return { is: 'next', step: { name: 'holding', program: repeated === 'try-restart' ? 'serving' : 'drained' } };
  if (repeated !== undefined)
    return { is: 'waiting', step: { ...step, interruptedBy: undefined, askedAtMs: nowMs }, request: repeated };
  const isDisabled = step.interruptedBy === 'boot' && facts.state === 'inactive' && !facts.isQueued;
  return isDisabled ? { is: 'stopped' } : verify(step, context);
}

/**
 * Returns the request to repeat after a crash or boot, or `undefined` if there is none. A request can be lost because
 * the owner stores each state before it sends the request.
 */
function findLostRequest<Versions>(
  { interruptedBy, request, from }: StepNamed<Versions, 'restarting'>,
  { attempt, observation }: Context<Versions>,
): StartRequest | undefined {
  const { facts } = observation;
  if (interruptedBy === undefined) return undefined;
  // If a boot interrupts the restart of a container, Docker treats the container as stopped by an operator.
  if (interruptedBy === 'boot') return facts.hasContainers && !hasProcess(facts) ? 'restart' : undefined;
  const hasBegun = facts.isQueued || isNewRun(from, observation);
  if (!hasBegun) return request !== 'start' && isStoppedByOperator(observation) ? undefined : request;
  const startsTiedUnits = request !== 'try-restart' && Object.keys(attempt.baseline.tied ?? {}).length > 0;
  return startsTiedUnits ? 'start' : undefined;
}

/** Runs the health test on the new run. Even a healthy run fails if it has damaged one of its files. */
function verify<Versions>(
  step: StepNamed<Versions, 'restarting' | 'verifying'>,
  { attempt, observation, goal }: Context<Versions>,
): StepResult<Versions> {
  const { from, tiedFrom, askedAtMs, written } = step;
  const stoppedRuns = attempt.method === 'stopFirst' || attempt.failure !== undefined ? tiedFrom : undefined;
  const health = testHealth({ ...step, stoppedRuns }, attempt.baseline, observation, goal.timings);
  if (health.is === 'stopped')
    return isStartRefused(step, observation) ? { is: 'failed', of: 'start', cause: NOT_STARTED } : health;
  if (health.is === 'failed') return { of: 'restart', ...health };
  if (health.is === 'healthy') {
    const damage = goal.findDamage?.(attempt.baseline.versions);
    if (damage !== undefined) return { is: 'failed', of: 'restart', cause: damage };
    return { is: 'healthy', method: 'restart', written, tookMs: Math.ceil(health.readyAtMs - askedAtMs) };
  }
  const { to, readyAtMs } = health;
  if (to === undefined) return { is: 'waiting', step };
  return { is: 'waiting', step: { name: 'verifying', from, tiedFrom, askedAtMs, written, to, readyAtMs } };
}

/**
 * Returns whether the supervisor has refused to start a stopped program. If there is no new run, the last stop is the
 * one that preceded the request to start, and not a stop by an operator.
 */
function isStartRefused<Versions>(
  step: StepNamed<Versions, 'restarting' | 'verifying'>,
  observation: Observation,
): boolean {
  const hasRequestedStart = step.name === 'restarting' && step.request === 'start';
  return hasRequestedStart && !observation.facts.isOnDemand && !isNewRun(step.from, observation);
}

function requestStart<Versions>(
  request: StartRequest,
  { observation, goal }: Context<Versions>,
  requested: Requested = requestNow(observation),
): StepResult<Versions> {
  return { is: 'waiting', step: { name: 'restarting', request, written: goal.written, ...requested }, request };
}

/** Returns the current runs and time, to be recorded with a request to the supervisor. */
function requestNow({ facts, tied, nowMs }: Observation): Requested {
  const tiedRuns = Object.entries(tied ?? {}).map(([unit, program]) => [unit, program.facts.invocation] as const);
  const tiedFrom = tiedRuns.length > 0 ? Object.fromEntries(tiedRuns) : undefined;
  return { from: facts.invocation, tiedFrom, askedAtMs: nowMs };
}

function rollbackVersions<Versions>({ attempt, isRollback }: Context<Versions>): Versions | undefined {
  return isRollback ? attempt.baseline.versions : undefined;
}

/**
 * Returns whether the program must not be stopped or restarted, because its reload has failed and its configuration is
 * probably broken. Only a deadline overrides this.
 */
function mustKeepRunning<Versions>(context: Context<Versions>): boolean {
  const { attempt, isRollback, observation, goal } = context;
  const { facts } = observation;
  if (hasBrokenConfiguration(context)) return true;
  if (goal.isUrgent || attempt.failure?.of !== 'reload' || !hasProcess(facts)) return false;
  return isRollback ? facts.hasReloadFailed === true : attempt.method === 'reload' || facts.hasReloadFailed === true;
}

/**
 * Returns whether the last reload of a working program has failed, whoever requested it, and no deadline has passed.
 * An owner that never reloads, such as a command that an operator is watching, restarts the program anyway.
 */
function hasBrokenConfiguration<Versions>({ attempt, isRollback, observation, goal }: Context<Versions>): boolean {
  const { facts } = observation;
  const isWorking = hasProcess(facts) && !isRollback && attempt.failure?.program !== 'down';
  return isWorking && facts.hasReloadFailed === true && goal.reload !== undefined && !goal.isUrgent;
}

function isStoppedByOperator({ facts, ending }: Observation): boolean {
  return !hasProcess(facts) && !facts.isQueued && ending?.wasStopped === true;
}

/**
 * Returns whether the fronts of the program and of its tied units hold new requests and have no running ones. A front
 * that does not answer has no requests to wait for, unless it has yet to start.
 */
function areRequestsHeld<Versions>({ attempt, observation, goal }: Context<Versions>): boolean {
  const isHeld = ({ front, facts }: ProgramObservation): boolean =>
    front === undefined || front.drained === facts.invocation;
  if (!Object.values(observation.tied ?? {}).every(isHeld)) return false;
  if (!holdsRequests(attempt.failure, goal.needsClosedPort)) return true;
  return observation.front === undefined ? observation.awaitsFront !== true : isHeld(observation);
}
