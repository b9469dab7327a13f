export { REVOKED_JWTS } from '../wording/jwt.ts';
export * from '../wording/plan.ts';
export * from '../wording/policy.ts';
