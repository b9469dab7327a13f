/** Follows the trial restarts of a unit. The hub orders one before a cutover, to learn whether the unit can still start. */
import type { UnitMemory } from './unit-memory.ts';

/** Several secrets of one unit can be in a cutover at once. */
const REMEMBERED_TRIALS = 16;

/** Returns the memory with the trials that the hub orders now, and the latest ones that have passed. */
export function trackTrials(memory: UnitMemory, ordered: readonly string[] = []): UnitMemory {
  if (memory.trials === undefined && ordered.length === 0) return memory;
  const passed = listPassedTrials(memory);
  const ids = [...passed.slice(-REMEMBERED_TRIALS), ...ordered];
  return { ...memory, trials: Object.fromEntries(ids.map((id) => [id, passed.includes(id) ? 'passed' : 'due'])) };
}

/** Returns the memory after a restart that has passed the health test. */
export function passTrials(memory: UnitMemory): UnitMemory {
  const ids = Object.keys(memory.trials ?? {});
  return ids.length === 0 ? memory : { ...memory, trials: Object.fromEntries(ids.map((id) => [id, 'passed'])) };
}

/** Returns whether the running unit must restart, even if it has loaded all of its files. */
export function isTrialDue({ trials = {}, run }: UnitMemory): boolean {
  return run !== undefined && Object.values(trials).includes('due');
}

/** Returns the ids of the trials in which the unit has shown that it can start. */
export function listPassedTrials({ trials = {} }: UnitMemory): string[] {
  return Object.keys(trials).filter((id) => trials[id] === 'passed');
}
