export { isEndingPhase } from '../rotation/model/phases.ts';
export { versionRulesOf } from '../rotation/model/version-rules.ts';
export type * from '../secret-kinds/kind.ts';
export * from '../secret-kinds/kinds.ts';
