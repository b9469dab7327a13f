/** Puts another version in place of the copies that the caller has chosen. Every other byte stays. */
import { RollcallError } from '../errors.ts';
import type { Copy } from './copies.ts';
import { findHarm } from './find-harm.ts';
import { digestOf, leadOf } from './find-words.ts';
import { isHashable, renewHash } from './hashes.ts';
import { quoteOf, separatorAfter, separatorOfLines } from './key-lists.ts';
import { applyEdits, type Edit } from './layers.ts';
import { takesBothVersions, type ValueList } from './secondary.ts';
import type { Sought } from './slots.ts';
import { type Escapes, spell } from './spelling.ts';
import { isPlainUser } from './user-places.ts';
import type { Value } from './value.ts';

/** The length of the text that follows, as PHP's `serialize` and the log of Redis write it. */
const LENGTH_BEFORE = /(?:\bs:\d+:\\?"[^"]*|\n\$\d+\r\n.*)$/;

/** Puts this text in place of each copy, and checks nothing. */
export function mask(content: Uint8Array, copies: readonly Copy[], standIn: string): Buffer {
  return applyEdits(
    content,
    copies.map((copy) => editOf(copy, standIn)),
  );
}

/** What no rewrite of these copies may change. */
export function outsideOf(content: Uint8Array, copies: readonly Copy[]): Buffer {
  const users = copies.flatMap(({ layer, user }) => (user ? { ...user, layer, text: '\0' } : []));
  return applyEdits(content, [...copies.map((copy) => editOf(copy, '\0')), ...users]);
}

/** `other` is the second key of a list. Throws `managed_file_unsupported`. */
export function rewrite(
  content: Uint8Array,
  copies: readonly Copy[],
  { list, earlier = [], path, hashes }: Omit<Sought, 'values'>,
  next: Value,
  other?: Value,
): Buffer {
  const had = new Set([...earlier, ...copies.flatMap(({ digests }) => digests)].map(({ digest }) => digest));
  const edit = (copy: Copy): Edit[] => {
    const { layer, from, to, user, isComment } = copy;
    const refuse = (reason: string): never => {
      throw new RollcallError('managed_file_unsupported', { cause: `line ${copy.line}: ${reason}` });
    };
    const write = (value: string, escapes: Escapes, lead: string): string =>
      spell(value, { escapes, lead, path: syntaxOf(copy, path), hadIt: (word) => had.has(digestOf(word)) }) ??
      refuse('the value contains a character that may need escaping');

    const beside = copies.filter((one) => one.layer === layer);
    const harm = isComment ? undefined : findHarm(layer.text, copy, beside, next);
    if (harm !== undefined) refuse(harm);
    const keys = valuesAt(copy, list, next, other);
    const separator = keys.length < 2 ? '' : separatorOf(copy, list);
    const text = keys
      .map(({ secret }) => write(secret, escapesOf(copy, beside), leadOfCopy(copy)))
      .join(separator ?? refuse('the key is not written as a list in quotes'));
    if (text.length !== to - from && LENGTH_BEFORE.test(layer.text.slice(Math.max(0, from - 400), from)))
      refuse('the file also stores the length of the value');
    if (user === undefined || layer.text.slice(user.from, user.to) === next.user) return [editOf(copy, text)];
    return [
      editOf(copy, text),
      { ...user, layer, text: write(next.user, user.escapes, leadOf(layer.text, user.from)) },
    ];
  };
  return applyEdits(
    content,
    copies
      .filter((copy) => isWritten(copy, list, other))
      .flatMap((copy) => (copy.hash ? editHash(copy, next, hashes) : copy.isUser ? editUser(copy, next) : edit(copy))),
  );
}

/**
 * Returns whether a rewrite changes this copy. Without a second version, the empty list of a key stays as it is. An empty
 * secondary gets the primary, unless the server is known to reject an empty token.
 */
export function isWritten({ opening }: Copy, list: ValueList | undefined, other: Value | undefined): boolean {
  return opening === undefined || other !== undefined || (list?.format === 'single' && !list.isEmptyWhenIdle);
}

/** Returns the values that belong at this copy, in their order. */
export function valuesAt(copy: Copy, list: ValueList | undefined, next: Value, other: Value | undefined): Value[] {
  if (copy.isComment || copy.hash) return [next];
  if (other === undefined) return copy.isList && list?.isEmptyWhenIdle ? [] : [next];
  if (copy.isList) return [other];
  return takesBothVersions(list, copy.name) ? [next, other] : [next];
}

function separatorOf(copy: Copy, list: ValueList | undefined): string | undefined {
  return list?.format === 'lines' ? separatorOfLines(copy.layer.text, copy) : separatorAfter(leadOfCopy(copy), list);
}

function editHash(copy: Copy, next: Value, hashes: Sought['hashes']): Edit {
  if (hashes !== undefined && isHashable(next))
    return editOf(copy, renewHash(copy.layer.text.slice(copy.from, copy.to), next.secret, hashes.bcrypt));
  const cause = `line ${copy.line}: only a value with no user name and at least 22 characters can be hashed`;
  throw new RollcallError('managed_file_unsupported', { cause });
}

function editUser(copy: Copy, { user }: Value): Edit {
  if (isPlainUser(user)) return editOf(copy, user);
  throw new RollcallError('managed_file_unsupported', { cause: `line ${copy.line}: the user name may need escaping` });
}

function editOf({ layer, from, to, opening }: Copy, text: string): Edit {
  return { layer, from, to, text: opening ? opening.open + text + opening.close : text };
}

function leadOfCopy({ layer, from, opening }: Copy): string {
  return leadOf(layer.text, from) + (opening?.open ?? '');
}

/** A key moves into the list with the spelling that it had within the same quotes. */
function escapesOf(copy: Copy, beside: readonly Copy[]): Escapes {
  const isAlike = (key: Copy): boolean =>
    !key.isList && !key.isComment && quoteOf(leadOfCopy(key)) === quoteOf(leadOfCopy(copy));
  return copy.isList ? { ...beside.find(isAlike)?.escapes, ...copy.escapes } : copy.escapes;
}

/** The `path` for `spell`. Base64 may contain JSON or a script, so only a bare credential there can have any character. */
function syntaxOf({ layer: { text, within }, from, to, user }: Copy, path: string | undefined): string | undefined {
  if (within === undefined) return path;
  const isFirst = /^(?:[\w.@-]*:)?$/.test(text.slice(0, from)) || (user?.from === 0 && user.to === from - 1);
  return isFirst && /^:?\s*$/.test(text.slice(to)) ? undefined : '';
}
