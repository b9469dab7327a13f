/** Verifies shared tokens: the current version, and the next or the retiring one during a rotation. */
import { hash } from 'node:crypto';
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';

export type TokenRole = 'current' | 'next' | 'retiring';

export interface TokenVersion {
  readonly version: number;
  readonly value: string;
}

/** `next` is set while a rotation adds a version, `retiring` while it removes one. Never both. */
export interface TokenSet {
  readonly current: TokenVersion;
  readonly next?: TokenVersion;
  readonly retiring?: TokenVersion;
  /** Accepts values with fewer than 22 characters, which can be guessed. Readiness reports them. */
  readonly weak?: boolean;
  /** Accepts values with spaces between their other characters. A key may have them, but a bearer token cannot. */
  readonly allowsSpaces?: boolean;
}

/** The result of the verification. Never contains the token. */
export interface VerifiedToken {
  readonly version: number;
  readonly role: TokenRole;
}

export interface TokenVerifier {
  /** Returns the version of the token; throws `unauthenticated`. Ignores whitespace around the token. */
  verify(presented: string): VerifiedToken;
}

/** Throws `weak_secret` or `malformed_token` for a value that must never be accepted, such as an empty one. */
export function createTokenVerifier(set: TokenSet): TokenVerifier {
  if (set.current === undefined) throw new TypeError('token verifier: the current version is missing');
  if (set.next !== undefined && set.retiring !== undefined) {
    throw new TypeError('token verifier: more than two versions');
  }
  const accepted = new Map<string, VerifiedToken>();
  for (const role of ['current', 'next', 'retiring'] as const) {
    const entry = set[role];
    if (entry === undefined) continue;
    if (role !== 'current' && entry.version === set.current.version) {
      throw new TypeError('token verifier: duplicate version');
    }
    const digest = digestOf(parseValue(entry.value, set));
    // A rotation to the same value would look finished without having changed anything.
    if (accepted.has(digest)) throw new TypeError('token verifier: two versions have the same value');
    accepted.set(digest, Object.freeze({ version: entry.version, role }));
  }
  return {
    verify(presented) {
      // Tokens are found by their digests, so the time that this takes reveals nothing about an accepted token.
      const verified = accepted.get(digestOf(typeof presented === 'string' ? presented.trim() : ''));
      if (verified === undefined) throw new RollcallError('unauthenticated');
      return verified;
    },
  };
}

const VISIBLE_ASCII = /^[\x21-\x7e]+$/;

function parseValue(value: unknown, { weak = false, allowsSpaces = false }: TokenSet): string {
  const text = typeof value === 'string' ? value.trim() : '';
  if (text.length < (weak ? 1 : limits.importedTokenMinCharacters)) throw new RollcallError('weak_secret');
  if (
    text.length > limits.importedTokenMaxCharacters ||
    !VISIBLE_ASCII.test(allowsSpaces ? text.replaceAll(' ', '') : text)
  ) {
    const hint = `A shared token has at most ${limits.importedTokenMaxCharacters} visible ASCII characters, and no space.`;
    throw new RollcallError('malformed_token', { hint });
  }
  return text;
}

function digestOf(text: string): string {
  return hash('sha256', text, 'binary');
}
