/** Finds the user of a login among the files of a Compose project, where it does not stand beside the password. */
import { type Copy, findCopies } from './copies.ts';
import { namesNoDatabase } from './find-harm.ts';
import { decodeOuter } from './layers.ts';
import { settingAt } from './names.ts';
import type { Value } from './value.ts';

type Variables = ReadonlyMap<string, string>;

export interface ProjectFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** The path under which the service sees it, if any. */
  readonly seenAs?: string | undefined;
}

/** What Compose makes of those files. */
export interface Project {
  readonly files: readonly ProjectFile[];
  /** Those of the service. They show which user belongs to the password. */
  readonly variables: Variables;
  /** The settings of each other service, with the sources of its mounted secrets. */
  readonly others: ReadonlyMap<string, Variables>;
}

/** The names of the copies in one file that change together with a copy in another. */
export interface Pairing {
  readonly users: readonly string[];
  readonly passwords: readonly string[];
}

interface ReadFile extends ProjectFile {
  readonly text: string;
  readonly copies: readonly Copy[];
}

/** The image of PostgreSQL reads it only at its first start, and needs no user with it. */
const OF_SERVER = 'POSTGRES_PASSWORD';
const REFERENCE = /\$\{?(\w+)/g;

/** By path. Empty unless each variable with the password has a user, and each of those users has a place that serves only this login. */
export function pairLogin({ files, variables, others }: Project, values: readonly Value[]): Map<string, Pairing> {
  const read = files.map((file): ReadFile => {
    const copies = findCopies(file.content, { values, isUserPlace: () => true }).filter((one) => !one.isComment);
    return { ...file, copies, text: decodeOuter(file.content) };
  });
  const bare = read.filter(({ text }) => values.some(({ secret }) => secret === text.trim()));
  const opened = bare.filter(({ seenAs }) => [...variables.values()].some((text) => text === seenAs));
  const uses = copiesIn(withContents(variables, opened), values).filter((one) => one.user ?? one.setting !== OF_SERVER);
  const userSources = uses.map(({ userSetting: name }) =>
    name === undefined ? [] : [name, ...listReferences(read, name).filter((one) => /user|login/i.test(one))],
  );
  const all = read.flatMap(({ copies }) => copies);
  const hasPlace = (names: readonly string[]): boolean =>
    all.some((copy) => isAmong(names, copy.isUser ? copy.setting : copy.userSetting));
  const isUsable = (use: Copy): boolean => !namesNoDatabase(use.layer.text, use, use.value);
  if (uses.length === 0 || !userSources.every(hasPlace) || !uses.every(isUsable)) return new Map();

  // Another service can have a user of the same name with another password.
  const named = all.filter(({ isUser, setting }) => isUser && isAmong(userSources.flat(), setting));
  const strangers = [...others].filter(
    ([, own]) =>
      copiesIn(own, values).length === 0 &&
      !bare.some(({ path }) => [...own.values()].includes(path)) &&
      uses.some(({ userSetting = '', value }) => hasUser(own.get(userSetting) ?? '', value)),
  );
  const isOf = (service: string, { name }: Copy): boolean => name.startsWith(`services.${service}.`);
  if (strangers.some(([service]) => !named.some((copy) => isOf(service, copy)))) return new Map();
  const users = named.filter((copy) => !strangers.some(([service]) => isOf(service, copy)));

  const passwordSources = [OF_SERVER, ...uses.flatMap(({ setting }) => [setting, ...listReferences(read, setting)])];
  const pairings = read.map((file): [string, Pairing] => {
    const namesOf = (test: (copy: Copy) => boolean): string[] => file.copies.filter(test).map(({ name }) => name);
    const isPassword = ({ isUser, user, setting }: Copy): boolean =>
      !isUser && !user && (opened.includes(file) || isAmong(passwordSources, setting));
    return [file.path, { users: namesOf((copy) => users.includes(copy)), passwords: namesOf(isPassword) }];
  });
  return new Map(pairings.filter(([, one]) => one.users.length + one.passwords.length > 0));
}

function hasUser(text: string, { user }: Value): boolean {
  return text === user || text.includes(`://${user}:`) || text.includes(`=${user}`);
}

function copiesIn(variables: Variables, values: readonly Value[]): Copy[] {
  return findCopies(Buffer.from([...variables].map((pair) => pair.join('=')).join('\n')), { values });
}

/** Turns `NAME_FILE=PATH` into `NAME=CONTENT`. */
function withContents(variables: Variables, files: readonly ReadFile[]): Variables {
  return new Map(
    [...variables].map(([name, text]) => {
      const file = files.find(({ seenAs }) => seenAs === text);
      return file ? [name.replace(/_*file$/i, ''), file.text.trim()] : [name, text];
    }),
  );
}

/** The variables that the value of this setting names. */
function listReferences(files: readonly ReadFile[], setting: string): string[] {
  return files.flatMap(({ text }) =>
    [...text.matchAll(REFERENCE)].flatMap(({ 1: name = '', index }) =>
      isAmong([setting], settingAt(text, index)) ? name : [],
    ),
  );
}

/** In a mapping on one line, a setting also has the name of that mapping. */
function isAmong(names: readonly string[], setting = ''): boolean {
  return names.some((name) => setting === name || setting.endsWith(` ${name}`));
}
