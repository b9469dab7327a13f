export * from '../compromise/compromise.ts';
export * from '../compromise/describe.ts';
export { explainLostCertificates, REPLACE_ROOT } from '../compromise/describe-revocations.ts';
export * from '../compromise/next-step.ts';
export * from '../compromise/plan.ts';
