/**
 * Replaces a secret in the content of a managed file (one of the user's own files, which the agent keeps up to date),
 * and leaves every other byte unchanged. The caller chooses the "copies", the occurrences of the secret to replace, and
 * writes the result to disk.
 *
 * A file can also store a second accepted version, in a list of keys or in a "secondary" setting. A copy's "layer" is
 * the text that contains it: the file itself, or a decoded base64 section of the file.
 */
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

/** Matches a length prefix before a value, as written by PHP's `serialize` and in the append-only log of Redis. */
const LENGTH_BEFORE = /(?:\bs:\d+:\\?"[^"]*|\n\$\d+\r\n.*)$/;

/** Returns the content with `standIn` in place of each copy. It neither escapes nor checks that text. */
export function mask(content: Uint8Array, copies: readonly Copy[], standIn: string): Buffer {
  return applyEdits(
    content,
    copies.map((copy) => editOf(copy, standIn)),
  );
}

/**
 * Returns the content with the copies and their user names blanked out. This is the part that a rewrite must not
 * change, so callers compare it before and after.
 */
export function outsideOf(content: Uint8Array, copies: readonly Copy[]): Buffer {
  const users = copies.flatMap(({ layer, user }) => (user ? { ...user, layer, text: '\0' } : []));
  return applyEdits(content, [...copies.map((copy) => editOf(copy, '\0')), ...users]);
}

/**
 * Returns the content with `next` written at each copy, escaped as that location requires. It also updates hashes of
 * the value, and the user name of a login. `other` is the second version, for a list of keys or a secondary.
 *
 * Throws `managed_file_unsupported`, with the line and the reason, if a copy cannot be replaced safely. For example,
 * the value may need unknown escaping, or the file may also store the value's length.
 */
export function rewrite(
  content: Uint8Array,
  copies: readonly Copy[],
  { list, earlier = [], path, hashes }: Omit<Sought, 'values'>,
  next: Value,
  other?: Value,
): Buffer {
  const knownDigests = new Set([...earlier, ...copies.flatMap(({ digests }) => digests)].map(({ digest }) => digest));
  const edit = (copy: Copy): Edit[] => {
    const { layer, from, to, user, isComment } = copy;
    const refuse = (reason: string): never => {
      throw new RollcallError('managed_file_unsupported', { cause: `line ${copy.line}: ${reason}` });
    };
    const write = (value: string, escapes: Escapes, lead: string): string =>
      spell(value, { escapes, lead, path: syntaxOf(copy, path), hadIt: (word) => knownDigests.has(digestOf(word)) }) ??
      refuse('the value contains a character that may need escaping');

    const copiesInLayer = copies.filter((one) => one.layer === layer);
    const harm = isComment ? undefined : findHarm(layer.text, copy, copiesInLayer, next);
    if (harm !== undefined) refuse(harm);
    const keys = valuesAt(copy, list, next, other);
    const separator = keys.length < 2 ? '' : separatorOf(copy, list);
    const text = keys
      .map(({ secret }) => write(secret, escapesOf(copy, copiesInLayer), leadOfCopy(copy)))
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
 * Returns whether a rewrite changes this copy. It changes every copy, except that an empty list of keys stays as it is
 * while there is no second version. An empty secondary then receives the primary token, unless the server is known to
 * reject an empty token (`isEmptyWhenIdle`), which makes it safe to leave the secondary empty.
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

/** Replaces a hash of the old value with a hash of `next`. Throws `managed_file_unsupported` if it cannot be hashed. */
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

/** Returns the text that precedes the value on its line, including what opens a list that is still empty. */
function leadOfCopy({ layer, from, opening }: Copy): string {
  return leadOf(layer.text, from) + (opening?.open ?? '');
}

/**
 * Returns the escapes to use at a copy. A key that moves into the list keeps the escapes that it had in a setting with
 * the same kind of quotes.
 */
function escapesOf(copy: Copy, copiesInLayer: readonly Copy[]): Escapes {
  const isAlike = (key: Copy): boolean =>
    !key.isList && !key.isComment && quoteOf(leadOfCopy(key)) === quoteOf(leadOfCopy(copy));
  return copy.isList ? { ...copiesInLayer.find(isAlike)?.escapes, ...copy.escapes } : copy.escapes;
}

/**
 * Returns the `path` to pass to `spell`, where `undefined` allows any character. Base64 text may contain JSON or a
 * script, so any character is allowed there only if the decoded text is a bare credential.
 */
function syntaxOf({ layer: { text, within }, from, to, user }: Copy, path: string | undefined): string | undefined {
  if (within === undefined) return path;
  const isFirst = /^(?:[\w.@-]*:)?$/.test(text.slice(0, from)) || (user?.from === 0 && user.to === from - 1);
  return isFirst && /^:?\s*$/.test(text.slice(to)) ? undefined : '';
}
