/** Chooses the places of a file when root connects it. */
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
  /** From an earlier command. It counts for the other names. */
  readonly former?: Approval | undefined;
  /** The other files of the same program. */
  readonly beside?: readonly Uint8Array[] | undefined;
  /** By secret. */
  readonly pairings?: Readonly<Record<string, Pairing>> | undefined;
}

export interface EvaluatedCopy extends Copy {
  readonly verdict: 'place' | 'skipped' | 'undecided';
  readonly doubt: string | undefined;
}

export interface Proposal {
  readonly copies: readonly EvaluatedCopy[];
  readonly approval: Approval;
}

/** Throws what the agent would report, except that the file may have no place. */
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
  // A disabled key in a list stays there, so it is no part of the place.
  const found = present.map(
    (copy) =>
      accepted.find(({ name, line }) => copy.words.length > 1 && name === copy.name && line === copy.line) ?? copy,
  );
  // A file without any place has no approval, so this one tells the wrapper what is skipped there.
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
  const judged = found.map((copy): EvaluatedCopy => {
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
    ...judged.map((copy): EvaluatedCopy => (isPaired(copy) ? { ...copy, hasUserElsewhere: true } : copy)),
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
  // Sorted, so that moved lines are no reason to restart a unit.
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
