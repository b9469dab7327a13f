/** Finds the user of a login among a program's files, where it does not stand beside the password. */
import { type Copy, findCopies } from './copies.ts';
import { decodeOuter } from './layers.ts';
import { settingAt } from './names.ts';
import type { Value } from './value.ts';

export interface ProgramFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** The path under which the program sees it, if any. */
  readonly seenAs?: string | undefined;
}

/** The names of the copies in one file that change together with a copy in another. */
export interface Pairing {
  readonly users: readonly string[];
  readonly passwords: readonly string[];
}

/** The image of PostgreSQL reads it only at its first start, and needs no user with it. */
const OF_SERVER = 'POSTGRES_PASSWORD';
const REFERENCE = /\$\{?(\w+)/g;

/**
 * `variables` are those that the program gets from these files, so they show which user belongs to the password. The result
 * is by path. It is empty unless each variable with the password has a user, and each of those users has a place.
 */
export function pairLogin(
  variables: ReadonlyMap<string, string>,
  files: readonly ProgramFile[],
  values: readonly Value[],
): Map<string, Pairing> {
  const read = files.map((file) => {
    const copies = findCopies(file.content, { values, isUserPlace: () => true }).filter((one) => !one.isComment);
    return { ...file, copies, text: decodeOuter(file.content) };
  });
  const isOnlyPassword = ({ text }: { readonly text: string }): boolean =>
    values.some(({ secret }) => secret === text.trim());
  const opened = read.filter((file) => isOnlyPassword(file) && [...variables.values()].includes(file.seenAs ?? '\0'));
  const lines = [...variables].map(([name, text]) => {
    const file = opened.find(({ seenAs }) => seenAs === text);
    return file ? `${name.replace(/_*file$/i, '')}=${file.text.trim()}` : `${name}=${text}`;
  });
  const uses = findCopies(Buffer.from(lines.join('\n')), { values }).filter(
    (one) => one.user ?? one.setting !== OF_SERVER,
  );

  /** The setting itself, and the variables that its value names. */
  const sourcesOf = (setting: string): string[] => [
    setting,
    ...read.flatMap(({ text }) =>
      [...text.matchAll(REFERENCE)].flatMap(({ 1: name = '', index }) =>
        isSame(settingAt(text, index), setting) ? name : [],
      ),
    ),
  ];
  const userSources = uses.map(({ userSetting }) =>
    userSetting === undefined ? [] : sourcesOf(userSetting).filter((name, at) => at === 0 || /user|login/i.test(name)),
  );
  const isAmong = (names: readonly string[], setting = ''): boolean => names.some((name) => isSame(setting, name));
  const all = read.flatMap(({ copies }) => copies);
  const hasPlace = (names: readonly string[]): boolean =>
    all.some((copy) => isAmong(names, copy.isUser ? copy.setting : copy.userSetting));
  if (uses.length === 0 || !userSources.every(hasPlace)) return new Map();

  const passwordSources = [OF_SERVER, ...uses.flatMap(({ setting }) => sourcesOf(setting))];
  const pairings = read.map((file) => {
    const namesOf = (test: (copy: Copy) => boolean): string[] => file.copies.filter(test).map(({ name }) => name);
    const users = namesOf(({ isUser, setting }) => isUser === true && isAmong(userSources.flat(), setting));
    const passwords = namesOf(
      ({ isUser, user, setting }) => !isUser && !user && (opened.includes(file) || isAmong(passwordSources, setting)),
    );
    return [file.path, { users, passwords }] as const;
  });
  return new Map(pairings.filter(([, { users, passwords }]) => users.length + passwords.length > 0));
}

/** In a mapping on one line, a setting also has the name of that mapping. */
function isSame(inFile: string, setting: string): boolean {
  return inFile === setting || inFile.endsWith(` ${setting}`);
}
