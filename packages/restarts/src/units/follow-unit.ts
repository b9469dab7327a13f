/**
 * Decides when a connected unit restarts, and runs the restart engine for it. A connected unit is a systemd service or
 * Compose service that the agent restarts after it has changed the secrets in the unit's files. The agent calls
 * `followUnit` with each observation of the unit.
 *
 * A unit restarts if it has not loaded the wanted version of a file, and the hub has granted it a restart slot
 * (`hasTurn`). After a rotation's deadline, it needs no slot. `track-run.ts` infers what the unit has loaded, and
 * `track-failure.ts` tracks failures between restarts.
 *
 * A "holding" is a number for the version, or pair of versions, in a file. A tied unit is one that systemd restarts
 * together with this unit. A repair is the agent's rewrite of a file that something else has changed. In a cutover, all
 * hosts switch to the new version at the same moment.
 */
import { advance, begin } from '../engine/advance.ts';
import type { Outcome, Transition } from '../engine/goal.ts';
import { expectedFrom, findMissingActivity, isNewRun } from '../engine/health.ts';
import { hasProcess } from '../engine/observation.ts';
import {
  type Baseline,
  baselineOf,
  cancel,
  failureOf,
  isActive,
  type Method,
  type Request,
  stepOf,
  withMethod,
  withStep,
} from '../engine/state.ts';
import { WRITTEN_WITHIN_MS } from '../engine/steps.ts';
import { RETRY_MS, retryDelayMs } from '../engine/timings.ts';
import { hasRecovered, trackFailure } from './track-failure.ts';
import { hasHangingTiedUnit, listTiedUnitsDown, recordReset, trackGroup, withRunningUnits } from './track-group.ts';
import { trackRun } from './track-run.ts';
import { isTrialDue, passTrials, trackTrials } from './track-trials.ts';
import type { UnitFile } from './unit-facts.ts';
import { goalOf, neededHoldings, targetOf } from './unit-goal.ts';
import {
  type ByFile,
  byFile,
  hasLoaded,
  isBehind,
  isOverdue,
  NEW_UNIT,
  type Stamps,
  type UnitMemory,
  withTrait,
} from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

export interface UnitStep {
  readonly memory: UnitMemory;
  /** The versions (holdings) that the agent must write to the unit's files before the unit can restart. */
  readonly awaits?: ByFile<number> | undefined;
  /** The request to send to systemd or Docker. `renew` recreates a stopped container with its new settings. */
  readonly request?: Request | 'renew' | undefined;
}

const HOUR_MS = 3_600_000;

/** Returns the updated memory of a unit after one observation, and what the agent must do next. Jobs never restart. */
export function followUnit(last: UnitMemory, input: UnitInput): UnitStep {
  const tracked = trackGroup(last, forgetOldRestarts(last, trackRun(last, input), input), input);
  const memory = trackTrials(tracked, input.trials);
  if (input.facts.isJob) return { memory: { ...NEW_UNIT, seen: memory.seen, run: memory.run } };
  const canceled = cancel(memory.state);
  if (isActive(canceled)) {
    const step = continueAttempt(memory, input);
    return isActive(step.memory.state) ? step : beginIfDue(step.memory, input);
  }
  // An attempt that has not affected the program yet continues only while the restart is due.
  const withoutAttempt = trackFailure(last, { ...memory, state: canceled }, input);
  const continues = isActive(memory.state) && isRestartDue(withoutAttempt, input) && !lacksDrain(memory, input);
  return continues ? runEngine(memory, input) : beginIfDue(withoutAttempt, input);
}

/**
 * Returns whether the attempt skipped its drain command because the program was down, and the program has started
 * since.
 */
function lacksDrain({ state }: UnitMemory, { drains, facts }: UnitInput): boolean {
  return drains === true && hasProcess(facts) && 'program' in state && state.program === 'serving';
}

