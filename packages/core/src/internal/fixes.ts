export * from '../wording/fix.ts';
export { fillProgram } from '../wording/paused-program.ts';
export { fillUnit, hostOf } from '../wording/problems.ts';
