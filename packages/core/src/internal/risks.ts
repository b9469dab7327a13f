/** Risks that are accepted in advance. */
export { decideRisks, risksOf, withoutCalls } from '../rotation/evidence/accept.ts';
export { withoutAccepted } from '../rotation/evidence/accepted-blockers.ts';
export { nameLastCall } from '../rotation/evidence/last-call.ts';
export { evaluateLostPods, withoutStalledWindows } from '../rotation/evidence/lost-pods.ts';
export { findRiskIn, findRiskProblem, lastingScope, MAX_RISKS, riskCodes } from '../rotation/evidence/risks.ts';
export { isOpenDrop } from '../rotation/model/verdict.ts';
