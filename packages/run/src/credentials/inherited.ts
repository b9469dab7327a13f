/**
 * A unit loads a managed file into variables, and some have the secret under a name that Rollcall does not set. The wrapper
 * keeps those with a stand-in, so that it has no stray copy, and gives each process its own version there.
 */
import { findCopies, rewrite, valueIn } from '@rollcall/core/internal/managed-files';
import type { StandIn } from '../plan.ts';
import type { Credential } from './environment.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

const SEPARATOR = '\0\n';

/** `tokens` has the accepted versions of each secret. */
export function withStandIns(
  variables: Variables,
  tokens: readonly (readonly string[])[],
): { readonly variables: Variables; readonly standIns: StandIn[] } {
  let text = toText(variables);
  const standIns = tokens.map((accepted, at) => {
    const sought = { values: accepted.map(valueIn) };
    const copies = findCopies(text, sought);
    const value = { secret: `rollcall0stand0in${at}`, user: copies[0]?.words[0]?.user ?? '' };
    text = rewrite(text, sought, value);
    return { ...value, escapes: copies.map(({ escapes }) => escapes) };
  });
  return { variables: fromText(text), standIns };
}

export function withVersions(
  variables: Variables,
  standIns: readonly StandIn[],
  credentials: readonly Credential[],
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
