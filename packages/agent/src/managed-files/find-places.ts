/**
 * Finds where the agent must write a secret in the current content of a managed file (an operator's own file), and what
 * prevents a complete rewrite. `edit-file.ts` calls it before it computes any edit.
 *
 * A copy is one occurrence of a current or earlier value of the secret. A place is a setting that the agent may
 * overwrite. The places come from root's approval, or are inferred from the copies if the file has no approval.
 */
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
  /** The copies in other settings, which root has neither approved nor skipped. */
  readonly undecided: readonly Copy[];
  readonly inferred: Learned['inferred'];
  readonly hashes: Sought['hashes'];
  readonly isUserPlace: Sought['isUserPlace'];
  /** Why a rewrite of `copies` would not be complete. */
  readonly blocker: RollcallError | undefined;
}

/** A password with fewer characters may be an ordinary word of the file, such as `postgres`. */
const MIN_DISTINCT_LENGTH = 9;

/** Returns the values of the assignment's accepted and disabled versions, by version number. */
export function valuesOf(held: Assignment): Map<number, Value> {
  const tokens = readTokens(held, [...held.accept, ...(held.refuse ?? [])]);
  return new Map(tokens.map(([text, { version }]) => [version, valueIn(text)]));
}

/** Returns the names of the approved settings that contain only the user name of a login. */
export function listUserPlaces(approval: Approval | undefined): string[] {
  return approval?.places.map(({ name }) => name).filter(namesUser) ?? [];
}

/**
 * Returns the places, the copies at them, and the undecided copies. Throws `managed_file_unsupported` if the content is
 * not text. If no place contains the secret any more, throws the blocker, or else `managed_file_no_copy`. Otherwise a
 * blocker is returned and not thrown: an ambiguous place, a copy that cannot be edited, or a missing approved place.
 */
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
  const seenBefore = all.filter(({ secret, user }) =>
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
  // Search first for the values that the file has contained, then also for the accepted ones, then for all. A wider
  // search wins only if it fills more places, or the narrower one found nothing. So a list keeps a disabled key that
  // the agent did not put there.
  const rank = ({ copies, doubted }: ReturnType<typeof attempt>): number =>
    [...copies, ...doubted].filter(({ isComment, isList }) => !isComment && !isList).length;
  const { places, doubted, copies, lost, ambiguous } = [seenBefore, [...seenBefore, ...accepted], all]
    .map(attempt)
    .reduce((best, next) =>
      rank(next) > rank(best) || best.copies.length + best.ambiguous.length + rank(best) === 0 ? next : best,
    );

  const unclear = [...new Set([...ambiguous, ...doubted.map(({ name }) => name)])];
  const isEmpty = copies.every(({ isComment, opening }) => isComment || opening);
  const blocker =
    problemWith('managed_file_ambiguous', unclear) ??
    findUnreachable(content, { values: all, earlier }) ??
    // Without an approval, a place may disappear from the file, as long as another remains.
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

/**
 * Returns the copies with the escape sequences learned earlier at the same place added. A value shows only how its own
 * special characters are escaped, and earlier values may have shown others.
 */
export function withEscapes(copies: readonly Copy[], { escapes, contexts }: Omit<Learned, 'earlier'>): Copy[] {
  return copies.map((copy) => {
    const same = copies.filter((one) => !one.opening && (contexts === undefined || one.context === copy.context));
    const known = escapes.filter((_, at) => contexts === undefined || contexts[at] === copy.context);
    return { ...copy, escapes: { ...(known.length === same.length && known[same.indexOf(copy)]), ...copy.escapes } };
  });
}

/**
 * Returns `managed_file_unsupported` if the file contains a copy that the agent cannot edit, such as a compressed one,
 * and otherwise `undefined`. The host's scan for copies does not report managed files, so this repeats its search on
 * the text outside the editable copies.
 */
function findUnreachable(content: Uint8Array, sought: Sought): RollcallError | undefined {
  const distinct = sought.values.filter((value) => isDistinct(value, MIN_DISTINCT_LENGTH));
  const search = createWordSearch(distinct.map(({ secret }) => Buffer.from(secret)));
  let error: RollcallError | undefined;
  visitLayers(mask(content, findCopies(content, sought), ' '), (piece) => {
    const cause = 'it contains a compressed or wrapped copy of the secret, or a short password in an unknown setting';
    if (search(piece).size > 0) error = new RollcallError('managed_file_unsupported', { cause });
    return error !== undefined;
  });
  return error;
}
