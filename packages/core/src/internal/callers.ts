export { PATIENT_WINDOWS } from '../rotation/callers/caller-facts.ts';
export * from '../rotation/callers/history.ts';
export type { CallerTerms } from '../rotation/callers/old-callers.ts';
export * from '../rotation/callers/pod-directory.ts';
export { PodNames } from '../rotation/callers/pod-names.ts';
export { OVER_A_MONTH_MS, type Timing } from '../rotation/callers/rhythm.ts';
export * from '../rotation/callers/settle.ts';
export * from '../rotation/evidence/caller-list.ts';
export { refusedCallerRule } from '../rotation/evidence/refused-callers.ts';
