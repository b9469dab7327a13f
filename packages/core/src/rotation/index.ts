/** Rotation: phases, assignments, evidence, blockers, batches and deadlines. */

export * from '../legacy/rotation.ts';
export { decideAccept } from './accept.ts';
export { decideAdoption, type OfferedVersion, type TokenHolder } from './adopt-tokens.ts';
export { decideAdvance, decideExclude, decideRollback } from './advance.ts';
export {
  assertNoRestoreGap,
  type ChangeAfterRestore,
  findRestoreBlockers,
  type RestoreGap,
  waitsForRestoreGap,
} from './after-restore.ts';
export {
  type AssignedHost,
  type AssignmentSets,
  assignmentSets,
  commandVersions,
  contains,
} from './assignment-sets.ts';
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
} from './authority.ts';
export { type Batch, type BatchPolicy, planBatch } from './batch.ts';
export { describeBatch, findRestarting, GROWING_BATCH, grownBatch, planGrowth } from './batch-growth.ts';
export { type Blocker, type BlockerCode, isActionable, type Reason } from './blocker.ts';
export {
  type Caller,
  callerKey,
  callersBehind,
  callersNotSwitched,
  latestCallers,
  reporterOf,
  UNVERIFIED_PROBE,
} from './callers.ts';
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
} from './disabled-versions.ts';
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
} from './evidence.ts';
export { coverExclude, type ExcludeNames } from './exclude.ts';
export { findBlockers, sortBlockers } from './find-blockers.ts';
export { findScanGap, scanDueMs } from './host-scan.ts';
export {
  assertMayOverwrite,
  classifyAssignment,
  countLostVersions,
  isAheadOf,
  isMajority,
  type Revision,
} from './hosts-ahead.ts';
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
} from './hub-time.ts';
export { keepFairly } from './keep-fairly.ts';
export { type LeakAct, type LeakFact, whatAttackerCanStillDo } from './leak.ts';
export {
  currentMasterVersion,
  isWindowOpen,
  liveMasterVersions,
  type MasterVersion,
  previousMasterVersion,
} from './master-versions.ts';
export type {
  EvidencePolicy,
  Observations,
  ReplicaObservation,
} from './observations.ts';
export { containsSecret, ownerKinds, ownersOf } from './owners.ts';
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
} from './participant.ts';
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
} from './phases.ts';
export { estimateDuration, findRoles, predictBlockers } from './plan.ts';
export { mayHaveReverted, possiblyAccepted } from './possibly-accepted.ts';
export { mayPostponeReissue } from './postpone-reissue.ts';
export { isTrustedListener } from './probe-listener.ts';
export { judgeProbeStatus } from './probe-status.ts';
export { type HostProblemCode, type HubCheck, type Readiness, type ReadinessProblem, readiness } from './readiness.ts';
export { advanceNeedsRecord, findRecordBlockers, startNeedsRecord } from './recorded-steps.ts';
export { mergeRefusedCallers, noteRefusedUse, type RefusedCaller, type RefusedUse } from './refused-callers.ts';
export {
  hasProven,
  hostsBehind,
  isAssignable,
  isEvicted,
  type RegisteredHost,
  type UnreadablePart,
} from './registry.ts';
export {
  assertReal,
  decideRehearsalStep,
  isRehearsal,
  isRehearsalStuck,
  type RehearsalTerms,
  rehearsalDueMs,
} from './rehearsal.ts';
export { findLacks, findReplicaBlockers, type Holdings, holdingOf } from './replicas.ts';
export { skipsRestartQueue, takesOverTurn } from './restarts.ts';
export {
  type DeadlineDecision,
  type DeadlineRequest,
  decideDeadline,
  type RetireDecision,
  type RetireRequest,
} from './retire.ts';
export { isReverted, noteVersionUse, type SecretState, type UsedVersion, type VersionUse } from './reversion.ts';
export {
  assertMayReturnTo,
  decideRestoredDeadline,
  type RecordedPhase,
  recordedPhase,
  withoutRevoked,
} from './revoked-versions.ts';
export { roundPauseMs } from './round-pause.ts';
export { secretKind } from './secret-kind.ts';
export { canaryMs, isHalfOver, shortestDeadlineMs } from './shortest-deadline.ts';
export { decideStart, type StartDecision, type StartRequest } from './start.ts';
export {
  assertMayEndHandover,
  assertMayHandOver,
  decideHandover,
  findHandoverBlockers,
  isSuperseded,
} from './supersede.ts';
export {
  retireNow,
  type StartedSweep,
  type Sweep,
  safeToRetire,
  startSweep,
  strandedByRetiring,
  sweepRegistry,
} from './sweep.ts';
export {
  continuesAutomatically,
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
} from './token-start.ts';
export { type Departures, judgeTurnover, type Turnover } from './turnover.ts';
export { type Attention, decideScheduledStart, findAttention, rotationDueMs } from './unattended.ts';
export { waitsForUnprobedReaders } from './unprobed-readers.ts';
export {
  type Acceptance,
  copyGap,
  findUnverified,
  predictUnverified,
  type TokenEvidence,
  type Unverified,
  waitsForOperator,
} from './unverified.ts';
export { judgePhase, needsFix, type Verdict } from './verdict.ts';