/**
 * Removes the restarts for repairs that no longer count toward the hourly limit: those older than an hour, or all of
 * them if someone else has started a new run. That run may have read a reverted file, so it must be able to restart.
 */
function forgetOldRestarts(last: UnitMemory, memory: UnitMemory, { nowMs }: UnitInput): UnitMemory {
  const isForeignRun = !isActive(last.state) && memory.run?.invocation !== last.run?.invocation;
  const recent = memory.repairRestartsAtMs?.filter((atMs) => !isForeignRun && nowMs - atMs < HOUR_MS);
  return recent === undefined ? memory : { ...memory, repairRestartsAtMs: recent };
}

/** Begins an attempt if a restart is due. Otherwise it may start tied units or recreate a stopped container. */
function beginIfDue(withoutAttempt: UnitMemory, input: UnitInput): UnitStep {
  const needsNoRestart = hasRecovered(withoutAttempt, input) || awaitsTiedUnits(withoutAttempt, input);
  // A start would not affect a tied unit that hangs, so only a restart of the group can help it.
  if (needsNoRestart && !hasHangingTiedUnit(withoutAttempt, input)) return startTiedUnits(withoutAttempt, input);
  if (!isRestartDue(withoutAttempt, input)) return renewStopped(withoutAttempt, input);
  const memory = { ...withoutAttempt, versionsAtExit: undefined };
  const joinsCutover = input.files.some((file) => file.isInCutover === true && isBehind(withoutAttempt, file));
  const drains = input.drains === true && hasProcess(input.facts);
  const state = begin(memory.state, {
    baseline: findBaseline(memory, input),
    method: chooseMethod(memory, input),
    drains,
    // In a cutover, the daemon may exit at any moment, because its peers are restarting.
    startsStopped: failureOf(memory.state)?.of === 'start' || joinsCutover,
  });
  // Wait for the next observation. The driver queries the fronts (proxies) of tied units only during an attempt, so
  // this observation does not show their running requests.
  if (Object.keys(input.tied ?? {}).length > 0) return { memory: { ...memory, state } };
  // The driver starts the drain command once it has seen the new state.
  return runEngine({ ...memory, state }, drains ? { ...input, drain: { is: 'running' } } : input);
}

/** Returns whether the unit should begin a restart, or retry a failed one, now. */
function isRestartDue(memory: UnitMemory, { facts, files, hasTurn, lacksFront, peers, nowMs }: UnitInput): boolean {
  const { run } = memory;
  const failure = failureOf(memory.state);
  // An obstacle must not keep a unit down after a failed restart.
  const isDownAfterFailure = failure?.program === 'down' && !hasProcess(facts);
  if (facts.obstacle !== undefined && !isDownAfterFailure) return false;
  const due = files.filter((file) => failure !== undefined || isBehind(memory, file) || isTrialDue(memory));
  const isUrgent = due.some((file) => isOverdue(memory, file));
  if (due.length === 0 || !(hasTurn || isUrgent)) return false;
  // No retry can give the program a version that is not in its file.
  const isOptionalRetry = failure !== undefined && hasProcess(facts) && !isUrgent;
  if (isOptionalRetry && files.some(({ isLost }) => isLost)) return false;
  // In a cutover, other hosts are already restarting, so the unit cannot wait to see whether an earlier start stays up.
  const isInCutover = due.some((file) => file.isInCutover === true);
  const mayInterruptStart = facts.state === 'starting' && (isUrgent || isInCutover || failure !== undefined);
  const isBusy = (facts.isQueued && !mayInterruptStart) || facts.state === 'stopping';
  if (isBusy || peers.some(({ isRestoringFiles }) => isRestoringFiles)) return false;
  if (failure !== undefined) return nowMs >= failure.retryAtMs || failure.target !== targetOf(files);
  const isRunStable = run?.hasStayedUp === true && !run.isEmpty;
  // `peers` are failed units that share a file with this one. While there are any, this unit waits, because each retry
  // of such a unit would restart this one again.
  return isUrgent || (peers.length === 0 && !lacksFront && (isInCutover || isRunStable));
}

