/** Unverified items, and forecasts about them. */
export { describeEdit } from '../rotation/evidence/edit-items.ts';
export { findCopy } from '../rotation/evidence/host-scan.ts';
export type { PoolRule } from '../rotation/evidence/orphan-items.ts';
export { awaitsReaders, readersDueMs } from '../rotation/evidence/reader-items.ts';
export {
  findUnverifiedOf,
  isOnlySelfReported,
  isVanishingAccepted,
  predictStop,
  predictUnverifiedOf,
  type TokenEvidence,
} from '../rotation/evidence/unverified.ts';
export type { UnconnectedReader } from '../rotation/model/participant.ts';
export {
  BUNDLE_REFRESH_MS,
  evaluateAuthorityItems,
  findRecentJwtKey,
  findUnprobedServers,
  PUBLISH_AHEAD_MS,
} from '../rotation/requirements/authority-items.ts';
