/** Finds the user that belongs to a password. The same word often names the database, or the user of another login. */
import { RollcallError } from '../errors.ts';
import { namesFor } from '../secret-kinds/issued-login/field-names.ts';
import { leadOf, nameAt } from './find-words.ts';
import { findSpelled, type Spelled } from './spelling.ts';

const MAX_MENTIONS = 500;
const OPTION = /^(?:-u|-U|--user|--username)$/;
/** These name a user of the operating system. */
const OF_SYSTEM = /\b(?:sudo|runuser|exec|run)\s+(?:--?\w+\s+)*(?:-u|--user)[\s=]*$|^User=$/;
const COMMENT = /^\s*(?:#|;|\/\/)/;
const SECTION = /^\s*(?:\[|---|- )/;

/**
 * The first rule with a match decides. Returns `undefined` unless it has exactly one. `users` are those of all versions,
 * because a tool may write back only the user or only the password.
 */
export function findUser(text: string, password: Spelled, users: readonly string[]): Spelled | undefined {
  const mentions = [...new Set(users)].flatMap((user) => findMentions(text, password, user));
  const linesTo = ({ from }: Spelled): string[] => linesBetween(text, from, password.from);
  const rules: readonly ((user: Mention) => boolean)[] = [
    ({ to }) => to + 1 === password.from && text[to] === ':',
    (user) => (user.isSetting || user.isOption) && linesTo(user).length === 1,
    (user) => user.isSetting && isOneSection(linesTo(user)),
    (user) => user.isOption,
  ];
  const [user, another] = rules.map((rule) => mentions.filter(rule)).find(({ length }) => length > 0) ?? [];
  return another === undefined ? user : undefined;
}

/** The places that name this user without a password of their own, so that they may rely on this one. */
export function findUnpaired(text: string, password: Spelled, user: string): Spelled[] {
  const hasPassword = ({ from }: Spelled): boolean =>
    findSpelled(text, nameAt(text, password.from)).some(({ to }) => isOneSection(linesBetween(text, from, to)));
  const isInUrl = ({ from, to }: Spelled): boolean => text.endsWith('://', from) && text.startsWith(':$', to);
  return findMentions(text, password, user).filter(
    (one) => one.isOption || isInUrl(one) || (one.isSetting && !hasPassword(one)),
  );
}

interface Mention extends Spelled {
  /** Its name matches that of the password. */
  readonly isSetting: boolean;
  readonly isOption: boolean;
}

function findMentions(text: string, password: Spelled, user: string): Mention[] {
  const ofPassword = nameAt(text, password.from);
  const all = user === '' ? [] : findSpelled(text, user).filter(({ to }) => !/[\w.-]/.test(text.charAt(to)));
  if (all.length > MAX_MENTIONS)
    throw new RollcallError('managed_file_unsupported', {
      cause: `the user name occurs more than ${MAX_MENTIONS} times`,
    });
  return all.flatMap((found) => {
    const { from, to } = found;
    const lead = leadOf(text, from);
    const name = nameAt(text, from);
    const isWord = /(?:^|[^\w.-]|\s-[uU]|:-)$/.test(lead);
    const isApart = to <= password.from || from >= password.to;
    if (!isWord || !isApart || OF_SYSTEM.test(lead) || COMMENT.test(lead) !== isInComment(text, password.from))
      return [];
    const isSetting = (['user', 'id'] as const).some((role) => namesFor(role, { [name]: '' }, ofPassword).length > 0);
    return { ...found, isSetting: isSetting && ofPassword !== '', isOption: OPTION.test(name) };
  });
}

export function isInComment(text: string, at: number): boolean {
  return COMMENT.test(leadOf(text, at));
}

function linesBetween(text: string, a: number, b: number): string[] {
  const from = Math.min(a, b);
  const to = Math.max(a, b);
  return (leadOf(text, from) + text.slice(from, to)).split(/[\r\n]+/);
}

/** A heading or a line with less indentation begins another section. */
function isOneSection([first = '', ...others]: readonly string[]): boolean {
  const depthOf = (line: string): number => line.search(/[^\s-]/);
  const settings = others.filter((line) => line.trim() !== '' && !COMMENT.test(line));
  return (
    depthOf(others.at(-1) ?? first) === depthOf(first) &&
    settings.every((line) =>
      SECTION.test(line) ? line.search(/\S/) > depthOf(first) : depthOf(line) >= depthOf(first),
    )
  );
}
