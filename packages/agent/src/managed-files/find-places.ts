/** Finds the places in the present content of a managed file, and says what is wrong with them. */
import { RollcallError } from '@rollcall/core/errors';
import {
  type Approval,
  type Copy,
  digestOf,
  findCopies,
  isDistinct,
  isText,
  locate,
  mask,
  namesUser,
  type Place,
  type Sought,
  type Value,
  valueIn,
} from '@rollcall/core/internal/managed-files';
import type { Assignment } from '@rollcall/core/seal';
import { createWordSearch, visitLayers } from '@rollcall/core/search';
import { readTokens } from '../listener/acceptance.ts';
import { searchApproved } from './hash-search.ts';
import { inferPlaces } from './infer-places.ts';
import type { Learned } from './learned.ts';
import { type FileAssignment, listOf } from './secondary.ts';
import { findSurplus } from './skipped-copies.ts';

export interface FoundPlaces {
  readonly places: readonly Place[];
  /** The copies at those places. */
  readonly copies: readonly Copy[];
  /** The copies elsewhere that nobody has decided about. */
  readonly undecided: readonly Copy[];
  readonly inferred: Learned['inferred'];
  readonly hashes: Sought['hashes'];
  readonly isUserPlace: Sought['isUserPlace'];
  /** Why a rewrite of `copies` would not be complete. */
  readonly blocker: RollcallError | undefined;
}

/** A password with fewer characters may be an ordinary word of the file, such as `postgres`. */
const UNLIKE_A_WORD = 9;

/** Accepted and disabled versions. */
export function valuesOf(held: Assignment): Map<number, Value> {
  const tokens = readTokens(held, [...held.accept, ...(held.refuse ?? [])]);
  return new Map(tokens.map(([text, { version }]) => [version, valueIn(text)]));
}

export function listUserPlaces(approval: Approval | undefined): string[] {
  return approval?.places.map(({ name }) => name).filter(namesUser) ?? [];
}

/** Throws if no place is left. */
export function findPlaces(
  content: Uint8Array,
  held: FileAssignment,
  learned: Learned,
  approval?: Approval,
): FoundPlaces {
  if (!isText(content)) throw new RollcallError('managed_file_unsupported', { cause: 'it is not a text file' });
  const { earlier } = learned;
  const list = listOf(held);
  const byVersion = valuesOf(held);
  const all = [...byVersion.values()];
  const had = all.filter(({ secret, user }) =>
    earlier.some((one) => one.digest === digestOf(secret) && one.user === user),
  );
  const accepted = held.accept.flatMap(({ version }) => byVersion.get(version) ?? []);
  const isKnown = ({ digests }: Copy): boolean =>
    digests.every(({ digest }) => earlier.some((one) => one.digest === digest));
  const hashes = searchApproved(held, approval);
  const users = listUserPlaces(approval);
  const isUserPlace = users.length > 0 ? (name: string) => users.includes(name) : undefined;
  const attempt = (values: readonly Value[]) => {
    const found = findCopies(content, { values, earlier, list, hashes, isUserPlace });
    const { places, doubted } = approval
      ? { ...approval, doubted: [] }
      : inferPlaces(found, learned, isKnown, held.isKey);
    return { places, doubted, ...locate(found, places, isKnown) };
  };
  // A further version counts only if it fills a place. So a list keeps a disabled key that the agent did not put there.
  const rank = ({ copies, doubted }: ReturnType<typeof attempt>): number =>
    [...copies, ...doubted].filter(({ isComment, isList }) => !isComment && !isList).length;
  const { places, doubted, copies, lost, ambiguous } = [had, [...had, ...accepted], all]
    .map(attempt)
    .reduce((best, next) =>
      rank(next) > rank(best) || best.copies.length + best.ambiguous.length + rank(best) === 0 ? next : best,
    );

  const unclear = [...new Set([...ambiguous, ...doubted.map(({ name }) => name)])];
  const isEmpty = copies.every(({ isComment, opening }) => isComment || opening);
  const blocker =
    problemWith('managed_file_ambiguous', unclear) ??
    findUnreachable(content, { values: all, earlier }) ??
    // Without an approval, a copy may also leave the file.
    problemWith('managed_file_no_copy', approval || isEmpty ? lost : []);
  if (isEmpty) throw blocker ?? new RollcallError('managed_file_no_copy');
  const decided = new Set([...places.map(({ name }) => name), ...(approval?.skipped ?? [])]);
  const present = findCopies(content, { values: all, list, hashes: hashes && { ...hashes, names: [] } });
  const surplus = approval ? findSurplus(present, approval, byVersion) : [];
  return {
    places,
    copies: withEscapes(copies, learned),
    undecided: present.filter(
      (copy) => surplus.includes(copy) || (!copy.isComment && !decided.has(copy.name) && (approval ?? !copy.opening)),
    ),
    inferred: approval || doubted.length > 0 ? learned.inferred : places,
    hashes,
    isUserPlace,
    blocker,
  };
}

function problemWith(
  code: 'managed_file_ambiguous' | 'managed_file_no_copy',
  names: readonly string[],
): RollcallError | undefined {
  return names.length === 0 ? undefined : new RollcallError(code, { cause: `at ${names.join(', ')}` });
}

/** A value shows only how its own marks are written. Earlier values at the same place have shown others. */
export function withEscapes(copies: readonly Copy[], { escapes, contexts }: Omit<Learned, 'earlier'>): Copy[] {
  return copies.map((copy) => {
    const same = copies.filter((one) => !one.opening && (contexts === undefined || one.context === copy.context));
    const known = escapes.filter((_, at) => contexts === undefined || contexts[at] === copy.context);
    return { ...copy, escapes: { ...(known.length === same.length && known[same.indexOf(copy)]), ...copy.escapes } };
  });
}

/** The scan leaves a managed file out, so this repeats its search on what cannot be a place. */
function findUnreachable(content: Uint8Array, sought: Sought): RollcallError | undefined {
  const distinct = sought.values.filter((value) => isDistinct(value, UNLIKE_A_WORD));
  const search = createWordSearch(distinct.map(({ secret }) => Buffer.from(secret)));
  let error: RollcallError | undefined;
  visitLayers(mask(content, findCopies(content, sought), ' '), (piece) => {
    const cause = 'it contains a compressed or wrapped copy of the secret, or a short password in an unknown setting';
    if (search(piece).size > 0) error = new RollcallError('managed_file_unsupported', { cause });
    return error !== undefined;
  });
  return error;
}
