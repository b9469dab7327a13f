/** Finds bcrypt and SHA-256 hashes of tokens, within the limits that keep a hub from testing guesses of a password. */
import { hash } from 'node:crypto';
import {
  BCRYPT,
  BCRYPT_MAX_BYTES,
  hasSystemPasswords,
  isHashable,
  SHA256,
} from '@rollcall/core/internal/managed-files';
import { limits } from '@rollcall/core/limits';
import { compareSync } from 'bcryptjs';
import type { SearchedToken } from './search.ts';

export interface FoundHash {
  readonly token: SearchedToken;
  readonly place: string;
  readonly hash: 'bcrypt' | 'sha256';
}

export interface HashSearch {
  add(place: string, content: Buffer): void;
  /** Makes the slow comparisons. `unchecked` counts the bcrypt hashes for which the budget did not suffice. */
  finish(isOver: () => boolean): { readonly found: readonly FoundHash[]; readonly unchecked: number };
}

/** The examples in libraries would use up the budget. */
const LIBRARY = /\/(?:site-packages|dist-packages|gems|vendor|pkg\/mod)\//;
/** Token files and records of stores have digests. They may belong to another agent on this machine. */
const OWN_PATH = /\/\.[^/]*\.rollcall-/;
const OWN_CONTENT = /^\s*\{"record":|"disabled":\s*\[\s*\{\s*"version"/;

export function createHashSearch(all: readonly SearchedToken[]): HashSearch {
  const tokens = all.filter(({ text, isLogin }) => !isLogin && isHashable({ secret: text, user: '' }));
  const byDigest = new Map(tokens.flatMap((token) => digestsOf(token.text).map((digest) => [digest, token])));
  const found: FoundHash[] = [];
  const salted = new Map<string, Set<string>>();
  let dropped = 0;

  const keep = (text: string, place: string): void => {
    if (!salted.has(text) && salted.size >= limits.bcryptComparisons) dropped += 1;
    else salted.set(text, (salted.get(text) ?? new Set<string>()).add(place));
  };
  return {
    add(place, content) {
      if (tokens.length === 0 || content.length > limits.hashedFileBytes || content.includes(0)) return;
      if (hasSystemPasswords(place) || [LIBRARY, OWN_PATH].some((form) => form.test(place))) return;
      const text = content.toString('latin1');
      for (const [spelled, cost] of text.matchAll(BCRYPT))
        keep(`$2a$${cost}$${spelled.slice(spelled.lastIndexOf('$') + 1)}`, place);
      for (const token of new Set(text.match(SHA256)?.flatMap((digest) => byDigest.get(digest) ?? [])))
        if (!OWN_CONTENT.test(text)) found.push({ token, place, hash: 'sha256' });
    },
    finish(isOver) {
      const compared = compareSalted(tokens, salted, isOver);
      return { found: [...found, ...compared.found], unchecked: dropped + compared.unchecked };
    },
  };
}

function digestsOf(text: string): string[] {
  return [hash('sha256', text), hash('sha256', text).toUpperCase()];
}

function compareSalted(
  tokens: readonly SearchedToken[],
  salted: ReadonlyMap<string, ReadonlySet<string>>,
  isOver: () => boolean,
): ReturnType<HashSearch['finish']> {
  const found: FoundHash[] = [];
  const [open, unchecked] = [new Map(salted), new Set<string>()];
  let budget: number = limits.bcryptComparisons;
  // A rotation is about to end the outgoing versions, so they come first.
  for (const token of ['outgoing', 'sent', 'disabled'].flatMap((use) => tokens.filter((one) => one.use === use))) {
    for (const [text, places] of open) {
      const price = Math.max(1, 2 ** (Number(text.slice(4, 6)) - 10));
      if (price > budget || isOver()) {
        unchecked.add(text);
        continue;
      }
      budget -= price;
      if (!compareSync(token.text.slice(0, BCRYPT_MAX_BYTES), text)) continue;
      found.push(...[...places].map((place) => ({ token, place, hash: 'bcrypt' as const })));
      open.delete(text);
    }
  }
  return { found, unchecked: unchecked.size };
}
