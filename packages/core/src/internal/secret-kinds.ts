export { isEndingPhase } from '../rotation/model/phases.ts';
export { keepExclusionsInRollback } from '../secret-kinds/encryption-key/reencrypt-in-turns.ts';
export type * from '../secret-kinds/kind.ts';
export * from '../secret-kinds/kinds.ts';
export * from './kind-profiles.ts';