/** Returns whether a restart of the unit could not help yet, because the unit works and only a tied unit is down. */
function awaitsTiedUnits(memory: UnitMemory, { files, activity }: UnitInput): boolean {
  const { state, run } = memory;
  if (state.name !== 'failed' || run?.hasStayedUp !== true || listTiedUnitsDown(memory).length === 0) return false;
  const isUnchanged = state.failure.target === targetOf(files) && !files.some(({ isUrgent }) => isUrgent);
  return isUnchanged && findMissingActivity(state.baseline.activity, activity) === undefined;
}

/** Retries the start of the tied units that are down. That stops nothing, so it needs no restart slot. */
function startTiedUnits(memory: UnitMemory, { facts, nowMs }: UnitInput): UnitStep {
  const { state, tiedStates } = memory;
  const stopped = listTiedUnitsDown(memory).filter((unit) => tiedStates?.[unit] !== 'starting');
  if (state.name !== 'failed' || stopped.length === 0) return { memory };
  if (facts.state !== 'running' || facts.isQueued || nowMs < state.failure.retryAtMs) return { memory };
  const count = state.failure.count + 1;
  const failure = { ...state.failure, count, retryAtMs: nowMs + retryDelayMs(count) };
  return { memory: { ...recordReset(memory), state: { ...state, failure } }, request: 'start' };
}

/**
 * Requests that a stopped container with outdated settings is recreated, so that it does not start with the old version
 * later. The container serves nobody, so this needs no restart slot.
 */
function renewStopped(memory: UnitMemory, { facts, files, peers, nowMs }: UnitInput): UnitStep {
  if (memory.run !== undefined || memory.state.name !== 'idle' || facts.obstacle !== undefined) return { memory };
  const outdated = files.filter(({ name }) => facts.settings?.outdated.includes(name));
  const isSettled = !facts.isQueued && peers.length === 0 && outdated.every((one) => one.holding === one.wanted);
  const isDue = outdated.length > 0 && nowMs - (memory.renewedAtMs ?? Number.NEGATIVE_INFINITY) >= RETRY_MS;
  return isDue && isSettled ? { memory: { ...memory, renewedAtMs: nowMs }, request: 'renew' } : { memory };
}

/**
 * Returns the versions to roll back to, and what a healthy run must do. A retry keeps the baseline from before the
 * first attempt, and adds the tied units that have started since.
 */
function findBaseline({ state, run }: UnitMemory, input: UnitInput): Baseline<Stamps> {
  const { activity } = expectedFrom(input);
  const earlier: Baseline<Stamps> = baselineOf(state) ?? {
    activity: { ...activity, hasProcesses: activity.hasProcesses || run?.isEmpty === true },
    versions: byFile(input.files, ({ name, holding }) => ({ holding: run?.loaded[name]?.holding ?? holding })),
  };
  return withRunningUnits(earlier, input);
}

/**
 * Returns how the attempt loads the new version. It prefers a reload, but only a restart helps a program that a drain
 * command has taken out of service, or whose run has failed its health test.
 */
function chooseMethod(memory: UnitMemory, { drains }: UnitInput): Method {
  const { traits } = memory;
  if (traits.includes('savesAtStop')) return 'stopFirst';
  const isOutOfService = drains === true || failureOf(memory.state)?.program === 'down';
  return isOutOfService || traits.includes('ignoresReload') || isTrialDue(memory) ? 'restart' : 'reload';
}

/**
 * Runs the engine for an attempt in progress, and detects programs that overwrite their files when they stop.
 *
 * If the old run overwrote a file, the new run may have read the old version, so the attempt starts over with the
 * method `stopFirst`. Such an overwrite precedes the new run, so the first observation of that run reveals it. The step
 * remains `restarting` until the files are known to be intact. Any later change comes from another tool.
 */
