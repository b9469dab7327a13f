/**
 * Determines which credentials a host accepts from callers. The input is the host's assignments, in which the hub lists
 * the versions of each secret to accept and send. There are two kinds of credentials: shared tokens, which many hosts
 * send, and command bearers (`rcc_…`), which are specific to this host and come with its assignment of the master key.
 */

import { hash } from 'node:crypto';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { encodeToken } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { createRedactor } from '@rollcall/core/search';
import type { TokenRole } from '@rollcall/core/verify';

export interface AcceptedToken {
  readonly secret: string;
  readonly version: number;
  /** Relative to this host's assignment: the version that the host sends is `current`. */
  readonly role: TokenRole;
}

/** A disabled version that a caller still sent. It is refused like any wrong token. */
export interface DisabledToken {
  readonly secret: string;
  readonly version: number;
  readonly role: 'disabled';
}

/** The credentials that a host accepts. Lookups ignore whitespace around the presented text. */
export interface Acceptance {
  /** No credential is accepted, so every request is refused. */
  readonly isEmpty: boolean;
  readonly tokens: readonly AcceptedToken[];
  /** Returns the secret and version of an accepted shared token. Throws `unauthenticated` for any other text. */
  verifyToken(presented: string): AcceptedToken;
  /** Looks up a disabled version, so that its caller can be reported. Returns `undefined` for unknown tokens. */
  findDisabled(presented: string): DisabledToken | undefined;
  /** Returns the master key version of an accepted command bearer. Throws `unauthenticated` for any other text. */
  verifyCommand(presented: string): { readonly version: number };
}

/** The secret name of the fleet's master key. */
export const MASTER = 'master';

/** Builds the lookup tables for these assignments. The result does not follow later changes to them. */
export function createAcceptance(assignments: ReadonlyMap<string, Assignment>): Acceptance {
  const tokens = [...assignments.values()]
    .filter(({ secret }) => secret !== MASTER)
    .flatMap((one) => readTokens(one, one.accept));
  const commands = commandsOf(assignments.get(MASTER));
  const tokenByDigest = byDigest(tokens);
  const disabledByDigest = byDigest([...assignments.values()].flatMap(disabledOf));
  const commandByDigest = byDigest(commands);
  return {
    isEmpty: tokens.length + commands.length === 0,
    tokens: tokens.map(([, token]) => token),
    verifyToken: (text) => find(tokenByDigest, text),
    findDisabled: (text) => disabledByDigest.get(hash('sha256', text.trim())),
    verifyCommand: (text) => find(commandByDigest, text),
  };
}

/**
 * Returns the value of the shared token that the host sends, or `undefined` if there is none, as for the master key.
 */
export function presentedToken({ secret, accept, send }: Assignment): string | undefined {
  if (secret === MASTER) return undefined;
  const value = accept.find(({ version }) => version === send)?.value;
  return value === undefined || 'keys' in value ? undefined : decodeUtf8(value.reveal());
}

function roleOf(version: number, send: number): TokenRole {
  if (version === send) return 'current';
  return version > send ? 'next' : 'retiring';
}

type Accepted<Of> = readonly [text: string, of: Of];

/** Returns a map from each token's SHA-256 digest to its data, so that lookup time reveals nothing about a token. */
export function byDigest<Of>(accepted: readonly Accepted<Of>[]): ReadonlyMap<string, Of> {
  return new Map(accepted.map(([text, of]) => [hash('sha256', text), of]));
}

function find<Of>(accepted: ReadonlyMap<string, Of>, presented: string): Of {
  const found = accepted.get(hash('sha256', presented.trim()));
  if (found === undefined) throw new RollcallError('unauthenticated');
  return found;
}

/** Returns an assignment's shared tokens with their values. Skips empty values, which would match a missing token. */
export function readTokens(
  { secret, send }: Assignment,
  versions: Assignment['accept'],
): readonly Accepted<AcceptedToken>[] {
  return versions.flatMap(({ version, value }): readonly Accepted<AcceptedToken>[] => {
    const text = 'keys' in value ? '' : (decodeUtf8(value.reveal()) ?? '').trim();
    return text === '' ? [] : [[text, { secret, version, role: roleOf(version, send) }]];
  });
}

/** Returns a function that redacts this host's accepted and disabled shared tokens in a text. */
export function redactorOf(assignments: ReadonlyMap<string, Assignment>): (text: string) => string {
  const tokens = [...assignments.values()].flatMap((one) => readTokens(one, [...one.accept, ...(one.refuse ?? [])]));
  return createRedactor(tokens.map(([text]) => text));
}

function disabledOf(assignment: Assignment): readonly Accepted<DisabledToken>[] {
  return readTokens(assignment, assignment.refuse ?? []).map(([text, token]) => [text, { ...token, role: 'disabled' }]);
}

function commandsOf(master: Assignment | undefined): readonly Accepted<{ readonly version: number }>[] {
  return (master?.accept ?? []).flatMap(({ version, value }): readonly Accepted<{ readonly version: number }>[] => {
    const key = 'keys' in value ? value.keys['command'] : undefined;
    return key === undefined ? [] : [[encodeToken('rcc', key.reveal()), { version }]];
  });
}
