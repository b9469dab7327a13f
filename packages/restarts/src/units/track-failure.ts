/** Follows a unit between its restarts: notices a crash, and what an operator or a rollback of the rotation does about a failure. */
import { findMissingActivity } from '../engine/health.ts';
import { hasProcess } from '../engine/observation.ts';
import { type Baseline, type Failure, IDLE } from '../engine/state.ts';
import { hasLoaded, type Stamps, type UnitMemory } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/** Returns the memory of a unit in the state `idle` or `failed` after this observation. `last` is the memory before it. */
export function trackFailure(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  return memory.run === undefined ? trackExit(last, memory, input) : trackRepair(last, memory, input);
}

function trackExit(last: UnitMemory, memory: UnitMemory, { facts, ending }: UnitInput): UnitMemory {
  if (facts.isQueued) return memory;
  const { state } = memory;
  const hasFailed = facts.state === 'failed' && (ending ? !ending.wasStopped : (last.isCrashed ?? true));
  const isLeftDown = state.name === 'failed' && state.failure.program === 'down' && ending?.wasStopped !== true;
  // Only an operator takes a unit from failed to inactive.
  const staysFailed = hasFailed || (isLeftDown && !last.isCrashed);
  return { ...memory, state: staysFailed ? state : IDLE, isCrashed: hasFailed };
}

function trackRepair(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  const { files, facts, activity, nowMs } = input;
  const { state, run } = memory;
  if (state.name !== 'failed' || run?.hasStayedUp !== true) return memory;
  if (state.baseline.activity.hasProcesses && activity?.hasProcesses === false) return memory;
  const baseline = withoutStoppedUnits(state.baseline, input);
  const hasJustStayedUp = last.run?.invocation !== run.invocation || !last.run.hasStayedUp;
  const isNewRun = hasJustStayedUp && run.invocation !== state.failure.run;
  const isCurrent = files.every((file) => file.holding === file.wanted && !file.isLost && hasLoaded(memory, file));
  const listens = findMissingActivity({ ...baseline.activity, hasProcesses: false }, activity) === undefined;
  if (isCurrent && (listens || isNewRun) && areTiedUnitsUp(baseline, input)) return { ...memory, state: IDLE };
  const isReloadRepaired = state.failure.program === 'misconfigured' && !facts.hasReloadFailed;
  if (!isNewRun && !isReloadRepaired) return { ...memory, state: { ...state, baseline } };
  // Someone has started or reloaded it, perhaps with a fix or on another port. So its configuration loads again.
  const of = state.failure.of === 'reload' ? 'restart' : state.failure.of;
  const failure: Failure = { ...state.failure, of, program: 'running', retryAtMs: nowMs };
  return {
    ...memory,
    state: { ...state, baseline: { ...baseline, activity: activity ?? baseline.activity }, failure },
  };
}

/** A retry must not start a tied unit that an operator has stopped since. */
function withoutStoppedUnits(baseline: Baseline<Stamps>, { tied }: UnitInput): Baseline<Stamps> {
  if (baseline.tied === undefined) return baseline;
  const isStopped = (unit: string): boolean => {
    const { facts, ending } = tied?.[unit] ?? {};
    return facts !== undefined && !hasProcess(facts) && !facts.isQueued && ending?.wasStopped === true;
  };
  return { ...baseline, tied: Object.fromEntries(Object.entries(baseline.tied).filter(([unit]) => !isStopped(unit))) };
}

function areTiedUnitsUp(baseline: Baseline<Stamps>, { tied }: UnitInput): boolean {
  return Object.entries(baseline.tied ?? {}).every(([unit, expected]) => {
    const program = tied?.[unit];
    return program?.facts.state === 'running' && findMissingActivity(expected, program.activity) === undefined;
  });
}
