/** What the hub records for the report of a rotation. */
export { type Group, groupOf, type PhaseEvidence } from '../report/phase-evidence.ts';
export * from '../report/summarize-phase.ts';
export { coverageOf, isHealthCheck, needsUsage } from '../rotation/evidence/checked-services.ts';
export * from '../rotation/evidence/date-refusal.ts';
export { listIssuerTests } from '../secret-kinds/issued-login/last-test.ts';
