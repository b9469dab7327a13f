export * from '../wording/fix.ts';
export { fillUnit, hostOf } from '../wording/problems.ts';
