/**
 * Handles copies of a secret in the environment that the wrapper (the `rollcall run` process) inherits. A systemd unit
 * can load a managed file (a file in which the agent replaces the secret) into variables, some of which contain the
 * secret under a name that Rollcall does not set. The wrapper replaces those copies with a placeholder, the "stand-in",
 * so that it keeps no stray copy. For each process, it replaces the stand-in with that process's version.
 *
 * In a `SharedFile`, `places` lists the settings that the agent rewrites, and `left` those that it leaves unchanged.
 */
import {
  type Copy,
  findCopies,
  isNamedAsKey,
  mask,
  namesSetting,
  recognizeEarlier,
  rewrite,
  type SharedFile,
  type Value,
  valueIn,
} from '@rollcall/core/internal/managed-files';
import { fieldsOf } from '@rollcall/core/issuers';
import type { RunPlan, StandIn } from '../plan.ts';
import { type Credential, environmentOf } from './environment.ts';
import { MARK_VARIABLE } from './marks.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

export interface KnownSecret {
  /** The accepted values of the secret. */
  readonly values: readonly Value[];
  /** The agent's descriptions of the secret's managed files. */
  readonly managed?: readonly SharedFile[] | undefined;
}

const SEPARATOR = '\0\n';

/**
 * Returns the names of the credential's variables that Rollcall must not set. The list is empty for a plain token, and
 * for a login that the program does not already receive from its own variables or files. Otherwise, Rollcall sets only
 * the missing variables that the arguments refer to. The reason is that a host may use the login with an address other
 * than the imported one, such as that of a replica.
 */
export function findOmitted(
  credential: Credential,
  known: KnownSecret,
  { variables, files, command }: { variables: Variables; files: readonly Buffer[]; command: readonly string[] },
): string[] {
  if (fieldsOf(credential.token) === undefined) return [];
  const names = Object.keys(environmentOf([credential], undefined)).filter((name) => name !== MARK_VARIABLE);
  const containsSecret = (text: Buffer): boolean => findCopies(text, known).length > 0;
  // A file counts only if none of these variables is inherited. An inherited variable without a recognized copy has an
  // unknown version, and must be overwritten.
  const isSupplied =
    findFollowing(toText(variables), known).length > 0 ||
    (files.some(containsSecret) && !names.some((name) => name in variables));
  const isNeeded = (name: string): boolean => !(name in variables) && command.join().includes(`{rollcall:${name}}`);
  return isSupplied ? names.filter((name) => !isNeeded(name)) : [];
}

/**
 * Returns `variables` with each copy that should follow rotations replaced by a stand-in, and the stand-in of each
 * secret.
 */
export function withStandIns(
  variables: Variables,
  secrets: readonly KnownSecret[],
): { readonly variables: Variables; readonly standIns: StandIn[] } {
  let text = toText(variables);
  const standIns = secrets.map((known, at) => {
    const copies = findFollowing(text, known);
    const value = { secret: `rollcall0stand0in${at}`, user: copies[0]?.value.user ?? '' };
    text = mask(text, copies, value.secret);
    return { ...value, escapes: copies.map(({ escapes }) => escapes) };
  });
  return { variables: fromText(text), standIns };
}

/**
 * Returns `variables` with each stand-in replaced by the value of the credential at the same index, escaped like the
 * original copy.
 */
export function withVersions(
  variables: Variables,
  standIns: readonly StandIn[],
  credentials: readonly Pick<Credential, 'token' | 'only'>[],
): Variables {
  let text = toText(variables);
  for (const [at, standIn] of standIns.entries()) {
    const { token, only } = credentials[at] as Credential;
    const copies = findCopies(text, { values: [standIn] }).map((copy, index) => ({
      ...copy,
      escapes: standIn.escapes[index] ?? {},
    }));
    text = rewrite(text, copies, {}, valueIn(only?.token ?? token));
  }
  return fromText(text);
}

/**
 * Returns whether a running wrapper would keep replacing a variable that the managed file is about to leave unchanged.
 * That can happen because the wrapper chose its stand-ins when it started. The result is always true for a wrapper of
 * 0.5.0, whose secrets list no files, because it also waits until every copy in the file has changed.
 */
export function ignoresLeft(
  { secrets, standIns = [] }: Pick<RunPlan, 'secrets' | 'standIns'>,
  variables: Variables,
  { places, left }: Pick<SharedFile, 'places' | 'left'>,
): boolean {
  if (secrets.some(({ files }) => files === undefined)) return true;
  const names = places.map(({ name }) => name);
  return findCopies(toText(variables), { values: standIns }).some(({ setting }) => isLeft(setting, names, left));
}

/** Returns whether `left` covers the setting. An exact match in `places` overrides a match in another section. */
function isLeft(setting: string, places: readonly string[], left: readonly string[]): boolean {
  return namesSetting(left, setting) && (!places.includes(setting) || left.includes(setting));
}

/**
 * Returns the managed files as they apply to a program whose own files are `paths`. A setting that the agent rewrites
 * in one of those files follows rotations, even if another file leaves a setting of that name unchanged.
 */
export function seenBy(paths: readonly string[], managed: readonly SharedFile[]): SharedFile[] {
  const own = managed.filter(({ path }) => paths.includes(path));
  const places = own.flatMap((file) => file.places.map(({ name }) => name));
  return managed.map((file) =>
    own.includes(file) ? file : { ...file, left: file.left.filter((name) => !places.includes(name)) },
  );
}

/**
 * Returns the copies of the secret in the environment `text` that should follow rotations. A variable is excluded if a
 * managed file leaves it unchanged, or if its name suggests a key that merely has the same value and no managed file
 * rewrites it. Without managed files, all copies are returned.
 */
function findFollowing(text: Buffer, { values, managed = [] }: KnownSecret): Copy[] {
  const earlier = Object.entries(fromText(text)).flatMap(([name, value = '']) =>
    managed.flatMap((file) => recognizeEarlier(name, value, file)),
  );
  const places = managed.flatMap((file) => file.places.map(({ name }) => name));
  const left = managed.flatMap((file) => file.left);
  return findCopies(text, { values, earlier }).filter((copy) => {
    if (managed.length === 0) return true;
    if (namesSetting(left, copy.setting)) return !isLeft(copy.setting, places, left);
    return namesSetting(places, copy.setting) || !isNamedAsKey(copy);
  });
}

function toText(variables: Variables): Buffer {
  const names = Object.keys(variables).sort();
  return Buffer.from(names.map((name) => `${name}=${variables[name]}${SEPARATOR}`).join(''));
}

function fromText(text: Buffer): Variables {
  const lines = text.toString().split(SEPARATOR).slice(0, -1);
  return Object.fromEntries(lines.map((line) => line.split(/=(.*)/s, 2)));
}
