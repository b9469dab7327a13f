/**
 * Finds secrets in text without revealing them through timing. Use it where an attacker may have written the text and
 * can measure the search. `indexOf` and `replaceAll` are unsafe there: their duration depends on how much of the secret
 * matches, which reveals the secret character by character.
 *
 * This search compares a rolling hash at each position, and the key of that hash is derived from the secrets. Its
 * duration therefore depends only on the text, the lengths of the secrets, and complete matches. With many secrets, it
 * also depends on the positions of their keyed hashes in a lookup table.
 */
import { timingSafeEqual } from 'node:crypto';
import { sha256 } from '../keys/sha256.ts';

export interface SecretMatch {
  readonly secret: Buffer;
  readonly at: number;
}

const SPACE = 0x20;
/** With more secrets of one length, a lookup is faster than comparing each hash. */
const COMPARED_HASHES = 32;
const LOOKUP_SHIFT = 16;
const ANY_BYTE = new Uint8Array(256).fill(1);

/** The secrets of one length. */
interface Group {
  readonly length: number;
  readonly members: readonly Buffer[];
  readonly hashes: Int32Array;
  /** A table indexed by the highest 16 bits of a hash, with 1 for each of `hashes`. Only large groups have one. */
  readonly lookup: Uint8Array | undefined;
  /** `base` to the power of `length`: the multiplier needed to subtract the preceding bytes from a rolling hash. */
  readonly weight: number;
}

/**
 * Returns a function that lists every occurrence of the secrets in a text. No secret may be empty.
 *
 * `mayFollow` is a table with 1 for each byte value that may follow a secret. Occurrences that are followed by any
 * other byte are not listed, which saves the comparisons at those positions.
 */
export function createSecretSearch(
  secrets: readonly Buffer[],
  mayFollow: Uint8Array = ANY_BYTE,
): (text: Buffer) => SecretMatch[] {
  // An odd base keeps every byte of a long secret in the hash.
  const base = Buffer.from(sha256(Buffer.concat(secrets))).readInt32LE() | 1;
  const groups = [...Map.groupBy(secrets, ({ length }) => length)]
    .map(([length, members]) => createGroup(members, length, base))
    .sort((a, b) => a.length - b.length);
  const shortest = groups[0]?.length ?? Number.POSITIVE_INFINITY;
  const hasSpaces = secrets.some((secret) => secret.some((byte) => byte <= SPACE));
  // The hash of a range can be computed from the rolling hashes at its two ends, so one pass serves all lengths. This
  // ring buffer stores the rolling hash at each recent position.
  const hashesUpTo = new Int32Array(2 ** (32 - Math.clz32(groups.at(-1)?.length ?? 0)));
  const ring = hashesUpTo.length - 1;

  /** Adds the secrets that end at `end`. `hash` covers the bytes from `from` up to there. */
  const compareUpTo = (text: Buffer, from: number, end: number, hash: number, matches: SecretMatch[]): void => {
    for (let index = 0; index < groups.length; index += 1) {
      const group = groups[index] as Group;
      const at = end - group.length;
      if (at < from) return;
      const rangeHash = (hash - Math.imul(hashesUpTo[at & ring] as number, group.weight)) | 0;
      if (hasHash(group, rangeHash)) addMatches(group, text, at, matches);
    }
  };

  /** Searches from `from` to the end of its run, and returns that end. */
  const searchRun = (text: Buffer, from: number, matches: SecretMatch[]): number => {
    let hash = 0;
    let end = from;
    // No secret ends here yet. Without spaces in the secrets, `findRun` has already tested these bytes.
    for (const first = Math.min(from + shortest, text.length); end < first; end += 1) {
      hashesUpTo[end & ring] = hash;
      hash = (Math.imul(hash, base) + (text[end] as number)) | 0;
    }
    for (; end < text.length; end += 1) {
      const next = text[end] as number;
      if (mayFollow[next] === 1) compareUpTo(text, from, end, hash, matches);
      if (next <= SPACE && !hasSpaces) return end;
      hashesUpTo[end & ring] = hash;
      hash = (Math.imul(hash, base) + next) | 0;
    }
    compareUpTo(text, from, end, hash, matches);
    return end;
  };

  return (text) => {
    const matches: SecretMatch[] = [];
    let from = hasSpaces ? 0 : findRun(text, 0, shortest);
    while (from !== -1) from = findRun(text, searchRun(text, from, matches) + 1, shortest);
    return matches;
  };
}

function createGroup(members: readonly Buffer[], length: number, base: number): Group {
  const add = (hash: number, byte: number) => (Math.imul(hash, base) + byte) | 0;
  const hashes = Int32Array.from(members, (secret) => secret.reduce(add, 0));
  const lookup = members.length > COMPARED_HASHES ? new Uint8Array(2 ** (32 - LOOKUP_SHIFT)) : undefined;
  if (lookup !== undefined) for (const hash of hashes) lookup[hash >>> LOOKUP_SHIFT] = 1;
  return { length, members, hashes, lookup, weight: new Uint8Array(length).reduce(add, 1) };
}

function hasHash({ hashes, lookup }: Group, hash: number): boolean {
  if (lookup !== undefined && lookup[hash >>> LOOKUP_SHIFT] === 0) return false;
  for (let index = 0; index < hashes.length; index += 1) if (hashes[index] === hash) return true;
  return false;
}

function addMatches({ length, members }: Group, text: Buffer, at: number, matches: SecretMatch[]): void {
  const candidate = text.subarray(at, at + length);
  for (const secret of members) if (timingSafeEqual(candidate, secret)) matches.push({ secret, at });
}

/**
 * Returns the start of the next run, which is at least `shortest` bytes without a space or control character, or -1 if
 * there is none. It reads backward from the end of each candidate, so most of a typical file is never read.
 */
function findRun(text: Buffer, start: number, shortest: number): number {
  for (let from = start; from + shortest <= text.length; ) {
    let back = from + shortest - 1;
    while (back >= from && (text[back] as number) > SPACE) back -= 1;
    if (back < from) return from;
    from = back + 1;
  }
  return -1;
}
