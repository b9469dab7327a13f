/**
 * The public exports for rotations: phases, assignments, evidence, blockers, batches and deadlines. A rotation replaces
 * one version of a secret with the next, in the phases accept, switch, observe and disable. This code only makes
 * decisions. The hub gathers the facts, and stores and applies the results. Start reading at `model/phases.ts`.
 */

export * from '../legacy/callers.ts';
export * from '../legacy/pacing.ts';
export * from '../legacy/rotation.ts';
export * from '../legacy/schedule.ts';
export * from '../legacy/secret-kinds.ts';
export { decideAccept } from './evidence/accept.ts';
export {
  type Caller,
  callerKey,
  callersBehind,
  latestCallers,
  reporterOf,
  UNVERIFIED_PROBE,
} from './evidence/callers.ts';
export {
  type Evidence,
  hasGapSince,
  mergeEvidence,
  moveOverStop,
  noteReport,
  noteSession,
  noteSources,
  noteUse,
  quietSinceMs,
  type SourceLimits,
  skipGap,
  startEvidence,
  type UseSource,
  wasQuiet,
} from './evidence/evidence.ts';
export { findScanGap, scanDueMs } from './evidence/host-scan.ts';
export { keepFairly } from './evidence/keep-fairly.ts';
export { containsSecret, ownerKinds, ownersOf } from './evidence/owners.ts';
export { isTrustedListener } from './evidence/probe-listener.ts';
export { judgeProbeStatus } from './evidence/probe-status.ts';
export {
  mergeRefusedCallers,
  noteRefusedUse,
  type RefusedCaller,
  type RefusedUse,
} from './evidence/refused-callers.ts';
export {
  isReverted,
  noteVersionUse,
  type SecretState,
  type UsedVersion,
  type VersionUse,
} from './evidence/reversion.ts';
export type { Departures, Turnover } from './evidence/turnover.ts';
export { waitsForUnprobedReaders } from './evidence/unprobed-readers.ts';
export {
  type Acceptance,
  type Unverified,
  waitsForOperator,
} from './evidence/unverified.ts';
export { copyGap } from './evidence/unverified-item.ts';
export { type LeakAct, type LeakFact, whatAttackerCanStillDo } from './master-key/leak.ts';
export {
  type HostProblemCode,
  type HubCheck,
  type Readiness,
  type ReadinessProblem,
  readiness,
} from './master-key/readiness.ts';
export {
  type DeadlineDecision,
  type DeadlineRequest,
  decideDeadline,
  type RetireDecision,
  type RetireRequest,
} from './master-key/retire.ts';
export { decideStart, type StartDecision, type StartRequest } from './master-key/start.ts';
export {
  retireNow,
  type StartedSweep,
  type Sweep,
  safeToRetire,
  startSweep,
  strandedByRetiring,
  sweepRegistry,
} from './master-key/sweep.ts';
export { type Blocker, type BlockerCode, isActionable, type Reason } from './model/blocker.ts';
export { coverExclude, type ExcludeNames } from './model/exclude.ts';
export {
  currentMasterVersion,
  liveMasterVersions,
  type MasterVersion,
  previousMasterVersion,
} from './model/master-versions.ts';
export type {
  Observations,
  ReplicaObservation,
} from './model/observations.ts';
export {
  type CoverageGap,
  type HostScan,
  isExcluded,
  type Participant,
  type Probe,
  replicaAccepts,
  retiringVersion,
  serviceId,
  stayingVersion,
  type TokenFileState,
} from './model/participant.ts';
export {
  type Auto,
  isRunning,
  type PauseReason,
  type Phase,
  type PhaseRow,
  phases,
  type Rotation,
  type RotationReason,
  type RotationTerms,
  type Side,
} from './model/phases.ts';
export {
  hasProven,
  hostsBehind,
  isAssignable,
  isEvicted,
  type RegisteredHost,
  type UnreadablePart,
} from './model/registry.ts';
export { judgePhase, needsFix, type Verdict } from './model/verdict.ts';
export { isHalfOver, isWindowOpen } from './model/window.ts';
export { type Batch, type BatchPolicy, planBatch } from './pacing/batch.ts';
export { describeBatch, findRestarting, GROWING_BATCH, grownBatch, planGrowth } from './pacing/batch-growth.ts';
export { skipsRestartQueue } from './pacing/restarts.ts';
export {
  AUTHORITY,
  type AuthorityHost,
  type AuthorityObservations,
  type AuthorityState,
  authorityStateOf,
  decideAuthorityStart,
  findAuthorityBlockers,
  hasLeftOutgoing,
  outgoingVersion,
  splitAuthorityHosts,
} from './requirements/authority.ts';
export { sortBlockers } from './requirements/find-blockers.ts';
export { estimateDuration, findRoles, predictBlockers } from './requirements/plan.ts';
export { decideAdoption, type OfferedVersion, type TokenHolder } from './restore/adopt-tokens.ts';
export {
  assertNoRestoreGap,
  type ChangeAfterRestore,
  findRestoreBlockers,
  type RestoreGap,
  waitsForRestoreGap,
} from './restore/after-restore.ts';
export {
  assertMayOverwrite,
  classifyAssignment,
  countLostVersions,
  isAheadOf,
  isMajority,
  type Revision,
} from './restore/hosts-ahead.ts';
export {
  advanceNeedsRecord,
  continuesAutomatically,
  decideAdvance,
  decideExclude,
  decideRollback,
  findRecordBlockers,
  startNeedsRecord,
} from './steps/advance.ts';
export {
  assertReal,
  decideRehearsalStep,
  isRehearsal,
  isRehearsalStuck,
  type RehearsalTerms,
  rehearsalDueMs,
} from './steps/rehearsal.ts';
export { findLacks, findReplicaBlockers, type Holdings, holdingOf } from './steps/replicas.ts';
export { rotationDueMs } from './steps/schedule.ts';
export { isSuperseded } from './steps/supersede.ts';
export {
  decideTokenDeadline,
  decideTokenStart,
  hasEveryoneSwitched,
  hintAfterLeak,
  isBeforeDisable,
  isDisableDue,
  oldTokenVerifies,
  shortenDeadline,
  type TokenStartRequest,
  withDeadline,
} from './steps/token-start.ts';
export { type Attention, findAttention } from './steps/unattended.ts';
export {
  acceptHubTime,
  assertTimeTrusted,
  type ClockReading,
  type ClockState,
  clockTransitions,
  type Deadline,
  type HubTime,
  isConfirmedByHosts,
  isInGap,
  isTimeJump,
  isWallClockCorrected,
  matchesWallClock,
  moveDeadline,
  readHubTime,
  type StoredTime,
  startHubTime,
  supersedesTime,
  type TimeChange,
} from './time/hub-time.ts';
export { canaryMs, shortestDeadlineMs } from './time/shortest-deadline.ts';
export {
  type AssignedHost,
  type AssignmentSets,
  assignmentSets,
  commandVersions,
  contains,
} from './versions/assignment-sets.ts';
export {
  assertDestroyable,
  assertEnabled,
  decideEnable,
  destroyAtMs,
  dueChange,
  type EnableRequest,
  endOfVersion,
  hasRoomForEnabled,
  isEnabled,
  isLeaked,
  type TokenVersion,
  withDisabledVersions,
} from './versions/disabled-versions.ts';
export { mayHaveReverted, possiblyAccepted } from './versions/possibly-accepted.ts';
export {
  assertMayReturnTo,
  decideRestoredDeadline,
  type RecordedPhase,
  recordedPhase,
  withoutRevoked,
} from './versions/revoked-versions.ts';
