/** The rollback of a finished rotation. */
export { isReenabling } from '../rotation/model/reenabling.ts';
export { findReenablingBlockers, mayCallersReturn } from '../rotation/reopen/find-blockers.ts';
export { hasLostRollback } from '../rotation/reopen/lost-rollback.ts';
export { decideReopen, type Exposure, type ReopenFacts, reopen, whyNotReopen } from '../rotation/reopen/reopen.ts';
