export * from '../remedies/fix.ts';
export { hostOf } from '../wording/problem.ts';
