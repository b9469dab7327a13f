/**
 * Authenticates a request to this host from its headers alone, before the body is read. A caller presents a command
 * bearer in `Authorization`, which is specific to this host, or shared tokens in `X-Node-Token`, or both. Every
 * credential in the request must be valid: a valid one does not make up for an invalid one. A shared token does not
 * prove the host id that is sent with it in `X-Rollcall-Host`.
 *
 * A probe is a test request from the hub or this agent, marked with `X-Rollcall-Probe`.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { isHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Acceptance, AcceptedToken, DisabledToken } from './acceptance.ts';

export interface Caller {
  readonly authMethod: 'command' | 'shared-token';
  /** This host's id if the caller presented its command bearer, and otherwise `null`. */
  readonly host: string | null;
  /** The unverified host id that a caller sent with a shared token. */
  readonly declaredHost: string | null;
  readonly tokens: readonly AcceptedToken[];
  /** A probe from the hub or this agent receives a normal response, but does not count as a use of its tokens. */
  readonly isProbe: boolean;
}

/**
 * Returns the authenticated caller. Throws `unauthenticated` if a credential is invalid or there is none, if a header
 * occurs too often, if a command is not addressed to `host`, or if a request that is not a probe presents an `issued`
 * secret. `isOwnProbe` compares a nonce with this agent's probe nonce.
 */
export function authenticateCaller(
  rawHeaders: readonly string[],
  {
    host,
    acceptance,
    isOwnProbe,
    issued = [],
  }: {
    readonly host: string;
    readonly acceptance: Acceptance;
    readonly isOwnProbe: (nonce: string) => boolean;
    /** Secrets that an external system also knows, such as database passwords. Only a probe may present them. */
    readonly issued?: readonly string[] | undefined;
  },
): Caller {
  const claim = readClaim(rawHeaders);
  if (claim === undefined) throw new RollcallError('unauthenticated');
  const { authorization, claimedHost, presented, probe } = claim;
  const command = authorization === undefined ? undefined : acceptance.verifyCommand(bearerOf(authorization));
  const tokens = presented.map((text) => acceptance.verifyToken(text));
  const isProbe = probe !== undefined && ((command !== undefined && probe === HUB_PROBE) || isOwnProbe(probe));
  if (!isProbe && tokens.some(({ secret }) => issued.includes(secret))) throw new RollcallError('unauthenticated');
  if (command === undefined) {
    if (tokens.length === 0) throw new RollcallError('unauthenticated');
    const declaredHost = isHostId(claimedHost) ? claimedHost : null;
    return { authMethod: 'shared-token', host: null, declaredHost, tokens, isProbe };
  }
  // Reject a command that is addressed to another host.
  if (claimedHost !== host) throw new RollcallError('unauthenticated');
  return { authMethod: 'command', host, declaredHost: null, tokens, isProbe };
}

/** A refused caller, with any disabled token versions that it sent. */
export interface RefusedCaller {
  readonly host: null;
  readonly declaredHost: string | null;
  readonly tokens: readonly DisabledToken[];
  readonly isProbe: boolean;
}

/**
 * Describes the caller of a refused request, so that the use of a disabled version can be reported. `tokens` is empty
 * if it sent none. Call this for every refused request, so that all refusals take the same code path.
 */
export function recognizeRefused(
  rawHeaders: readonly string[],
  { host, acceptance, isOwnProbe }: Parameters<typeof authenticateCaller>[1],
): RefusedCaller {
  const { presented = [], claimedHost, probe, authorization } = readClaim(rawHeaders) ?? {};
  const isFromHub = () => claimedHost === host && isCommand(acceptance, authorization);
  return {
    host: null,
    declaredHost: isHostId(claimedHost) ? claimedHost : null,
    tokens: presented.flatMap((text) => acceptance.findDisabled(text) ?? []),
    isProbe: probe !== undefined && (isOwnProbe(probe) || (probe === HUB_PROBE && isFromHub())),
  };
}

function isCommand(acceptance: Acceptance, authorization: string | undefined): boolean {
  try {
    acceptance.verifyCommand(bearerOf(authorization ?? ''));
    return true;
  } catch (error) {
    if (isRollcallError(error, 'unauthenticated')) return false;
    throw error;
  }
}

/** Marks a probe from the hub. Counts only together with a valid command bearer. */
const HUB_PROBE = '1';

/** The unverified contents of a request's authentication headers. */
interface Claim {
  authorization?: string;
  claimedHost?: string;
  probe?: string;
  readonly presented: string[];
}

/**
 * Extracts the authentication headers, or returns `undefined` if one occurs too often. It uses the raw headers, because
 * Node drops or joins duplicates.
 */
function readClaim(rawHeaders: readonly string[]): Claim | undefined {
  const claim: Claim = { presented: [] };
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const value = rawHeaders[at + 1] as string;
    switch ((rawHeaders[at] as string).toLowerCase()) {
      case 'authorization':
        if (claim.authorization !== undefined) return undefined;
        claim.authorization = value;
        break;
      case 'x-rollcall-host':
        if (claim.claimedHost !== undefined) return undefined;
        claim.claimedHost = value;
        break;
      case 'x-rollcall-probe':
        if (claim.probe !== undefined) return undefined;
        claim.probe = value;
        break;
      case 'x-node-token':
        if (claim.presented.length === limits.presentedTokens) return undefined;
        claim.presented.push(value);
        break;
    }
  }
  return claim;
}

/**
 * Returns the token of a `Bearer` header. For any other scheme, returns an empty string, which matches no credential.
 */
function bearerOf(authorization: string): string {
  return authorization.startsWith('Bearer ') ? authorization.slice('Bearer '.length) : '';
}
