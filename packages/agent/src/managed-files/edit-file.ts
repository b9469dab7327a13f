/**
 * Computes, in memory, what a managed file would contain with each accepted version of a secret. A managed file is an
 * operator's own file, in which the agent may change only certain settings (`places`). A copy is one occurrence of the
 * secret. A holding is one number that encodes a version, or two versions for a list of keys.
 *
 * The hub chooses the values, and must not be able to change anything else in the file through them. So each result is
 * searched again, and is refused unless everything outside those settings is unchanged.
 */
import { RollcallError } from '@rollcall/core/errors';
import {
  type Approval,
  type Copy,
  digestOf,
  type Earlier,
  findCopies,
  findEarlier,
  isWritten,
  locate,
  outsideOf,
  rewrite,
  type Sought,
  type Value,
  valuesAt,
} from '@rollcall/core/internal/managed-files';
import { holdingOf } from '@rollcall/core/internal/run';
import { type FoundPlaces, findPlaces, valuesOf, withEscapes } from './find-places.ts';
import type { Learned } from './learned.ts';
import { type FileAssignment, listOf } from './secondary.ts';

export type { Learned };

/**
 * The file's content with one holding, the copies in that content, and what the agent must remember if it writes it.
 */
export interface Edition {
  readonly content: Buffer;
  readonly copies: readonly Copy[];
  readonly learned: Learned;
}

export interface Editions extends FoundPlaces {
  /** The edition for each holding that a program can receive now. */
  readonly byHolding: ReadonlyMap<number, Edition>;
  /**
   * The `blocker` if there is one, or else the reason why an edition is missing. `undefined` if there is no problem.
   */
  readonly error: Error | undefined;
}

/**
 * How many of the first and the latest values are remembered, to recognize a reverted file. Configuration management
 * usually writes back the first value, and a restored backup contains a recent one.
 */
const KEPT = { first: 8, last: 56 } as const;

/**
 * Returns the file's edition for each accepted holding. A holding that cannot be written safely is left out, and the
 * reason is returned in `error`. Throws the errors of `findPlaces`, such as `managed_file_no_copy` if no setting with
 * the secret is left.
 */
export function listEditions(
  path: string,
  content: Uint8Array,
  held: FileAssignment,
  learned: Learned,
  approval?: Approval,
): Editions {
  const found = findPlaces(content, held, learned, approval);
  const values = valuesOf(held);
  const earlier = [...learned.earlier, ...found.copies.flatMap(({ digests }) => digests)];
  const byHolding = new Map<number, Edition>();
  let error: Error | undefined = found.blocker;
  for (const [version, other] of listHoldings(held)) {
    const keys = [version, other].flatMap((one) => values.get(one ?? 0) ?? []);
    try {
      const sought = {
        values: keys,
        earlier,
        path,
        list: listOf(held),
        hashes: found.hashes,
        isUserPlace: found.isUserPlace,
      };
      byHolding.set(holdingOf(version, other), edit(content, found, sought));
    } catch (thrown) {
      error ??= thrown as Error;
    }
  }
  return { ...found, byHolding, error };
}

/**
 * Returns the edition with `sought.values`. Throws `managed_file_unsupported` if those values cannot be written safely.
 */
function edit(content: Uint8Array, { places, copies, inferred }: FoundPlaces, sought: Sought): Edition {
  const { values, earlier = [] } = sought;
  const [key, other] = values as [Value, Value?];
  const staysEmpty = other === undefined && sought.list?.isEmptyWhenIdle === true;
  const changing = copies.filter((copy) => isWritten(copy, sought.list, other));
  const hasEmptied = staysEmpty && changing.some(({ isList }) => isList);
  const next = rewrite(content, changing, sought, key, other);
  const plain = values.map(({ secret, user }) => ({ bytes: secret.length, digest: digestOf(secret), user }));
  if (values.some((value) => embeds(value, earlier))) refuse('the new version contains an earlier one');

  // The next search must find exactly what this edit writes, or a later version would replace something else.
  const after = findCopies(next, { ...sought, earlier: [...earlier, ...plain] }).filter(
    ({ opening }) => !opening || hasEmptied,
  );
  const names = changing.map(({ name }) => name);
  const written = withEscapes(locate(after, places, () => true).copies, spellingOf(changing));
  const countKeys = (copy: Copy): number => valuesAt(copy, sought.list, key, other).length;
  if (
    !outsideOf(next, written).equals(outsideOf(content, changing)) ||
    written.some((copy) => copy.words.length !== countKeys(copy))
  )
    refuse('the new version could not be distinguished from the surrounding text');
  // In a file without an approval, the agent infers the settings from the values. It would start to overwrite any other
  // setting that already contains the new value.
  const isNew = ({ digest }: Earlier): boolean => earlier.every((one) => one.digest !== digest);
  const stray = inferred && after.find(({ name, digests }) => !names.includes(name) && digests.some(isNew));
  if (stray) refuse(`line ${stray.line} already contains the new version`);
  return {
    content: next,
    copies: written,
    learned: {
      earlier: remember([...earlier, ...written.flatMap(({ digests }) => digests), ...plain]),
      ...spellingOf(written),
      inferred,
    },
  };
}

function spellingOf(copies: readonly Copy[]): Pick<Learned, 'escapes' | 'contexts'> {
  return { escapes: copies.map(({ escapes }) => escapes), contexts: copies.map(({ context }) => context) };
}

/**
 * Returns whether a new value consists of an earlier value plus text with punctuation. That is unsafe: if a tool wrote
 * `OLD` back in front of `@host`, the version `OLD@host` would make the host name part of what the agent replaces.
 */
function embeds({ secret }: Value, earlier: readonly Earlier[]): boolean {
  const words = [...findEarlier(Buffer.from(`\n${secret}\n`), earlier)];
  const isKnown = words.some(({ from, to }) => from === 0 && to === secret.length);
  return !isKnown && words.some(({ from, to }) => /[^\w-]/.test(secret.slice(0, from) + secret.slice(to)));
}

function refuse(cause: string): never {
  throw new RollcallError('managed_file_unsupported', { cause });
}

function listHoldings(held: FileAssignment): (readonly [version: number, other?: number])[] {
  const { accept } = held;
  const list = listOf(held);
  return accept.flatMap(({ version }) => [
    [version] as const,
    ...accept.filter((other) => list && other.version !== version).map((other) => [version, other.version] as const),
  ]);
}

/** Removes duplicates, and keeps only the first and the latest values, as `KEPT` specifies. */
function remember(words: readonly Earlier[]): Earlier[] {
  const distinct = [...new Map(words.map((word) => [`${word.digest} ${word.user}`, word])).values()];
  return distinct.filter((_, at) => at < KEPT.first || at >= distinct.length - KEPT.last);
}
