export { formatInterruption } from '../wording/cutover.ts';
export { REVOKED_JWTS } from '../wording/jwt.ts';
export * from '../wording/plan.ts';
export { describeTiedUnits } from '../wording/plan-restarts.ts';
export * from '../wording/policy.ts';
export { describeUnconnectedCallers } from '../wording/unconnected-callers.ts';
