/** Decides what may be replaced in a managed file. The hub chooses the values, and must not change anything else with them. */
import { RollcallError } from '@rollcall/core/errors';
import {
  type Copy,
  digestOf,
  type Earlier,
  type Escapes,
  findCopies,
  isDistinct,
  mask,
  rewrite,
  type Sought,
  type Value,
  valueIn,
} from '@rollcall/core/internal/managed-files';
import { holdingOf } from '@rollcall/core/internal/run';
import type { Assignment } from '@rollcall/core/seal';
import { createWordSearch, visitLayers } from '@rollcall/core/search';
import { readTokens } from '../listener/acceptance.ts';

/** What the agent has learned about a file. */
export interface Learned {
  readonly earlier: readonly Earlier[];
  readonly escapes: readonly Escapes[];
}

/** The file with one holding. */
export interface Edition {
  readonly content: Buffer;
  readonly copies: readonly Copy[];
  readonly learned: Learned;
}

export interface Editions {
  readonly copies: readonly Copy[];
  /** For each holding that a program can get now. */
  readonly byHolding: ReadonlyMap<number, Edition>;
  /** Why one of them is missing. */
  readonly error: Error | undefined;
}

/** Configuration management usually has the first value, and a restored backup a recent one. */
const KEPT = { first: 8, last: 56 } as const;
/** A password with fewer characters may be an ordinary word of the file, such as `postgres`. */
const UNLIKE_A_WORD = 9;

/** Throws `managed_file_no_copy` and `managed_file_unsupported`. */
export function listEditions(path: string, content: Uint8Array, held: Assignment, learned: Learned): Editions {
  const tokens = readTokens(held, [...held.accept, ...(held.refuse ?? [])]);
  const values = new Map(tokens.map(([text, { version }]) => [version, valueIn(text)]));
  const all: Sought = { ...learned, path, list: held.list, values: [...values.values()] };
  // A version counts once the file has had it. Otherwise the hub could name any word of the file as a version.
  const hadIt = ({ secret }: Value): boolean => learned.earlier.some(({ digest }) => digest === digestOf(secret));
  const own = { ...all, values: all.values.filter(hadIt) };
  const sought = findCopies(content, own).length > 0 ? own : all;
  const copies = findCopies(content, sought);
  assertNoneRemains(content, sought, all.values);
  if (copies.every(({ isComment }) => isComment)) throw new RollcallError('managed_file_no_copy');

  const byHolding = new Map<number, Edition>();
  // The variable of a list may have been empty.
  const countOwn = (some: readonly Copy[]): number =>
    some.filter((one) => !(one.takesOther && held.list?.variable)).length;
  let error: Error | undefined;
  for (const [version, other] of listHoldings(held)) {
    const keys = [version, other].flatMap((one) => values.get(one ?? 0) ?? []);
    try {
      const next = rewrite(content, sought, keys[0] as Value, keys[1]);
      const written = findCopies(next, { values: keys, list: held.list, escapes: copies.map((copy) => copy.escapes) });
      if (countOwn(written) !== countOwn(copies))
        throw new RollcallError('managed_file_unsupported', { cause: `version ${version} could not be found again` });
      const plain = keys.map(({ secret, user }) => ({ bytes: secret.length, digest: digestOf(secret), user }));
      const earlier = remember([
        ...learned.earlier,
        ...[...copies, ...written].flatMap(({ words }) => words),
        ...plain,
      ]);
      byHolding.set(holdingOf(version, other), {
        content: next,
        copies: written,
        learned: { earlier, escapes: written.map((copy) => copy.escapes) },
      });
    } catch (thrown) {
      error = thrown as Error;
    }
  }
  return { copies, byHolding, error };
}

function listHoldings({ accept, list }: Assignment): (readonly [version: number, other?: number])[] {
  return accept.flatMap(({ version }) => [
    [version] as const,
    ...accept.filter((other) => list && other.version !== version).map((other) => [version, other.version] as const),
  ]);
}

/** The scan leaves a managed file out, so this repeats its search on what would not be replaced. */
function assertNoneRemains(content: Uint8Array, sought: Sought, values: readonly Value[]): void {
  const distinct = values.filter((value) => isDistinct(value, UNLIKE_A_WORD));
  const search = createWordSearch(distinct.map(({ secret }) => Buffer.from(secret)));
  visitLayers(mask(content, sought, ' '), (piece) => {
    if (search(piece).size === 0) return false;
    const cause = 'it has a second version, a compressed or wrapped copy, or a short password in an unknown setting';
    throw new RollcallError('managed_file_unsupported', { cause });
  });
}

function remember(words: readonly Earlier[]): Earlier[] {
  const distinct = [...new Map(words.map((word) => [word.digest, word])).values()];
  return distinct.filter((_, at) => at < KEPT.first || at >= distinct.length - KEPT.last);
}
