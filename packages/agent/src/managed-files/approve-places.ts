/**
 * Decides which settings of a file the agent may overwrite, when root connects the file as a managed file (one in which
 * the agent replaces a secret). A copy is one occurrence of the secret in the file. Each copy receives a verdict:
 * - `skipped`: root has excluded it with `--skip`.
 * - `place`: it is an approved location, because nothing about it is doubtful, root has listed it with `--place`, or it
 *   was approved earlier.
 * - `undecided`: root must choose.
 */
import { isRollcallError } from '@rollcall/core/errors';
import {
  type Approval,
  type Copy,
  findCopies,
  findDoubt,
  type Pairing,
  placeOf,
} from '@rollcall/core/internal/managed-files';
import { listEditions } from './edit-file.ts';
import { listUserPlaces, valuesOf } from './find-places.ts';
import { listHashPlaces, searchAll } from './hash-search.ts';
import { type FileAssignment, listOf } from './secondary.ts';
import { coverCopies, findSurplus } from './skipped-copies.ts';

export interface Choices {
  /** The names from --place and --skip. */
  readonly place?: readonly string[] | undefined;
  readonly skip?: readonly string[] | undefined;
  /** The approval from an earlier command. It applies to the names that `place` and `skip` do not list. */
  readonly former?: Approval | undefined;
  /** The contents of the other files of the same program. */
  readonly beside?: readonly Uint8Array[] | undefined;
  /** For each secret, the settings that contain the user and the password of a login separately. */
  readonly pairings?: Readonly<Record<string, Pairing>> | undefined;
}

export interface EvaluatedCopy extends Copy {
  readonly verdict: 'place' | 'skipped' | 'undecided';
  /** Why this copy may not be a setting for the secret, or `undefined` if there is no such reason. */
  readonly doubt: string | undefined;
}

export interface Proposal {
  readonly copies: readonly EvaluatedCopy[];
  readonly approval: Approval;
}

/**
 * Returns each copy in `content` with its verdict, and the approval to store. It writes nothing, but tries the edits,
 * and throws the error that the agent would later report, such as `managed_file_unsupported` or
 * `managed_file_ambiguous`. It does not throw `managed_file_no_copy`, so the approval may contain no location.
 */
export function approvePlaces(
  path: string,
  content: Uint8Array,
  held: FileAssignment,
  { place = [], skip = [], former, beside = [], pairings }: Choices,
): Proposal {
  const values = valuesOf(held);
  const sought = { values: [...values.values()], list: listOf(held) };
  const { users = [], passwords = [] } = pairings?.[held.secret] ?? {};
  const userNames = [...users, ...listUserPlaces(former)];
  const hashes = searchAll(path, held, [...place, ...skip, ...listHashPlaces(former)]);
  const accepted = findCopies(content, {
    ...sought,
    values: held.accept.flatMap(({ version }) => values.get(version) ?? []),
  });
  const present = findCopies(content, { ...sought, hashes });
  // A disabled key in a list of keys is left unchanged, so it is not part of the approved location.
  const found = present.map(
    (copy) =>
      accepted.find(({ name, line }) => copy.words.length > 1 && name === copy.name && line === copy.line) ?? copy,
  );
  // Include the other files. A file without an approved location has no approval of its own, so this approval tells the
  // wrapper (`rollcall run`) what is skipped there.
  const all = [...found, ...beside.flatMap((other) => findCopies(other, sought))];
  const skipped = [
    ...new Set([
      ...(former?.skipped.filter((name) => !place.includes(name)) ?? []),
      ...all.map(({ name }) => name).filter((name) => skip.includes(name)),
      ...userNames.filter((name) => skip.includes(name)),
    ]),
  ];
  const formerKept = former?.kept?.filter(({ name }) => skipped.includes(name));
  const kept = coverCopies(present, { skipped: skip, kept: formerKept }, values);
  const surplus = findSurplus(present, { skipped, kept }, values);
  const rest = all.filter(({ name }) => !skipped.includes(name));
  const evaluated = found.map((copy): EvaluatedCopy => {
    if (surplus.some(({ name, line }) => name === copy.name && line === copy.line))
      return { ...copy, doubt: 'a new copy has the same name as a skipped copy', verdict: 'undecided' };
    const same = found.filter(({ name }) => name === copy.name);
    const [doubt] = same.flatMap((one) => findDoubt(one, rest, held.isKey) ?? []);
    const wasApproved = (former?.places.filter(({ name }) => name === copy.name).length ?? 0) >= same.length;
    const isPlace = doubt === undefined || wasApproved || place.includes(copy.name);
    return { ...copy, doubt, verdict: skipped.includes(copy.name) ? 'skipped' : isPlace ? 'place' : 'undecided' };
  });
  const isPaired = ({ name }: Copy): boolean =>
    passwords.includes(name) || former?.places.some((one) => one.name === name && one.hasUserElsewhere) === true;
  const copies = [
    ...evaluated.map((copy): EvaluatedCopy => (isPaired(copy) ? { ...copy, hasUserElsewhere: true } : copy)),
    ...(userNames.length > 0 ? findCopies(content, { ...sought, isUserPlace: (name) => userNames.includes(name) }) : [])
      .filter(({ isUser }) => isUser)
      .map(
        (copy): EvaluatedCopy => ({
          ...copy,
          doubt: undefined,
          verdict: skipped.includes(copy.name) ? 'skipped' : 'place',
        }),
      ),
  ];
  // Sort the locations, so that moving lines in the file does not cause a restart of a unit.
  const approval = {
    places: copies
      .filter(({ verdict }) => verdict === 'place')
      .map(placeOf)
      .sort((a, b) => a.name.localeCompare(b.name, 'en')),
    skipped,
    ...(kept.length > 0 && { kept }),
  };
  try {
    const { error } = listEditions(path, content, held, { earlier: [], escapes: [] }, approval);
    if (error !== undefined) throw error;
  } catch (error) {
    if (!isRollcallError(error, 'managed_file_no_copy')) throw error;
  }
  return { copies, approval };
}
