/**
 * Issues and verifies challenges, with which a host proves that it has the private half of its pinned key (the public
 * key that the hub has recorded for it). The hub encrypts a random nonce to that key, and the host computes its answer
 * from the nonce.
 *
 * Anyone can request a challenge, so the hub stores nothing: the challenge id contains all the data, encrypted. If the
 * host has no pinned key, the hub encrypts to a random decoy key, so that size and timing reveal nothing.
 */
import { createCipheriv, createDecipheriv, hash, timingSafeEqual } from 'node:crypto';
import { concatBytes, decodeHex, encodeHex, joinNul } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { HmacSha256, hmacSha256, type SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import {
  CHALLENGE_NONCE_BYTES,
  type Challenge,
  type ChallengeSubject,
  fingerprint as fingerprintOf,
  generateHostKey,
  type HostKeySuite,
  suiteOf,
  verifyAnswer,
} from '@rollcall/core/seal';
import { type ChallengeJob, type RunChallengeJob, runChallengeJob } from '../../adapters/challenge-job.ts';
import type { Vault } from '../../database/vault.ts';

/** A challenge that was answered correctly. */
export interface ProvenChallenge {
  /** SHA-256 of the id of the challenge, in hex. Record it as used in the transaction that depends on it. */
  readonly id: string;
  /** The fingerprint of the key that answered. Check in the same transaction that this key is still pinned. */
  readonly fingerprint: string;
  readonly expiresAtMs: number;
  /** The hub's counter of the host's recoveries and key rotations, at the time when the challenge was issued. */
  readonly counter: number;
}

export interface AskedChallenge {
  readonly host: string;
  readonly purpose: ChallengeSubject['purpose'];
  /** The strongest key algorithm that the caller supports. */
  readonly suite: HostKeySuite;
  /** The pinned key of the host that the caller claims to be, if there is one. */
  readonly pinned: Uint8Array | undefined;
  readonly counter: number;
  readonly nowMs: number;
}

export interface Challenges {
  /** Returns a challenge that is valid for `limits.challengeMs`. */
  issue(asked: AskedChallenge): Challenge;
  /** Like `issue`, but a busy hub may encrypt on another thread. */
  issueAsync(asked: AskedChallenge): Promise<Challenge>;
  /**
   * Verifies an answer, and returns the challenge's data. Throws the same `unauthenticated` for every wrong or late
   * answer. It does not detect replays: see `useChallenges` in `proven-host.ts`.
   */
  verify(
    presented: { readonly id: Uint8Array; readonly answer: Uint8Array },
    claim: { readonly host: string; readonly subject: ChallengeSubject; readonly nowMs: number },
  ): ProvenChallenge;
}

interface ChallengeParts {
  readonly vault: Vault;
  /** The private half of the current hub key. */
  readonly hubSeed: () => SecretBytes<'hub-key'>;
  readonly random: Random;
  readonly runJob?: RunChallengeJob | undefined;
}

/** Returns the challenge functions. A challenge from one replica can be answered at any other replica. */
export function createChallenges({ vault, hubSeed, random, runJob }: ChallengeParts): Challenges {
  // An attacker who decrypts an id can answer for any host. So the key depends on both the key-encryption key and a
  // secret from the database. Both survive a restart, and all replicas have them.
  const ofKek = vault.mac('challenge_ids', { label: 'rollcall/challenge-id/v2' });
  let derived: { readonly seed: SecretBytes<'hub-key'>; readonly key: HmacSha256 } | undefined;
  const key = (): HmacSha256 => {
    const seed = hubSeed();
    if (derived?.seed !== seed) derived = { seed, key: new HmacSha256(hmacSha256(ofKek, seed.reveal()), SALT_BYTES) };
    return derived.key;
  };
  const decoys = {
    'x-wing': generateHostKey(random).public.bytes,
    x25519: generateHostKey(random, 'x25519').public.bytes,
  };
  const jobOf = ({ host, purpose, suite, pinned, counter, nowMs }: AskedChallenge): ChallengeJob => {
    // The form of the challenge must depend only on the request. So a caller that asks for X25519 gets a decoy if the
    // pinned key is an X-Wing key.
    const isUsable = pinned !== undefined && (suite === 'x-wing' || suiteOf(pinned) === suite);
    const recipient = isUsable ? pinned : decoys[suite];
    const padWith = suite === 'x-wing' ? decoys[suite] : undefined;
    const nonce = random(CHALLENGE_NONCE_BYTES);
    const expiresAtMs = nowMs + limits.challengeMs;
    const record = {
      host,
      purpose,
      fingerprint: fingerprintOf(suiteOf(recipient), recipient),
      nonce,
      expiresAtMs,
      counter,
    };
    return { host, purpose, recipient, padWith, id: sealId(key(), record, random), nonce };
  };
  return {
    issue: (asked) => runChallengeJob(jobOf(asked), random),
    issueAsync: async (asked) => runJob?.(jobOf(asked)) ?? runChallengeJob(jobOf(asked), random),
    verify({ id, answer }, { host, subject, nowMs }) {
      const record = openId(key(), id);
      // For an invalid id, compare the answer with a random nonce, so that the response time is the same.
      verifyAnswer(answer, { nonce: record?.nonce ?? random(CHALLENGE_NONCE_BYTES), host, subject });
      const matchesClaim = record !== undefined && timingSafeEqual(record.claim, claimOf(host, subject.purpose));
      if (!matchesClaim || record.expiresAtMs <= nowMs) throw new RollcallError('unauthenticated');
      const { fingerprint, expiresAtMs, counter } = record;
      return { id: hash('sha256', id), fingerprint, expiresAtMs, counter };
    },
  };
}

/**
 * An id consists of a salt, an encrypted body and a tag. The body contains the expiry time, the counter, the nonce, the
 * key's fingerprint, and a digest of the host and purpose (the claim). Every id has the same length.
 */
const SALT_BYTES = 32;
/** The expiry time and the counter, 8 bytes each. */
const NUMBERS_BYTES = 16;
const DIGEST_BYTES = 32;
const TAG_BYTES = 16;
const BODY_BYTES = NUMBERS_BYTES + CHALLENGE_NONCE_BYTES + 2 * DIGEST_BYTES;
/** Each id has its own key, so the nonce can be constant. */
const GCM_NONCE = new Uint8Array(12);

function sealId(
  key: HmacSha256,
  record: {
    host: string;
    purpose: string;
    fingerprint: string;
    nonce: Uint8Array;
    expiresAtMs: number;
    counter: number;
  },
  random: Random,
): Uint8Array {
  const salt = random(SALT_BYTES);
  const numbers = Buffer.alloc(NUMBERS_BYTES);
  numbers.writeBigUInt64BE(BigInt(record.expiresAtMs));
  numbers.writeBigUInt64BE(BigInt(record.counter), 8);
  const fingerprint = decodeHex(record.fingerprint) ?? new Uint8Array(DIGEST_BYTES);
  const cipher = createCipheriv('aes-256-gcm', keyOf(key, salt), GCM_NONCE, { authTagLength: TAG_BYTES });
  const plain = concatBytes(numbers, record.nonce, fingerprint, claimOf(record.host, record.purpose));
  return concatBytes(salt, cipher.update(plain), cipher.final(), cipher.getAuthTag());
}

/** Decrypts and parses an id. Returns `undefined` unless `sealId` created it with this key. */
function openId(key: HmacSha256, id: Uint8Array) {
  if (id.length !== SALT_BYTES + BODY_BYTES + TAG_BYTES) return undefined;
  const salt = id.subarray(0, SALT_BYTES);
  const decipher = createDecipheriv('aes-256-gcm', keyOf(key, salt), GCM_NONCE, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(id.subarray(SALT_BYTES + BODY_BYTES));
  try {
    const opened = decipher.update(id.subarray(SALT_BYTES, SALT_BYTES + BODY_BYTES));
    const plain = Uint8Array.from(Buffer.concat([opened, decipher.final()]));
    const fingerprintAt = NUMBERS_BYTES + CHALLENGE_NONCE_BYTES;
    return {
      expiresAtMs: Number(opened.readBigUInt64BE()),
      counter: Number(opened.readBigUInt64BE(8)),
      nonce: plain.subarray(NUMBERS_BYTES, fingerprintAt),
      fingerprint: encodeHex(plain.subarray(fingerprintAt, fingerprintAt + DIGEST_BYTES)),
      claim: plain.subarray(fingerprintAt + DIGEST_BYTES),
    };
  } catch {
    return undefined; // Not issued by this hub. The caller treats this as a wrong answer.
  }
}

function keyOf(key: HmacSha256, salt: Uint8Array): Uint8Array {
  key.message.set(salt);
  return key.mac(SALT_BYTES);
}

function claimOf(host: string, purpose: string): Uint8Array {
  return hash('sha256', joinNul('rollcall/challenge-claim/v1', purpose, host), 'buffer');
}
