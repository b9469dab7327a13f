/** The operations that the simulator needs besides those in `parts.ts`. */
export { setIssuer } from '../operations/manage-secrets/set-issuer.ts';
export { adoptFromHosts } from '../operations/restore/adopt-tokens.ts';
export { lookForWork } from '../operations/rotate/store-step.ts';
export { showCalendar } from '../operations/schedule/calendar.ts';
export { changePolicy } from '../operations/schedule/policies.ts';
export { scheduleRotations } from '../operations/schedule/schedules.ts';
export { listUnhealthyDependents } from '../secrets/dependents/list-dependents.ts';
export { findRunning } from '../secrets/rotation/rotations.ts';
