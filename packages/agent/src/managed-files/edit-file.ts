/** Decides what may be replaced in a managed file. The hub chooses the values, and must not change anything else with them. */
import { RollcallError } from '@rollcall/core/errors';
import {
  type Copy,
  digestOf,
  type Earlier,
  type Escapes,
  findCopies,
  isDistinct,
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
  readonly learned: Learned;
}

export interface Editions {
  readonly copies: readonly Copy[];
  /** For each holding that a program can get now. */
  readonly byHolding: ReadonlyMap<number, Edition>;
  /** Why one of them is missing. */
  readonly error?: unknown;
}

/** Configuration management usually has the first value, and a restored backup a recent one. */
const KEPT = { first: 8, last: 56 } as const;
const STAND_IN = 'rollcall0stand0in';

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
  if (copies.length === 0) throw new RollcallError('managed_file_no_copy');

  const escapes = copies.map((copy) => copy.escapes);
  const byHolding = new Map<number, Edition>();
  let error: unknown;
  for (const [version, other] of listHoldings(held)) {
    const keys = [version, other].flatMap((one) => values.get(one ?? 0) ?? []);
    try {
      const next = rewrite(content, sought, keys[0] as Value, keys[1]);
      const written = findCopies(next, { values: keys, list: held.list });
      if (written.length !== copies.length)
        throw new RollcallError('managed_file_unsupported', { cause: `version ${version} could not be found again` });
      const plain = keys.map(({ secret, user }) => ({ bytes: secret.length, digest: digestOf(secret), user }));
      const earlier = remember([
        ...learned.earlier,
        ...[...copies, ...written].flatMap(({ words }) => words),
        ...plain,
      ]);
      byHolding.set(holdingOf(version, other), { content: next, learned: { earlier, escapes } });
    } catch (thrown) {
      error = thrown;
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
  const withoutUsers = {
    values: sought.values.map(({ secret }) => ({ secret, user: '' })),
    earlier: sought.earlier?.map((one) => ({ ...one, user: '' })),
  };
  const search = createWordSearch(values.filter(isDistinct).map(({ secret }) => Buffer.from(secret)));
  visitLayers(rewrite(content, withoutUsers, { secret: STAND_IN, user: '' }), (piece) => {
    if (search(piece).size === 0) return false;
    const cause = 'it has a second version, or a copy that is compressed, wrapped or encoded twice';
    throw new RollcallError('managed_file_unsupported', { cause });
  });
}

function remember(words: readonly Earlier[]): Earlier[] {
  const distinct = [...new Map(words.map((word) => [word.digest, word])).values()];
  return distinct.filter((_, at) => at < KEPT.first || at >= distinct.length - KEPT.last);
}
