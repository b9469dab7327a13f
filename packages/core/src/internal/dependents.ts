/** What depends on a secret. This runs in browsers too. */
export * from '../dependents/dependent.ts';
export * from '../dependents/orphans.ts';
export { describeDependent, nameDependent } from '../wording/dependents.ts';
export { type NamedPath, withPathOf } from '../wording/managed-file.ts';
