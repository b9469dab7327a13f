/** Finds the user that belongs to a password. The same word often names the database, or the user of another login. */
import { namesFor } from '../issuers/field-names.ts';
import { leadOf, nameAt } from './places.ts';
import { findSpelled, type Spelled } from './spelling.ts';

const OPTION = /^(?:-u|-U|--user|--username)$/;
const OF_SYSTEM = /\b(?:sudo|runuser)\s+(?:-\w\s+)*-u\s*$/;
const COMMENT = /^\s*(?:#|;|\/\/)/;
const SECTION = /^\s*(?:\[|---|- )/;

/**
 * The first rule with a match decides. Returns `undefined` unless it has exactly one. `users` are those of all versions,
 * because a tool may write back only the user or only the password.
 */
export function findUser(text: string, password: Spelled, users: readonly string[]): Spelled | undefined {
  const candidates = [...new Set(users)]
    .flatMap((user) => (user === '' ? [] : findSpelled(text, user)))
    .filter(
      ({ from, to }) =>
        (to <= password.from || from >= password.to) &&
        !/[\w.-]/.test(text.charAt(to)) &&
        /(?:^|[^\w.-]|\s-[uU]|:-)$/.test(leadOf(text, from)) &&
        isInComment(text, from) === isInComment(text, password.from),
    );
  const name = nameAt(text, password.from);
  const isSetting = ({ from }: Spelled): boolean =>
    (['user', 'id'] as const).some((role) => namesFor(role, { [nameAt(text, from)]: '' }, name).length > 0);
  const isOption = ({ from }: Spelled): boolean =>
    OPTION.test(nameAt(text, from)) && !OF_SYSTEM.test(leadOf(text, from));
  const linesTo = ({ from }: Spelled): string[] => linesBetween(text, from, password.from);
  const rules: readonly ((user: Spelled) => boolean)[] = [
    ({ to }) => to + 1 === password.from && text[to] === ':',
    (user) => (isSetting(user) || isOption(user)) && linesTo(user).length === 1,
    (user) => isSetting(user) && isOneSection(linesTo(user)),
    isOption,
  ];
  const [user, another] = rules.map((rule) => candidates.filter(rule)).find(({ length }) => length > 0) ?? [];
  return another === undefined ? user : undefined;
}

export function isInComment(text: string, at: number): boolean {
  return COMMENT.test(leadOf(text, at));
}

function linesBetween(text: string, a: number, b: number): string[] {
  const [from, to] = [Math.min(a, b), Math.max(a, b)];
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
