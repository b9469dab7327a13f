/** What the agent must know about the token files of `rollcall run`, and about the variables of its processes. */
export * from '../credentials/disabled-versions.ts';
export * from '../credentials/environment.ts';
export * from '../credentials/listed-keys.ts';
export * from '../credentials/marks.ts';
export { EARLIER_SUFFIX, RUN_FILE_SUFFIX, type RunFile, type Token, type Tokens } from '../plan.ts';
