/** The operations that the simulator needs besides those in `parts.ts`. */
export { applySetup } from '../operations/apply/apply-setup.ts';
export { planSetup } from '../operations/apply/plan-setup.ts';
export { exportSetup } from '../operations/apply/read-setup.ts';
export { containHost } from '../operations/contain/contain-host.ts';
export { setIssuer } from '../operations/issued-login/set-issuer.ts';
export { declareSecret } from '../operations/manage-secrets/declare-secret.ts';
export { deleteSecret } from '../operations/manage-secrets/delete-secret.ts';
export { adoptFromHosts } from '../operations/restore/adopt-tokens.ts';
export { lookForWork } from '../operations/rotate/store-step.ts';
export { showCalendar } from '../operations/schedule/calendar.ts';
export { changePolicy } from '../operations/schedule/policies.ts';
export { removeSchedule, scheduleRotations } from '../operations/schedule/schedules.ts';
export { listUnhealthyDependents } from '../secrets/dependents/list-dependents.ts';
export { findRunning } from '../secrets/rotation/rotations.ts';
