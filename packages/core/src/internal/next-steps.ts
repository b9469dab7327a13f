export { errorSteps } from '../wording/error-steps.ts';
export * from '../wording/next-steps.ts';
export { unverifiedAdvice } from '../wording/unverified.ts';
