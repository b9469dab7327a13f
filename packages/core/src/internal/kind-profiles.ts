/** The kinds of secrets without their rules. */
export { versionRulesOf } from '../rotation/model/version-rules.ts';
export type * from '../secret-kinds/profile.ts';
export * from '../secret-kinds/profiles.ts';
