/** Follows a unit between its restarts: notices a crash, and what an operator or a rollback of the rotation does about a failure. */
import { findMissingActivity } from '../engine/health.ts';
import { type Failure, IDLE } from '../engine/state.ts';
import { listTiedUnitsDown } from './track-group.ts';
import { byFile, hasLoaded, type UnitMemory } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/** Returns the memory of a unit in the state `idle` or `failed` after this observation. `last` is the memory before it. */
export function trackFailure(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  if (memory.run === undefined) return trackExit(last, memory, input);
  const next = trackRepair(last, memory, input);
  const isGroupUp = listTiedUnitsDown(next).length === 0;
  const isChecked = input.check?.is !== 'running';
  return isGroupUp && isChecked && hasRecovered(next, input) ? { ...next, state: IDLE } : next;
}

/** Returns whether a unit in the state `failed` works again with the wanted versions. Its check may still be running, and its tied units down. */
export function hasRecovered(memory: UnitMemory, { files, activity }: UnitInput): boolean {
  const { state, run } = memory;
  if (state.name !== 'failed' || run?.hasStayedUp !== true) return false;
  const { baseline, failure } = state;
  // Its ports do not show that a program fails its check, or that a drain command has left it out of service.
  const needsNewRun = failure.of === 'drain' || (failure.of === 'check' && failure.program === 'down');
  if (needsNewRun && run.invocation === failure.run) return false;
  const isCurrent = files.every((file) => file.holding === file.wanted && !file.isLost && hasLoaded(memory, file));
  const expected = { ...baseline.activity, hasProcesses: baseline.activity.hasProcesses && activity !== undefined };
  return isCurrent && findMissingActivity(expected, activity) === undefined;
}

function trackExit(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  const { facts, ending } = input;
  if (facts.isQueued) return memory;
  const { state } = memory;
  const failure = state.name === 'failed' ? state.failure : undefined;
  const hasFailed = facts.state === 'failed' && (ending ? !ending.wasStopped : (last.isCrashed ?? true));
  // After a refused start, the last stop was part of the restart.
  const isStoppedByOperator = ending?.wasStopped === true && failure?.of !== 'start';
  const isLeftDown = failure?.program === 'down' && !isStoppedByOperator;
  // Only an operator takes a unit from failed to inactive.
  const staysFailed = hasFailed || (isLeftDown && !last.isCrashed);
  const versionsAtExit =
    last.isCrashed && !hasFailed ? undefined : (memory.versionsAtExit ?? findVersionsAtExit(last, input));
  return { ...memory, state: staysFailed ? state : IDLE, isCrashed: hasFailed, versionsAtExit };
}

/** Returns the newest versions if a daemon has just exited by itself. A task or an idle program on demand has only finished. */
function findVersionsAtExit(last: UnitMemory, { facts, files, ending }: UnitInput): UnitMemory['versionsAtExit'] {
  const hasFinished = facts.state !== 'failed' && facts.mayFinish === true;
  if (last.run === undefined || ending?.wasStopped !== false || hasFinished || facts.isOnDemand) return undefined;
  return byFile(files, ({ accepted }) => Math.max(0, ...accepted));
}

/** If someone has started or reloaded a failed unit, perhaps with a fix or on another port, its retry is due at once. */
function trackRepair(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  const { facts, activity, check, nowMs } = input;
  const { state, run } = memory;
  if (state.name !== 'failed' || run?.hasStayedUp !== true) return memory;
  const { baseline } = state;
  if (check?.is === 'failed') {
    const failure: Failure = { ...state.failure, of: 'check', program: 'down', run: run.invocation };
    return { ...memory, state: { ...state, failure } };
  }
  if (baseline.activity.hasProcesses && activity?.hasProcesses === false) return memory;
  // A run that listens nowhere hangs. It has not moved to another port.
  if (baseline.activity.addresses.length > 0 && activity?.addresses.length === 0) return memory;
  const hasJustStayedUp = last.run?.invocation !== run.invocation || !last.run.hasStayedUp;
  const isNewRun = hasJustStayedUp && run.invocation !== state.failure.run;
  const isReloadRepaired = state.failure.program === 'misconfigured' && !facts.hasReloadFailed;
  if (!isNewRun && !isReloadRepaired) return memory;
  const of = state.failure.of === 'reload' || state.failure.of === 'start' ? 'restart' : state.failure.of;
  const failure: Failure = { ...state.failure, of, program: 'running', retryAtMs: nowMs };
  return {
    ...memory,
    state: { ...state, baseline: { ...baseline, activity: activity ?? baseline.activity }, failure },
  };
}
