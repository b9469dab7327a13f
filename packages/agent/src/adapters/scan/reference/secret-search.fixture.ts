/**
 * Finds secrets in text that an attacker may have written and can time. `indexOf` and `replaceAll` are unsafe for that: their
 * time depends on how much of the secret matches, which reveals it character by character.
 *
 * This search compares a rolling hash of each position, whose key depends on the secrets. So its time depends only on the text,
 * the lengths of the secrets, and complete matches. With many secrets, it also depends on where a table keeps their keyed hashes.
 */
import { hash, timingSafeEqual } from 'node:crypto';

export interface SecretMatch {
  readonly secret: Buffer;
  readonly at: number;
}

const SPACE = 0x20;
/** With more secrets of one length, a lookup is faster than comparing each hash. */
const COMPARED_HASHES = 32;

/** Returns a function that lists every occurrence of these secrets, none of which may be empty. */
export function createSecretSearch(secrets: readonly Buffer[]): (text: Buffer) => Generator<SecretMatch> {
  // An odd base keeps every byte of a long secret in the hash.
  const base = hash('sha256', Buffer.concat(secrets), 'buffer').readInt32LE() | 1;
  const lengths = [...new Set(secrets.map(({ length }) => length))];
  const groups = lengths.map((length) => {
    const members = secrets.filter((secret) => secret.length === length);
    return { length, members, findCandidate: createRollingHash(members, length, base) };
  });
  const shortest = Math.min(...lengths);
  const hasSpaces = secrets.some((secret) => secret.some((byte) => byte <= SPACE));

  return function* search(text) {
    for (const [from, to] of hasSpaces ? [[0, text.length] as const] : runsWithoutSpaces(text, shortest)) {
      for (const { length, members, findCandidate } of groups) {
        for (let at = findCandidate(text, from, to); at !== -1; at = findCandidate(text, at + 1, to)) {
          const candidate = text.subarray(at, at + length);
          for (const secret of members) if (timingSafeEqual(candidate, secret)) yield { secret, at };
        }
      }
    }
  };
}

/** Returns a function that finds the first position in a range with the hash of one of `secrets`, or -1. */
function createRollingHash(secrets: readonly Buffer[], length: number, base: number) {
  const add = (hash: number, byte: number) => (Math.imul(hash, base) + byte) | 0;
  const wanted = Int32Array.from(secrets, (secret) => secret.reduce(add, 0));
  const lookup = wanted.length > COMPARED_HASHES ? new Set(wanted) : undefined;
  let leavingWeight = 1;
  for (let power = 0; power < length; power += 1) leavingWeight = Math.imul(leavingWeight, base);

  return (text: Buffer, from: number, to: number): number => {
    if (to - from < length) return -1;
    let hash = 0;
    for (let at = from; at < from + length; at += 1) hash = add(hash, text[at] as number);
    for (let at = from; ; at += 1) {
      if (lookup === undefined) {
        for (let index = 0; index < wanted.length; index += 1) if (wanted[index] === hash) return at;
      } else if (lookup.has(hash)) return at;
      if (at + length === to) return -1;
      hash = add(hash, (text[at + length] as number) - Math.imul(text[at] as number, leavingWeight));
    }
  };
}

/** The ranges of at least `shortest` bytes without a space or control character. Most of a typical file is never read. */
function* runsWithoutSpaces(text: Buffer, shortest: number): Generator<readonly [from: number, to: number]> {
  for (let from = 0; from + shortest <= text.length; ) {
    let back = from + shortest - 1;
    while (back >= from && (text[back] as number) > SPACE) back -= 1;
    if (back >= from) {
      from = back + 1;
      continue;
    }
    let to = from + shortest;
    while (to < text.length && (text[to] as number) > SPACE) to += 1;
    yield [from, to];
    from = to + 1;
  }
}
