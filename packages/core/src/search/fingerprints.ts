/**
 * Creates fingerprints of tokens and searches text for them. A fingerprint lets a scan recognize copies of a leaked
 * token after the hub has destroyed the token's value.
 *
 * Every part of a fingerprint except the length depends on a key, so neither a stolen database nor the duration of a
 * search reveals any part of the token.
 */
import { timingSafeEqual } from 'node:crypto';
import { decodeBase64url, encodeBase64url, joinNul } from '../bytes.ts';
import { hmacSha256 } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { isWholeWordAt } from './words.ts';

export interface Fingerprint {
  /** The length of the token. */
  readonly bytes: number;
  /** 16 bits of a keyed rolling hash of the token's first bytes. The search computes an HMAC only where it matches. */
  readonly checksum: number;
  /** HMAC-SHA256, in base64url. */
  readonly digest: string;
}

/** The number of bytes at the start of a token that the checksum covers. */
const CHECKED_BYTES = limits.importedTokenMinCharacters;

/**
 * Returns the fingerprint of a token. Returns `undefined` if the token has fewer than 22 characters, because a
 * fingerprint would then help to guess the token.
 */
export function createFingerprint(token: string, key: Uint8Array): Fingerprint | undefined {
  if (token.length < limits.importedTokenMinCharacters) return undefined;
  const word = Buffer.from(token);
  const checksum = hashStart(word, factorOf(key)) >>> 16;
  return { bytes: word.length, checksum, digest: encodeBase64url(hmacSha256(key, word)) };
}

/**
 * Returns a function that searches one piece of text from `visitLayers`, and maps each fingerprint that it finds to the
 * matching text.
 *
 * Only whole words match, as in `createWordSearch`, and fingerprints of short tokens are ignored. Otherwise a
 * compromised hub could send fingerprints of guesses to discover other passwords on the host.
 */
export function createFingerprintSearch<Sought extends Fingerprint>(
  fingerprints: readonly Sought[],
  key: Uint8Array,
): (text: Buffer) => Map<Sought, string> {
  const factor = factorOf(key);
  const leavingWeight = new Uint8Array(CHECKED_BYTES).reduce((weight) => Math.imul(weight, factor), 1);
  const usable = fingerprints.filter(({ bytes }) => bytes >= CHECKED_BYTES);
  const byChecksum = Map.groupBy(usable, ({ checksum }) => checksum);
  const isSought = new Uint8Array(2 ** 16);
  for (const checksum of byChecksum.keys()) isSought[checksum] = 1;

  return (text) => {
    const found = new Map<Sought, string>();
    let hash = hashStart(text, factor);
    for (let at = 0; at + CHECKED_BYTES < text.length; at += 1) {
      if (isSought[hash >>> 16] === 1) {
        for (const fingerprint of byChecksum.get(hash >>> 16) ?? [])
          if (!found.has(fingerprint) && matchesAt(text, at, fingerprint, key))
            found.set(fingerprint, text.toString('utf8', at, at + fingerprint.bytes));
      }
      const change = (text[at + CHECKED_BYTES] as number) - Math.imul(text[at] as number, leavingWeight);
      hash = Math.imul(hash + change, factor);
    }
    return found;
  };
}

function matchesAt(text: Buffer, at: number, { bytes, digest }: Fingerprint, key: Uint8Array): boolean {
  if (!isWholeWordAt(text, at, bytes)) return false;
  const actual = hmacSha256(key, text.subarray(at, at + bytes));
  const expected = decodeBase64url(digest);
  return expected?.length === actual.length && timingSafeEqual(actual, expected);
}

function hashStart(text: Buffer, factor: number): number {
  return text.subarray(0, CHECKED_BYTES).reduce((hash, byte) => Math.imul(hash + byte, factor), 0);
}

/**
 * Derives the multiplier of the rolling hash from the key. The key must never change, because the checksums of one
 * token under many multipliers would form linear equations that reveal the token.
 */
function factorOf(key: Uint8Array): number {
  return Buffer.from(hmacSha256(key, joinNul('rollcall/fingerprint-checksum/v1'))).readInt32LE() | 1;
}
