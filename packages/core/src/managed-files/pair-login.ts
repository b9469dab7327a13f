/**
 * Finds the user name that belongs to a database password in a Docker Compose project, where the two can be in
 * different files. A rotation temporarily moves a program to a second login, so the agent must change the user and the
 * password together. `rollcall service connect` uses the result to record those settings. A "copy" is one occurrence of
 * the user or the password in a file.
 */
import { type Copy, findCopies } from './copies.ts';
import { namesNoDatabase } from './find-harm.ts';
import { decodeOuter } from './layers.ts';
import { settingAt } from './names.ts';
import type { Value } from './value.ts';

type Variables = ReadonlyMap<string, string>;

export interface ProjectFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** The path at which the service's container sees the file, if it is mounted. */
  readonly seenAs?: string | undefined;
}

/** A project's files, and the settings that Compose resolves from them. */
export interface Project {
  readonly files: readonly ProjectFile[];
  /** The variables of the service that is being connected. They show which user belongs to the password. */
  readonly variables: Variables;
  /** The settings of each other service, with the sources of its mounted secrets. */
  readonly others: ReadonlyMap<string, Variables>;
}

/** The names of the user and password copies in one file that must change together with a copy in another file. */
export interface Pairing {
  readonly users: readonly string[];
  readonly passwords: readonly string[];
}

interface ReadFile extends ProjectFile {
  readonly text: string;
  readonly copies: readonly Copy[];
}

/** The PostgreSQL image reads this variable only at its first start, and needs no user with it. */
const OF_SERVER = 'POSTGRES_PASSWORD';
const REFERENCE = /\$\{?(\w+)/g;

/**
 * Returns, by file path, the copies that make up the login. `values` are the login's versions.
 * Returns an empty map unless every variable with the password has a user, and every such user is set in a location
 * that serves only this login. It is also empty if the login specifies no database where one is needed, because
 * PostgreSQL would then take the changed user name as the database.
 */
export function pairLogin({ files, variables, others }: Project, values: readonly Value[]): Map<string, Pairing> {
  const read = files.map((file): ReadFile => {
    const copies = findCopies(file.content, { values, isUserPlace: () => true }).filter((one) => !one.isComment);
    return { ...file, copies, text: decodeOuter(file.content) };
  });
  const passwordFiles = read.filter(({ text }) => values.some(({ secret }) => secret === text.trim()));
  const opened = passwordFiles.filter(({ seenAs }) => [...variables.values()].some((text) => text === seenAs));
  // `uses` contains the service's copies of the password. For such a copy, `user` is the user name that was found with
  // it, if any, and `userSetting` is the setting that contains that name. (`isUser` instead marks a copy of the user
  // name alone.) The filter drops only a `POSTGRES_PASSWORD` that has no user.
  const uses = copiesIn(withContents(variables, opened), values).filter((one) => one.user ?? one.setting !== OF_SERVER);
  // For each use, list where its user can be set: the user's setting, and the variables that this setting refers to.
  // Only variables with `user` or `login` in their names count, because another one, such as `$APP_NAME`, may serve
  // other purposes too. If a user is set only in such a variable, it has no location, and the result is empty.
  const userSources = uses.map(({ userSetting: name }) =>
    name === undefined ? [] : [name, ...listReferences(read, name).filter((one) => /user|login/i.test(one))],
  );
  const all = read.flatMap(({ copies }) => copies);
  const hasUserLocation = (names: readonly string[]): boolean =>
    all.some((copy) => isAmong(names, copy.isUser ? copy.setting : copy.userSetting));
  const isUsable = (use: Copy): boolean => !namesNoDatabase(use.layer.text, use, use.value);
  if (uses.length === 0 || !userSources.every(hasUserLocation) || !uses.every(isUsable)) return new Map();

  // Another service can have a user of the same name with a different password, and that user must not change.
  const named = all.filter(({ isUser, setting }) => isUser && isAmong(userSources.flat(), setting));
  const servicesWithOtherPassword = [...others].filter(
    ([, own]) =>
      copiesIn(own, values).length === 0 &&
      !passwordFiles.some(({ path }) => [...own.values()].includes(path)) &&
      uses.some(({ userSetting = '', value }) => hasUser(own.get(userSetting) ?? '', value)),
  );
  const isOf = (service: string, { name }: Copy): boolean => name.startsWith(`services.${service}.`);
  if (servicesWithOtherPassword.some(([service]) => !named.some((copy) => isOf(service, copy)))) return new Map();
  const users = named.filter((copy) => !servicesWithOtherPassword.some(([service]) => isOf(service, copy)));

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

/** Returns the variables that the value of this setting refers to, as in `$NAME` or `${NAME}`. */
function listReferences(files: readonly ReadFile[], setting: string): string[] {
  return files.flatMap(({ text }) =>
    [...text.matchAll(REFERENCE)].flatMap(({ 1: name = '', index }) =>
      isAmong([setting], settingAt(text, index)) ? name : [],
    ),
  );
}

/**
 * Returns whether the setting is one of `names`. In a one-line mapping, a setting's name is prefixed with that of the
 * mapping.
 */
function isAmong(names: readonly string[], setting = ''): boolean {
  return names.some((name) => setting === name || setting.endsWith(` ${name}`));
}
