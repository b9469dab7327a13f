/** The user of a login as a place of its own, for a program that gets the password from another file. */
import { isInComment } from './find-user.ts';
import { type Earlier, leadOf, type Word } from './find-words.ts';
import { findSpelled } from './spelling.ts';
import type { Value } from './value.ts';

/** No other name has these parentheses, so such a place never gets the password. */
const NAME_SUFFIX = ' (user)';
/** A user is the whole value of a setting or of a variable's default, or stands in a URL before a variable. */
const BEFORE = /(?:[=:]\s*["']?|:\/\/|\$\{\w+:?-)$/;
const AFTER = /^(?:[\s"',&}]|:\$|$)/;

export function nameOfUser(name: string): string {
  return name + NAME_SUFFIX;
}

export function namesUser(name: string): boolean {
  return name.endsWith(NAME_SUFFIX);
}

export function hasOnlyUsers(places: readonly { readonly name: string }[] = []): boolean {
  return places.length > 0 && places.every(({ name }) => namesUser(name));
}

/** The hub chooses the user, and must not reach the text around it. */
export function isPlainUser(user: string): boolean {
  return /^\w[\w.-]*$/.test(user);
}

/** Each value that could be one of these users. Only the name of its setting can tell. */
export function findUsers(text: string, known: readonly Pick<Value | Earlier, 'user'>[]): Word[] {
  return [...new Set(known.map(({ user }) => user))]
    .filter(isPlainUser)
    .flatMap((user) => findSpelled(text, user).map((found) => ({ ...found, value: { secret: '', user } })))
    .filter(({ from, to }) => BEFORE.test(leadOf(text, from)) && AFTER.test(text.slice(to, to + 2)))
    .filter(({ from }) => !isInComment(text, from))
    .sort((a, b) => a.from - b.from);
}
