/** Reads where a text has a secret, and puts another version there. Every other byte stays. */
import { RollcallError } from '../errors.ts';
import { findHarm } from './find-harm.ts';
import { isInComment } from './find-user.ts';
import { findEmptyList, separatorAfter, takesOther } from './key-lists.ts';
import { editLayers, lineAt } from './layers.ts';
import { digestOf, type Earlier, leadOf } from './places.ts';
import { findSlots, type Slot, type Sought } from './slots.ts';
import { type Escapes, spell } from './spelling.ts';
import type { Value } from './value.ts';

export interface Copy {
  readonly line: number;
  readonly userLine: number | undefined;
  readonly isComment: boolean;
  readonly escapes: Escapes;
  /** Several if it is a list of keys. */
  readonly words: readonly Earlier[];
  /** The other version of a key goes here. */
  readonly takesOther: boolean;
}

interface Edit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/** Throws `managed_file_unsupported`, as do the other functions. */
export function findCopies(content: Uint8Array, sought: Sought): Copy[] {
  const copies: Copy[] = [];
  editLayers(content, (text, inBase64) => {
    for (const { from, user, escapes, places } of findSlots(text, sought)) {
      copies.push({
        line: inBase64 ?? lineAt(text, from),
        userLine: user && (inBase64 ?? lineAt(text, user.from)),
        isComment: isInComment(text, from),
        escapes,
        words: places.map((one) => ({
          bytes: one.to - one.from,
          digest: digestOf(text.slice(one.from, one.to)),
          user: one.value.user,
        })),
        takesOther: takesOther(text, from, sought.list),
      });
    }
    return text;
  });
  const known = sought.escapes?.length === copies.length ? sought.escapes : [];
  return copies.map((copy, at) => ({ ...copy, escapes: { ...known[at], ...copy.escapes } }));
}

/** Puts this text in place of each copy, and checks nothing. */
export function mask(content: Uint8Array, sought: Sought, standIn: string): Buffer {
  return editLayers(content, (text) =>
    applyEdits(
      text,
      findSlots(text, sought).map((slot) => ({ ...slot, text: standIn })),
    ),
  );
}

/** `other` is the second key of a list. */
export function rewrite(content: Uint8Array, sought: Sought, next: Value, other?: Value): Buffer {
  const { list, earlier = [] } = sought;
  const copies = findCopies(content, sought);
  const digests = new Set([...earlier, ...copies.flatMap(({ words }) => words)].map(({ digest }) => digest));
  return editLayers(content, (text, inBase64) => {
    const path = inBase64 === undefined ? sought.path : undefined;
    const slots = findSlots(text, sought);
    const refuse = (at: number, reason: string): never => {
      throw new RollcallError('managed_file_unsupported', { cause: `line ${inBase64 ?? lineAt(text, at)}: ${reason}` });
    };
    const write = (value: string, at: number, escapes: Escapes, lead = leadOf(text, at)): string =>
      spell(value, {
        escapes,
        lead,
        path,
        hadIt: (word) => digests.has(digestOf(word)) || text.startsWith(word, at),
      }) ?? refuse(at, 'the value has a character that may need an escape');

    const edit = (slot: Slot, copy: Copy): Edit[] => {
      const { from, to, user } = slot;
      const harm = copy.isComment ? undefined : findHarm(text, slot, slots, next);
      if (harm !== undefined) refuse(from, harm);
      const keys = !copy.takesOther || !other ? [next] : list?.variable ? [other] : [next, other];
      const separator = keys.length === 1 ? '' : separatorAfter(leadOf(text, from), list);
      const words = keys.map(({ secret }) => write(secret, from, copy.escapes));
      return [
        { from, to, text: words.join(separator ?? refuse(from, 'the key is not written as a list in quotes')) },
        ...(user ? [{ ...user, text: write(next.user, user.from, user.escapes) }] : []),
      ];
    };
    const edits = slots.flatMap((slot) => edit(slot, copies.shift() as Copy));
    const empty = findEmptyList(text, list);
    if (empty && other) {
      const key = write(other.secret, empty.from, {}, leadOf(text, empty.from) + empty.open);
      edits.push({ ...empty, text: empty.open + key + empty.close });
    }
    return applyEdits(text, edits);
  });
}

/** Two passwords can share a user. */
function applyEdits(text: string, edits: readonly Edit[]): string {
  return [...new Map(edits.map((edit) => [edit.from, edit])).values()]
    .sort((a, b) => b.from - a.from)
    .reduce((whole, edit) => whole.slice(0, edit.from) + edit.text + whole.slice(edit.to), text);
}
