/** Keys and tokens: types, text forms, and derivation from the master key. */

export * from '../legacy/keys.ts';
export {
  assertMasterVersion,
  deriveHostKey,
  deriveHostKeyHmacSha256,
  deriveHostKeys,
  deriveSsoSeed,
  type MasterScheme,
  type MasterVersion,
  purposes,
} from './derivation.ts';
export { ed25519PublicKey } from './ed25519.ts';
export { type EnvVariable, isEnvFile, parseEnvFile, readEnvVariables } from './env-file.ts';
export { expandHostPattern, hostInPool, isPoolPattern, matchesPoolPattern } from './host-pattern.ts';
export {
  encodeHubRootFile,
  encodeJoinToken,
  type HubRootFile,
  type JoinToken,
  parseHubRootFile,
  parseJoinToken,
} from './hub-trust.ts';
export {
  type CsrUse,
  HOST_PUBLIC_KEY_BYTES,
  type JoiningClaim,
  joinKey,
  joinProof,
  parseCsrUse,
  verifyJoinProof,
} from './join-proof.ts';
export { findHostOfMachine, isHostId, parseHostId, parsePurpose, parseSecretName, withoutRootDot } from './names.ts';
export {
  ALL_HOSTS,
  CALLER_PREFIX,
  POOL_PREFIX,
  parseExcluded,
  parseParticipant,
  parseVerifierUrl,
  poolNamedBy,
  VERIFIER_PREFIX,
  verifierId,
} from './participant.ts';
export * from './revocation-list.ts';
export { SecretBytes } from './secret-bytes.ts';
export { parseMasterFile, parseTokenFile } from './secret-files.ts';
export {
  decideIdentities,
  isServiceIdentity,
  parseServiceIdentity,
  SERVICE_IDENTITY,
  type ServiceIdentity,
} from './service-identity.ts';
export { HmacSha256, hmacSha256 } from './sha256.ts';
export { encodeToken, parseToken, type TokenPrefix, tokenPrefixes } from './token.ts';
export { tokenFileDigest } from './token-file-digest.ts';
