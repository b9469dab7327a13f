/** The age and the summary of a secret. This runs in browsers too. */
export * from '../policy/age.ts';
export * from '../summary/kept-plans.ts';
export * from '../summary/summary.ts';
export * from '../wording/declaration.ts';
export * from '../wording/summary.ts';
