/**
 * A unit loads a managed file into variables, and some have the secret under a name that Rollcall does not set. The wrapper
 * keeps those with a stand-in, so that it has no stray copy, and gives each process its own version there.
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
  readonly values: readonly Value[];
  readonly managed?: readonly SharedFile[] | undefined;
}

const SEPARATOR = '\0\n';

/**
 * A host may use a login with another address than the import had, such as that of a replica. So if the program already gets
 * the login from its variables or files, Rollcall sets only the missing variables that its arguments need.
 */
export function findOmitted(
  credential: Credential,
  known: KnownSecret,
  { variables, files, command }: { variables: Variables; files: readonly Buffer[]; command: readonly string[] },
): string[] {
  if (fieldsOf(credential.token) === undefined) return [];
  const names = Object.keys(environmentOf([credential], undefined)).filter((name) => name !== MARK_VARIABLE);
  const hasIt = (text: Buffer): boolean => findCopies(text, known).length > 0;
  // Otherwise an inherited variable has an unknown version, and must not stay.
  const isSupplied =
    findFollowing(toText(variables), known).length > 0 ||
    (files.some(hasIt) && !names.some((name) => name in variables));
  const isNeeded = (name: string): boolean => !(name in variables) && command.join().includes(`{rollcall:${name}}`);
  return isSupplied ? names.filter((name) => !isNeeded(name)) : [];
}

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
 * Whether a running wrapper would keep changing what the managed file is about to leave alone. It chose its stand-ins when
 * it started. One of 0.5.0, whose secrets name no files, also waits until each copy in the file has changed.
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

function isLeft(setting: string, places: readonly string[], left: readonly string[]): boolean {
  return namesSetting(left, setting) && (!places.includes(setting) || left.includes(setting));
}

/** `paths` are the program's own files. What is a place there follows, whatever another file leaves out. */
export function seenBy(paths: readonly string[], managed: readonly SharedFile[]): SharedFile[] {
  const own = managed.filter(({ path }) => paths.includes(path));
  const places = own.flatMap((file) => file.places.map(({ name }) => name));
  return managed.map((file) =>
    own.includes(file) ? file : { ...file, left: file.left.filter((name) => !places.includes(name)) },
  );
}

/** A variable keeps its value if a managed file leaves it alone, or if it may be a key that only has the same value. */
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
