/**
 * A unit loads a managed file into variables, and some have the secret under a name that Rollcall does not set. The wrapper
 * keeps those with a stand-in, so that it has no stray copy, and gives each process its own version there.
 */
import { findCopies, mask, rewrite, type Sought, valueIn } from '@rollcall/core/internal/managed-files';
import { fieldsOf } from '@rollcall/core/issuers';
import type { StandIn } from '../plan.ts';
import { type Credential, environmentOf } from './environment.ts';
import { MARK_VARIABLE } from './marks.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

const SEPARATOR = '\0\n';

/**
 * A host may use a login with another address than the import had, such as that of a replica. So if the program already gets
 * the login from its variables or files, Rollcall sets only the missing variables that its arguments need.
 */
export function findOmitted(
  credential: Credential,
  sought: Sought,
  { variables, files, command }: { variables: Variables; files: readonly Buffer[]; command: readonly string[] },
): string[] {
  if (fieldsOf(credential.token) === undefined) return [];
  const names = Object.keys(environmentOf([credential], undefined)).filter((name) => name !== MARK_VARIABLE);
  const hasIt = (text: Buffer): boolean => findCopies(text, sought).length > 0;
  // Otherwise an inherited variable has an unknown version, and must not stay.
  const isSupplied = hasIt(toText(variables)) || (files.some(hasIt) && !names.some((name) => name in variables));
  const isNeeded = (name: string): boolean => !(name in variables) && command.join().includes(`{rollcall:${name}}`);
  return isSupplied ? names.filter((name) => !isNeeded(name)) : [];
}

/** `secrets` has the known versions of each secret. */
export function withStandIns(
  variables: Variables,
  secrets: readonly Sought[],
): { readonly variables: Variables; readonly standIns: StandIn[] } {
  let text = toText(variables);
  const standIns = secrets.map((sought, at) => {
    const copies = findCopies(text, sought);
    const value = { secret: `rollcall0stand0in${at}`, user: copies[0]?.words[0]?.user ?? '' };
    text = mask(text, sought, value.secret);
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
    text = rewrite(text, { values: [standIn], escapes: standIn.escapes }, valueIn(only?.token ?? token));
  }
  return fromText(text);
}

function toText(variables: Variables): Buffer {
  const names = Object.keys(variables).sort();
  return Buffer.from(names.map((name) => `${name}=${variables[name]}${SEPARATOR}`).join(''));
}

function fromText(text: Buffer): Variables {
  const lines = text.toString().split(SEPARATOR).slice(0, -1);
  return Object.fromEntries(lines.map((line) => line.split(/=(.*)/s, 2)));
}
