/**
 * The challenge by which a host proves that it has the private half of its pinned key (the host key that the hub has on
 * record):
 *
 * 1. The hub encrypts a random nonce to that key (`sealChallenge`).
 * 2. The host decrypts the nonce, and uses it as the key of an HMAC over what it requests (`answerChallenge`).
 * 3. The hub checks that answer (`verifyAnswer`).
 *
 * In the byte layouts below, 0 stands for a NUL byte.
 */
import { timingSafeEqual } from 'node:crypto';
import { concatBytes, encodeBase64url, joinNul, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import type { JsonObject, JsonValue } from '../json.ts';
import { type CsrUse, csrBinding, INSTANCE_BYTES } from '../keys/join-proof.ts';
import { parseHostId, parsePurpose } from '../keys/names.ts';
import { hmacSha256, sha256 } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { withErrorCode } from '../with-error-code.ts';
import { encapsulatedKey, rawFingerprint } from './envelope.ts';
import { type HostKeyPair, HostPublicKey, kems } from './host-key.ts';
import { openBase, sealBase } from './hpke.ts';
import { mlKemCiphertext } from './x-wing.ts';

export const CHALLENGE_NONCE_BYTES = 32;

/** What the answer authorizes. The proof is valid only for this subject. `continuity` is a rotation of the host key. */
export type ChallengeSubject =
  | ({ readonly purpose: 'continuity'; readonly next: HostPublicKey } & Counted)
  | { readonly purpose: 'certificate'; readonly csr: Uint8Array; readonly csrUse: CsrUse }
  | { readonly purpose: 'jwt'; readonly use: CsrUse; readonly audience: string }
  | ({ readonly purpose: 'recovery' } & Counted);

/**
 * The host's count of its proofs, and 16 random bytes that distinguish a retry from a request by a copy of the host.
 */
interface Counted {
  readonly counter: number;
  readonly attempt: Uint8Array;
}

/** Returns the subject of a key rotation if `next` is given, and otherwise the subject of a recovery. */
export function keyProofSubject(counted: Counted, next: HostPublicKey | undefined): ChallengeSubject {
  return next === undefined ? { purpose: 'recovery', ...counted } : { purpose: 'continuity', ...counted, next };
}

export type ChallengePurpose = ChallengeSubject['purpose'];

/**
 * The challenge in a response. It does not reveal whether the host exists, because a decoy challenge looks the same.
 */
export interface Challenge extends JsonObject {
  readonly id: string;
  readonly purpose: string;
  readonly enc: string;
  readonly ct: string;
}

export interface SealChallengeInput {
  readonly host: string;
  readonly purpose: ChallengePurpose;
  /** The pinned key of the host, or any key for a decoy. */
  readonly recipient: HostPublicKey;
  /**
   * Any X-Wing public key. An ML-KEM ciphertext for it then precedes the `enc` of an X25519 recipient, so that the
   * challenge looks and costs the same as one for an X-Wing key.
   */
  readonly padWith?: Uint8Array | undefined;
  /** The hub's own encrypted record of host, purpose, fingerprint, nonce and expiry. */
  readonly id: Uint8Array;
  /** 32 random bytes, which the caller also stores in its record. */
  readonly nonce: Uint8Array;
  readonly random: (n: number) => Uint8Array;
}

/**
 * Returns a challenge that contains the nonce, encrypted to `recipient` and bound to the host, the purpose and the id.
 * Throws a `TypeError` if the recipient, the nonce or the id is invalid.
 */
export function sealChallenge(input: SealChallengeInput): Challenge {
  const { host, purpose, recipient, padWith, id, nonce, random } = input;
  if (!(recipient instanceof HostPublicKey)) throw new TypeError('sealChallenge: recipient must be a host key');
  if (nonce.length !== CHALLENGE_NONCE_BYTES) throw new TypeError('sealChallenge: nonce must be 32 bytes');
  if (id.length === 0 || id.length > limits.challengeIdMaxBytes)
    throw new TypeError('sealChallenge: id is empty or too long');
  const aad = challengeAad(host, purpose, recipient, id);
  const { enc, ct } = sealBase({ recipient, info: CHALLENGE_INFO, aad, plaintext: nonce, random });
  const isPadded = padWith !== undefined && recipient.suite === 'x25519';
  const padded = isPadded ? concatBytes(mlKemCiphertext(padWith), enc) : enc;
  return { id: encodeBase64url(id), purpose, enc: encodeBase64url(padded), ct: encodeBase64url(ct) };
}

/**
 * Computes this host's answer. Throws `challenge_malformed`, or `challenge_unopenable` if none of its keys decrypts the
 * challenge for this host and purpose.
 */
export function answerChallenge(
  json: JsonValue,
  { host, hostKeys, subject }: { host: string; hostKeys: readonly HostKeyPair[]; subject: ChallengeSubject },
): { readonly id: Uint8Array; readonly answer: Uint8Array } {
  const { id, purpose, enc, ct } = withErrorCode('challenge_malformed', () => sealedChallenge(json, 'challenge'));
  // The purpose comes from the host, not from the challenge, so that an attacker cannot obtain a proof for another
  // purpose.
  if (purpose !== subject.purpose) throw new RollcallError('challenge_unopenable', { what: 'purpose' });
  for (const hostKey of hostKeys) {
    const nonce = tryOpen(hostKey, enc, ct, challengeAad(host, subject.purpose, hostKey.public, id));
    if (nonce !== undefined) return { id, answer: answerOf(nonce, host, subject) };
  }
  throw new RollcallError('challenge_unopenable');
}

/**
 * Returns the subject if the answer is valid; otherwise throws `unauthenticated`. The caller checks that the challenged
 * key is still pinned.
 */
export function verifyAnswer(
  answer: Uint8Array,
  { nonce, host, subject }: { nonce: Uint8Array; host: string; subject: ChallengeSubject },
): ChallengeSubject {
  const expected = answerOf(nonce, host, subject);
  if (answer.length !== expected.length || !timingSafeEqual(answer, expected))
    throw new RollcallError('unauthenticated');
  return subject;
}

const CHALLENGE_INFO = utf8('rollcall/challenge/v1');
const SEALED_NONCE_BYTES = CHALLENGE_NONCE_BYTES + 16;

/** Returns the associated data of the encryption: host 0 purpose 0 fingerprint 0 SHA-256(id). */
function challengeAad(host: string, purpose: string, recipient: HostPublicKey, id: Uint8Array): Uint8Array {
  return joinNul(parseHostId(host), parsePurpose(purpose), rawFingerprint(recipient.fingerprint), sha256(id));
}

/** Decrypts the nonce, ignoring any padding before `enc`. Returns `undefined` if this key does not decrypt it. */
function tryOpen(hostKey: HostKeyPair, padded: Uint8Array, ct: Uint8Array, aad: Uint8Array): Uint8Array | undefined {
  const enc = padded.subarray(-kems[hostKey.suite].encBytes);
  try {
    return openBase({ hostKey, enc, info: CHALLENGE_INFO, aad, ct });
  } catch (error) {
    // The challenge may be encrypted to another key of this host.
    if (error instanceof RollcallError && error.code === 'open_failed') return undefined;
    throw error;
  }
}

/** HMAC-SHA256(nonce, "rollcall/answer/v1" 0 purpose 0 host 0 context). */
function answerOf(nonce: Uint8Array, host: string, subject: ChallengeSubject): Uint8Array {
  if (nonce.length !== CHALLENGE_NONCE_BYTES) throw new TypeError('answer: nonce must be 32 bytes');
  return hmacSha256(nonce, joinNul('rollcall/answer/v1', subject.purpose, parseHostId(host), contextOf(subject)));
}

function contextOf(subject: ChallengeSubject): Uint8Array {
  switch (subject.purpose) {
    case 'continuity':
      return joinNul(countedContext(subject), subject.next.bytes);
    case 'certificate':
      return csrBinding(subject.csr, subject.csrUse);
    case 'jwt':
      return joinNul(subject.use, subject.audience);
    case 'recovery':
      return countedContext(subject);
  }
}

function countedContext({ counter, attempt }: Counted): Uint8Array {
  if (attempt.length !== INSTANCE_BYTES) throw new TypeError('answer: attempt must be 16 bytes');
  return joinNul(String(counter), attempt);
}

const sealedChallenge = decode.object({
  id: decode.bytes({ maxBytes: limits.challengeIdMaxBytes }),
  purpose: parsePurpose,
  enc: encapsulatedKey,
  ct: decode.bytes(SEALED_NONCE_BYTES),
});
