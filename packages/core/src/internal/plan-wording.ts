export * from '../wording/plan.ts';
export * from '../wording/policy.ts';
