/**
 * Finds bcrypt, apr1 and SHA-256 hashes of tokens in the files that a scan of this host reads, such as an htpasswd file
 * that would keep accepting an old version.
 *
 * The hub chooses the tokens, so a compromised hub could use this search to test guesses of a password. The search
 * therefore skips the system's password files, and has a budget for comparisons with salted hashes.
 */
import { hash } from 'node:crypto';
import {
  APR1,
  BCRYPT,
  type HashKind,
  hasSystemPasswords,
  isHashable,
  kindOfHash,
  priceOfHash,
  renewHash,
  SHA256,
} from '@rollcall/core/internal/managed-files';
import { limits } from '@rollcall/core/limits';
import { hashSync } from 'bcryptjs';
import { type HeldToken, isHeld, type SearchedToken } from './search.ts';

export interface FoundHash {
  readonly token: HeldToken;
  readonly place: string;
  readonly hash: HashKind;
  /** How many times the hash occurs in the file. */
  readonly times: number;
}

export interface HashSearch {
  /**
   * Searches the content of the file at `place`: SHA-256 digests immediately, while salted hashes are queued for
   * `finish`. Returns `false` only if this content would yield no hash under any path, so that it may be remembered as
   * clean. The path must not matter, because a file can be moved or have several names.
   */
  add(place: string, content: Buffer): boolean;
  /**
   * Makes the slow comparisons with salted hashes, and returns all hashes found. `unchecked` counts the salted hashes
   * that were skipped because the budget ran out or `isOver` returned true.
   */
  finish(isOver: () => boolean): { readonly found: readonly FoundHash[]; readonly unchecked: number };
}

/** Directories of installed libraries, which are skipped because their example hashes would use up the budget. */
const LIBRARY = /\/(?:site-packages|dist-packages|gems|vendor|pkg\/mod)\//;
/**
 * Rollcall's own token files and records of stores, which contain digests and are skipped. They may belong to another
 * agent on this machine.
 */
const OWN_PATH = /\/\.[^/]*\.rollcall-/;
const OWN_CONTENT = /^\s*\{"record":|"disabled":\s*\[\s*\{\s*"version"/;

/**
 * Creates the hash search for one scan. It ignores database logins, and leaked versions, whose value the host does not
 * have.
 */
export function createHashSearch(all: readonly SearchedToken[]): HashSearch {
  const tokens = all.filter(isHeld).filter(({ text, isLogin }) => !isLogin && isHashable({ secret: text, user: '' }));
  const byDigest = new Map(tokens.flatMap((token) => digestsOf(token.text).map((digest) => [digest, token])));
  const found = new Map<string, FoundHash[]>();
  /** For each salted hash, how often each file has it. */
  const salted = new Map<string, Map<string, number>>();
  let dropped = 0;

  const queueSalted = (text: string, place: string, times: number): void => {
    if (!salted.has(text) && salted.size >= limits.bcryptComparisons) dropped += 1;
    else salted.set(text, (salted.get(text) ?? new Map<string, number>()).set(place, times));
  };
  return {
    add(place, content) {
      if (tokens.length === 0 || content.length > limits.hashedFileBytes || content.includes(0)) return false;
      const mayHaveDigest = hasLongHex(content);
      if (!mayHaveDigest && !content.includes('$2') && !content.includes('$apr1')) return false;
      if (hasSystemPasswords(place) || [LIBRARY, OWN_PATH].some((form) => form.test(place))) return true;
      const text = content.toString('latin1');
      const normalize = ([spelled, cost]: RegExpExecArray): string =>
        `$2a$${cost}$${spelled.slice(spelled.lastIndexOf('$') + 1)}`;
      for (const [one, { length }] of Map.groupBy(text.matchAll(BCRYPT), normalize)) queueSalted(one, place, length);
      for (const [one, { length }] of Map.groupBy(text.match(APR1) ?? [], String)) queueSalted(one, place, length);
      const digests = (mayHaveDigest && text.match(SHA256)) || [];
      const hashed = digests.flatMap((digest) => byDigest.get(digest) ?? []);
      if (hashed.length === 0 || OWN_CONTENT.test(text)) return text.search(BCRYPT) >= 0 || text.search(APR1) >= 0;
      const byToken = [...Map.groupBy(hashed, (token) => token)];
      // Several links may lead to one file, which counts once.
      found.set(
        place,
        byToken.map(([token, { length }]) => ({ token, place, hash: 'sha256', times: length })),
      );
      return true;
    },
    finish(isOver) {
      const compared = compareSalted(tokens, salted, isOver);
      return { found: [...found.values(), compared.found].flat(), unchecked: dropped + compared.unchecked };
    },
  };
}

const HEX = Uint8Array.from({ length: 256 }, (_, byte) => Number(/[\da-f]/i.test(String.fromCharCode(byte))));
const SHA256_DIGITS = 64;

/**
 * Returns whether the content has 64 hex digits in a row. It tests each window from its end, and so skips most other
 * text.
 */
function hasLongHex(content: Buffer): boolean {
  for (let from = 0; from + SHA256_DIGITS <= content.length; ) {
    let at = from + SHA256_DIGITS - 1;
    while (at >= from && HEX[content[at] as number] === 1) at -= 1;
    if (at < from) return true;
    from = at + 1;
  }
  return false;
}

function digestsOf(text: string): string[] {
  return [hash('sha256', text), hash('sha256', text).toUpperCase()];
}

/** Hashes each token with the salt of each queued hash, as far as the budget allows, and returns the matches. */
function compareSalted(
  tokens: readonly HeldToken[],
  salted: ReadonlyMap<string, ReadonlyMap<string, number>>,
  isOver: () => boolean,
): ReturnType<HashSearch['finish']> {
  const found: FoundHash[] = [];
  const unmatched = new Map(salted);
  const unchecked = new Set<string>();
  let budget: number = limits.bcryptComparisons;
  // Test the outgoing versions first, because a rotation is about to disable them.
  for (const token of ['outgoing', 'sent', 'disabled'].flatMap((use) => tokens.filter((one) => one.use === use))) {
    for (const [text, places] of unmatched) {
      const price = priceOfHash(text);
      if (price > budget || isOver()) {
        unchecked.add(text);
        continue;
      }
      budget -= price;
      if (renewHash(text, token.text, hashSync) !== text) continue;
      found.push(...[...places].map(([place, times]) => ({ token, place, hash: kindOfHash(text), times })));
      unmatched.delete(text);
    }
  }
  return { found, unchecked: unchecked.size };
}