function continueAttempt(memory: UnitMemory, input: UnitInput): UnitStep {
  const { state } = memory;
  const { facts, files } = input;
  const step = stepOf(state);
  const isFirstRestart = isActive(state) && state.attempt.method !== 'stopFirst';
  if (!isFirstRestart || step?.name !== 'restarting' || !isNewRun(step.from, input)) return runEngine(memory, input);
  const repaired = files.filter(({ name, holding, writes }) => {
    const written = step.written[name];
    return written?.holding === holding && writes !== undefined && writes !== (written.writes ?? writes);
  });
  const learned = withTrait(memory, repaired.length > 0 ? 'savesAtStop' : undefined);
  const mayNeedRepair = ({ isOnDisk, writes, isStuck }: UnitFile): boolean =>
    !isStuck && (isOnDisk === false || writes === undefined);
  const waitsForRepair = repaired.length === 0 && files.some(mayNeedRepair) && facts.runningForMs < WRITTEN_WITHIN_MS;
  if (!waitsForRepair && repaired.every((file) => hasLoaded(memory, file))) return runEngine(learned, input);
  if (facts.state !== 'running' || facts.isQueued) {
    // A start is never interrupted, but the engine must still notice if it fails.
    const next = runEngine(learned, input);
    return stepOf(next.memory.state)?.name === 'verifying' ? { memory: learned } : next;
  }
  if (waitsForRepair) return { memory };
  const again = withMethod(withStep(state, { name: 'holding', program: 'drained' }), 'stopFirst');
  return { memory: { ...learned, state: again } };
}

/** Advances the engine by one observation, and records its results in the unit's memory. */
function runEngine(before: UnitMemory, input: UnitInput): UnitStep {
  const transition = advance(before.state, input, goalOf(before, input));
  const { state, request, outcome, learned } = transition;
  const memory = countRepairRestart(
    recordOutcome({ ...withTrait(before, learned), state }, outcome),
    transition,
    input,
  );
  const rollbackTo = state.name === 'rollingBack' ? state.attempt.baseline.versions : undefined;
  const awaits = stepOf(state)?.name === 'writing' ? neededHoldings(input.files, rollbackTo) : undefined;
  return { memory, request, awaits };
}

/** Records a successful restart or reload: that the run has stayed up, what it loaded, and how long it took. */
function recordOutcome(memory: UnitMemory, outcome: Outcome<Stamps> | undefined): UnitMemory {
  const { run } = memory;
  if (outcome?.is !== 'healthy' || run === undefined) return memory;
  // The rollback of a failed reload keeps the run on its version, so it does not show that reloads work.
  const hasNewVersion = Object.entries(outcome.written).some(
    ([name, file]) => file.holding !== run.loaded[name]?.holding,
  );
  const reloaded = outcome.method === 'reload' && {
    loaded: { ...run.loaded, ...outcome.written },
    hasReloaded: run.hasReloaded === true || hasNewVersion,
  };
  const tested = outcome.method === 'reload' ? memory : passTrials(memory);
  return { ...tested, run: { ...run, hasStayedUp: true, ...reloaded }, restartMs: outcome.tookMs };
}

/** Counts a requested restart toward the hourly limit if it changes no version, and so only follows a repair. */
function countRepairRestart(memory: UnitMemory, { state, request }: Transition<Stamps>, input: UnitInput): UnitMemory {
  if (request === undefined || state.name !== 'restarting' || state.attempt.failure !== undefined) return memory;
  if (isTrialDue(memory)) return memory;
  const { versions } = state.attempt.baseline;
  if (input.files.some(({ name, holding }) => holding !== versions[name]?.holding)) return memory;
  return { ...memory, repairRestartsAtMs: [...(memory.repairRestartsAtMs ?? []), input.nowMs] };
}
