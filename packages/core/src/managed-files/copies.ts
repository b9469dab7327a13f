/** Lists and names the copies of a secret in a text. */
import { isInComment } from './find-user.ts';
import { digestOf, type Earlier, leadOf, type Word } from './find-words.ts';
import { earlierOfHash, type FoundHash, findHashes, type HashKind, nameOfHash } from './hashes.ts';
import { findOpening, type Opening, quoteOf } from './key-lists.ts';
import { decodeOuter, type Layer, lineAt, listInner } from './layers.ts';
import { sectionsAt, settingAt } from './names.ts';
import { findSlots, type Slot, type Sought } from './slots.ts';
import { findUsers, nameOfUser } from './user-places.ts';

export interface Copy extends Slot {
  readonly layer: Layer;
  readonly setting: string;
  /** The setting with its sections, such as `client.password`. In a comment, it begins with `#`. */
  readonly name: string;
  /** The name and the last quote before the value. An escape holds only while both stay. */
  readonly context: string;
  readonly line: number;
  readonly userSetting: string | undefined;
  readonly userLine: number | undefined;
  readonly isComment: boolean;
  /** Several if it is a list of keys. */
  readonly digests: readonly Earlier[];
  /** It is in the variable that has only the other keys of a list. */
  readonly isList: boolean;
  /** That variable has no version of the secret yet. */
  readonly opening?: Opening;
  /** The text has only a hash of the value here. */
  readonly hash?: HashKind;
  /** The text has only the user of a login here. */
  readonly isUser?: true;
}

/** Throws `managed_file_unsupported`. */
export function findCopies(content: Uint8Array, sought: Sought): Copy[] {
  const outer = { text: decodeOuter(content) };
  const copiesIn = (layer: Layer): Copy[] =>
    findSlots(layer.text, sought).map((slot) => describe(outer.text, layer, slot, sought));
  const plain = copiesIn(outer);
  const taken = plain.flatMap((copy) => [copy, ...(copy.user ? [copy.user] : [])]);
  // A value may itself look like base64.
  const inner = listInner(outer.text).filter(({ within }) =>
    taken.every(({ from, to }) => to <= within.from || from >= within.to),
  );
  const hashed = (sought.hashes ? findHashes(outer.text, sought.values, sought.earlier ?? [], sought.hashes) : [])
    .filter((found) => taken.every(({ from, to }) => to <= found.from || from >= found.to))
    .map((found) => describeHash(outer, found));
  const users = (sought.isUserPlace ? findUsers(outer.text, [...sought.values, ...(sought.earlier ?? [])]) : [])
    .filter((found) => taken.every(({ from, to }) => to <= found.from || from >= found.to))
    .map((found) => describeUser(outer, found))
    .filter(({ name }) => sought.isUserPlace?.(name));
  const copies = [...plain, ...inner.flatMap(copiesIn), ...hashed, ...users];

  const key = plain.find(({ isComment }) => !isComment);
  if (key === undefined || sought.list?.variable === undefined || copies.some(({ isList }) => isList)) return copies;
  const opening = findOpening(outer.text, sought.list, quoteOf(leadOf(outer.text, key.from)));
  if (opening === undefined) return copies;
  const slot = { from: opening.from, to: opening.to, value: key.value, escapes: {}, words: [], user: undefined };
  return [...copies, { ...describe(outer.text, outer, slot, sought), opening }];
}

function describeHash(layer: Layer, { kind, ...found }: FoundHash): Copy {
  const word = { ...found, escapes: {} };
  const copy = describe(layer.text, layer, { ...word, words: [word], user: undefined }, { values: [] });
  const name = nameOfHash(copy.name);
  const context = nameOfHash(copy.context);
  return { ...copy, name, context, hash: kind, digests: [earlierOfHash(layer.text.slice(word.from, word.to))] };
}

function describeUser(layer: Layer, word: Word): Copy {
  const copy = describe(layer.text, layer, { ...word, words: [word], user: undefined }, { values: [] });
  return { ...copy, name: nameOfUser(copy.name), context: nameOfUser(copy.context), isUser: true, digests: [] };
}

function describe(outer: string, layer: Layer, slot: Slot, { list }: Sought): Copy {
  const { text, within } = layer;
  const { from, user } = slot;
  // In USER:PASSWORD, the user changes too.
  const own = settingAt(text, user?.to === from - 1 ? user.from : from);
  const setting = within ? `${settingAt(outer, within.from)}.${own}`.replace(/\.value$/, '') : own;
  const isComment = isInComment(text, from) || isInComment(outer, within?.from ?? from);
  const name = (isComment ? '#' : '') + [...sectionsAt(outer, within?.from ?? from), setting].join('.');
  return {
    ...slot,
    layer,
    setting,
    name,
    context: name + (leadOf(text, from).match(/["']/g)?.at(-1) ?? ''),
    line: lineAt(outer, within?.from ?? from),
    userSetting: user && settingAt(text, user.from),
    userLine: user && lineAt(outer, within?.from ?? user.from),
    isComment,
    digests: slot.words.map((word) => ({
      bytes: word.to - word.from,
      digest: digestOf(text.slice(word.from, word.to)),
      user: word.value.user,
    })),
    isList: !isComment && own === list?.variable,
  };
}
