/** The state machine of a restart, its health test, and the interface of its drivers. */
export * from '../engine/advance.ts';
export * from '../engine/driver.ts';
export * from '../engine/goal.ts';
export * from '../engine/health.ts';
export * from '../engine/observation.ts';
export * from '../engine/state.ts';
export { holdsRequests, URGENT_DRAIN_MS } from '../engine/steps.ts';
export * from '../engine/timings.ts';
