/** What keeps a rotation in its phase. */
export { findBlockersOf, findMasterBlockers } from '../rotation/requirements/find-blockers.ts';
export { withoutReturningCallers } from '../rotation/requirements/returning-callers.ts';
export { restartsBeforeScan } from '../rotation/requirements/token-requirements.ts';
