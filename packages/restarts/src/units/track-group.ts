/** Keeps the tied units of a baseline current while a restart waits or has failed, which can last for hours. */
import { expectedFrom, findMissingActivity } from '../engine/health.ts';
import { type Baseline, baselineOf, isActive, requestedOf } from '../engine/state.ts';
import type { Stamps, UnitMemory, UnitState } from './unit-memory.ts';
import type { UnitInput } from './unit-observation.ts';

/** Returns the memory with the tied units that have started before the first request, and without those that an operator has given up after a failure. */
export function trackGroup(memory: UnitMemory, input: UnitInput): UnitMemory {
  const { state } = memory;
  const baseline = baselineOf(state);
  if (baseline === undefined) return memory.tiedStates === undefined ? memory : { ...memory, tiedStates: undefined };
  const states = Object.entries(input.tied ?? {}).map(([unit, { facts }]) => [unit, facts.state] as const);
  const next = states.length === 0 ? memory : { ...memory, tiedStates: Object.fromEntries(states) };
  if (isActive(state) && requestedOf(state) === undefined) {
    const attempt = { ...state.attempt, baseline: withRunningUnits(baseline, input) };
    return { ...next, state: { ...state, attempt } as UnitState };
  }
  if (state.name !== 'failed' || baseline.tied === undefined) return next;
  const kept = Object.entries(baseline.tied).filter(([unit]) => !isGivenUp(unit, memory, input));
  return { ...next, state: { ...state, baseline: { ...baseline, tied: Object.fromEntries(kept) } } };
}

/** Returns the baseline with each tied unit that is running now. */
export function withRunningUnits(baseline: Baseline<Stamps>, input: UnitInput): Baseline<Stamps> {
  const { tied } = expectedFrom(input);
  return tied === undefined ? baseline : { ...baseline, tied: { ...tied, ...baseline.tied } };
}

/** Returns whether each tied unit of the baseline runs as it did before. */
export function areTiedUnitsUp(baseline: Baseline<Stamps>, { tied }: UnitInput): boolean {
  return Object.entries(baseline.tied ?? {}).every(([unit, expected]) => {
    const program = tied?.[unit];
    return program?.facts.state === 'running' && findMissingActivity(expected, program.activity) === undefined;
  });
}

/**
 * Returns whether an operator has stopped, reset, masked or deleted a tied unit since the last observation. The journal
 * cannot tell: systemd records no stop of a failed unit, and itself stops a unit with `BindsTo` when the main unit exits.
 */
function isGivenUp(unit: string, { tiedStates, run }: UnitMemory, { tied, facts: main }: UnitInput): boolean {
  const facts = tied?.[unit]?.facts;
  if (facts === undefined) return true;
  const last = tiedStates?.[unit] ?? 'inactive';
  if (facts.state !== 'inactive' || facts.isQueued || last === 'inactive') return false;
  const isMainSteady = run?.hasStayedUp === true && main.state === 'running' && !main.isQueued;
  return last === 'failed' || isMainSteady;
}
