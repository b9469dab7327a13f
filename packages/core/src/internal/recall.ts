/** The return of callers from the version of a superseded rotation. */
export { assertMayEndRecall, assertMayRecall, decideRecall, findRecallBlockers } from '../rotation/steps/supersede.ts';
