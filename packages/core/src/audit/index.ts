export {
  type AuditCheckpoint,
  type AuditTrust,
  parseSignedAuditCheckpoint,
  type SignedAuditCheckpoint,
  signAuditCheckpoint,
  verifyAuditCheckpoint,
} from './checkpoint.ts';
export { encodeExportHeader, type HostCheckpoint, verifyAuditExport } from './export.ts';
export { encodeTreeHead, parseTreeHead, signAuditReset, verifyAuditReset } from './reset.ts';
export {
  GrowingTree,
  joinSubtrees,
  planConsistencyProof,
  type Subtree,
  subtreesOf,
  type TreeHead,
  verifyConsistency,
} from './tree.ts';
export {
  type AuditAlarm,
  applyAuditReset,
  applyAuditVerdict,
  auditAlarms,
  judgeAuditAnswer,
  readAuditAnswer,
  type Witness,
} from './witness.ts';
