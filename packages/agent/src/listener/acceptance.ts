/** Which credentials a host accepts from callers, according to its assignments: shared tokens, and the hub's command bearers. */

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

export interface Acceptance {
  /** No credential is accepted, so every request is refused. */
  readonly isEmpty: boolean;
  readonly tokens: readonly AcceptedToken[];
  /** Throws `unauthenticated`, as does `verifyCommand`. */
  verifyToken(presented: string): AcceptedToken;
  /** Looks up a disabled version, so that its caller can be reported. Returns `undefined` for unknown tokens. */
  findDisabled(presented: string): DisabledToken | undefined;
  /** `presented`: the text of a command bearer, `rcc_…`. */
  verifyCommand(presented: string): { readonly version: number };
}

export const MASTER = 'master';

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

/** The shared token that a host sends; `undefined` for an assignment of the master key. */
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

/** Indexes by digest, so that lookup time reveals nothing about a token. */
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

/** Removes the accepted and disabled shared tokens of this host from a text. */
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
