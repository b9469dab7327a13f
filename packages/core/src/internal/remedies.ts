export type { Remedy } from '../remedies/remedy.ts';
export { adviceOf } from '../wording/choose-advice.ts';
export { blockerAdvice } from '../wording/explanations.ts';
export * from '../wording/next-steps.ts';
export { isServiceName } from '../wording/problem.ts';
export { describeCause, describeProblem, fillFacts } from '../wording/problems.ts';
export { subjectOfCause } from '../wording/subjects.ts';
export { unverifiedAdvice } from '../wording/unverified.ts';
export { listWaits } from '../wording/verdict.ts';
