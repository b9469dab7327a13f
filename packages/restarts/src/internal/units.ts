/** When a connected unit or a Compose service restarts, and what the agent remembers about it. */
export * from '../units/follow-unit.ts';
export * from '../units/stored-memory.ts';
export * from '../units/tied-units.ts';
export { listTiedUnitsDown } from '../units/track-group.ts';
export { isTrialDue, listPassedTrials } from '../units/track-trials.ts';
export * from '../units/unit-facts.ts';
export * from '../units/unit-memory.ts';
export * from '../units/unit-observation.ts';
