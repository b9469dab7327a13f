/** Encryption to host keys and signatures of the hub: HPKE, host keys, hub keys, deliveries, statements, challenges. */

export * from '../legacy/seal.ts';
export { decideActivation } from './activate-hub-key.ts';
export {
  type AcceptedVersion,
  type Assignment,
  type AssignmentValue,
  type MasterValue,
  NOTHING,
  narrowAssignment,
  parseAssignment,
  type RefusedVersion,
} from './assignment.ts';
export {
  CHALLENGE_NONCE_BYTES,
  type Challenge,
  type ChallengePurpose,
  type ChallengeSubject,
  keyProofSubject,
  type SealChallengeInput,
  sealChallenge,
  verifyAnswer,
} from './challenge.ts';
export type { Envelope } from './envelope.ts';
export {
  fingerprint,
  generateHostKey,
  HostKeyPair,
  type HostKeySuite,
  HostPublicKey,
  isDowngrade,
  isHostKeySuite,
  parseHostPublicKey,
  suiteOf,
} from './host-key.ts';
export type { OpenBaseInput, SealBaseInput } from './hpke.ts';
export {
  certifyHubKey,
  createHubKey,
  createHubRoot,
  HubKey,
  type HubKeyRecord,
  HubRoot,
  type VerifiedHubKey,
  verifyHubKeyRecord,
} from './hub-key.ts';
export type { DeliveryContext, OpenedDelivery } from './open-delivery.ts';
export type { SealDeliveryInput } from './seal-delivery.ts';
export {
  readTlsKeys,
  type SignedStatement,
  type Statement,
  signStatement,
  type VerifiedStatement,
  verifyStatement,
} from './statement.ts';
