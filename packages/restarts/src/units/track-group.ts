/** Keeps the tied units of a baseline current while a restart waits or has failed, which can last for hours. */
import { expectedFrom, findMissingActivity, testTiedUnit } from '../engine/health.ts';
import { type Activity, NO_ACTIVITY, type ProgramObservation, type Status } from '../engine/observation.ts';
import { type Baseline, baselineOf, isActive, requestedOf } from '../engine/state.ts';
import { unitTimings } from '../engine/timings.ts';
import type { Stamps, UnitMemory, UnitState } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/**
 * Returns the memory with the state of each tied unit. The group gains the units that start before a request, and after a
 * failure loses those that an operator gives up. Once the last member that was down is up or gone, a retry is due.
 * `last` is the memory from the previous observation, and `memory` already contains the current run.
 */
export function trackGroup(last: UnitMemory, memory: UnitMemory, input: UnitInput): UnitMemory {
  const { state } = memory;
  const baseline = baselineOf(state);
  if (baseline === undefined) return memory.tiedStates === undefined ? memory : { ...memory, tiedStates: undefined };
  const states = Object.entries(input.tied ?? {}).map(
    ([unit, program]) => [unit, stateOf(program, baseline.tied?.[unit], input)] as const,
  );
  const next = states.length === 0 ? memory : { ...memory, tiedStates: Object.fromEntries(states) };
  if (isActive(state) && requestedOf(state) === undefined) {
    const attempt = { ...state.attempt, baseline: withRunningUnits(baseline, input) };
    return { ...next, state: { ...state, attempt } as UnitState };
  }
  if (state.name !== 'failed' || baseline.tied === undefined) return next;
  const kept = Object.entries(baseline.tied).filter(([unit, expected]) => !isGivenUp(unit, expected, last, input));
  const failed = { ...state, baseline: { ...baseline, tied: Object.fromEntries(kept) } };
  const isRepaired = listTiedUnitsDown(memory).length > 0 && listTiedUnitsDown({ ...next, state: failed }).length === 0;
  // The main unit may need no restart at all, which shows once it has stayed up.
  const retryAtMs = input.nowMs + (memory.run?.hasStayedUp === false ? input.startTimeoutMs : 0);
  return { ...next, state: isRepaired ? { ...failed, failure: { ...state.failure, retryAtMs } } : failed };
}

/** Returns the baseline with each tied unit that is running now. */
export function withRunningUnits(baseline: Baseline<Stamps>, input: UnitInput): Baseline<Stamps> {
  const { tied } = expectedFrom(input);
  return tied === undefined ? baseline : { ...baseline, tied: { ...tied, ...baseline.tied } };
}

/** Returns the members of the group that did not run as before at the last observation. */
export function listTiedUnitsDown({ state, tiedStates }: UnitMemory): string[] {
  return Object.keys(baselineOf(state)?.tied ?? {}).filter((unit) => tiedStates?.[unit] !== 'running');
}

/** Returns whether a member of the group used to listen, and has now run for longer than a start may take without listening anywhere. */
export function hasHangingTiedUnit({ state }: UnitMemory, { tied, startTimeoutMs }: UnitInput): boolean {
  return Object.entries(baselineOf(state)?.tied ?? {}).some(([unit, expected]) => {
    const { facts, activity } = tied?.[unit] ?? {};
    const isOverdue = facts?.state === 'running' && facts.runningForMs >= unitTimings(startTimeoutMs).readyWithinMs;
    return isOverdue && expected.addresses.length > 0 && activity?.addresses.length === 0;
  });
}

/** Returns the memory for a request to start the group. The driver resets failed units first, which must not count as an operator's reset. */
export function recordReset(memory: UnitMemory): UnitMemory {
  const states = Object.entries(memory.tiedStates ?? {}).map(
    ([unit, state]) => [unit, state === 'failed' ? 'inactive' : state] as const,
  );
  return { ...memory, tiedStates: Object.fromEntries(states) };
}

/** A unit counts as starting until it listens and has stayed up, so that one that keeps crashing never looks repaired. */
function stateOf(
  { facts, activity }: ProgramObservation,
  expected: Activity | undefined,
  { startTimeoutMs }: UnitInput,
): Status['state'] {
  // The queued job may be a stop by systemd, which must not look like an operator's reset once it has run.
  if (facts.state === 'failed' && facts.isQueued) return 'stopping';
  if (facts.state !== 'running') return facts.state;
  const hasStayedUp = facts.runningForMs >= unitTimings(startTimeoutMs).stayUpMs;
  return hasStayedUp && findMissingActivity(expected ?? NO_ACTIVITY, activity) === undefined ? 'running' : 'starting';
}

/**
 * Returns whether an operator has stopped, reset, masked or deleted a tied unit since the last observation, or whether it is a
 * task that has finished. The journal alone cannot tell: systemd records no stop of a failed unit, and itself stops a unit with
 * `BindsTo` when the main unit exits. The memory is that of the previous observation.
 */
function isGivenUp(unit: string, expected: Activity, { tiedStates, run }: UnitMemory, input: UnitInput): boolean {
  const { tied, facts: main, startTimeoutMs } = input;
  const program = tied?.[unit];
  if (program === undefined) return true;
  const last = tiedStates?.[unit] ?? 'inactive';
  if (program.facts.state !== 'inactive' || program.facts.isQueued || last === 'inactive') return false;
  const isMainUp = main.state === 'starting' || main.state === 'running';
  const hasMainExited = run !== undefined && !(isMainUp && main.invocation === run.invocation);
  // `failed` includes the pause before an automatic restart, which systemd cancels when the main unit exits.
  if (last === 'failed') return !hasMainExited;
  const isMainSteady = run?.hasStayedUp === true && !hasMainExited && !main.isQueued;
  // A daemon that exits with status 0 is inactive too.
  return isMainSteady && testTiedUnit(undefined, expected, program, unitTimings(startTimeoutMs)).is === 'stopped';
}
