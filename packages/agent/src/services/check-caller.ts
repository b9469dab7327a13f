/**
 * Handles the check call, `GET /v1/check`: a service or its proxy forwards the headers of a request that it received,
 * and the agent answers whether the caller is authenticated.
 *
 * A caller can present a shared token (a secret that many hosts send), a host token (which identifies one host, and
 * which the hub verifies), or a JWT-SVID (which proves a SPIFFE ID). Each use of a shared token is counted by version,
 * so that the hub knows who still sends an old one.
 */

import { hash } from 'node:crypto';
import { errorTable } from '@rollcall/core/errors';
import { isHostId } from '@rollcall/core/keys';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import { type TokenFileConfig, unauthenticatedBody } from '@rollcall/protocol';
import {
  basicPassword,
  type CallerAddress,
  plainAddress,
  queryValues,
  type TokenPlacement,
} from '@rollcall/protocol/internal/network';
import type { VerifiedJwt, VerifyJwt } from '../identities/verify-jwt.ts';
import { type AcceptedToken, byDigest, readTokens } from '../listener/acceptance.ts';
import type { SeenCaller } from '../listener/token-counters.ts';
import { parseConnection, type RequestConnection } from './open-connections.ts';

/** An HTTP response. `headers` alternates names and values. */
export interface CheckAnswer {
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: string;
}

/** The settings and callbacks of one service that `checkCaller` needs. */
export interface CheckView extends TokenPlacement {
  /** Lowercase name of the header that carries the token. */
  readonly header: string;
  readonly tokens: ServiceTokens;
  readonly callerAddress: CallerAddress;
  /** The hosts that may authenticate with their host token alone, without the shared token. `*` means every host. */
  readonly allowedHosts: ReadonlySet<string>;
  /** Counts one use of an accepted or disabled version. */
  readonly note: (token: ServiceToken, caller: Omit<SeenCaller, 'atMs'>) => void;
  /** Records which token, if any, was sent on one of the proxy's client connections. */
  readonly recordConnection?: (connection: RequestConnection, token: ServiceToken | undefined) => void;
  /** Asks the hub whether the credential belongs to the host. Rejects if the hub is unavailable. */
  readonly verifyHost: (host: string, authorization: string) => Promise<boolean>;
  /** Returns the verified JWT-SVID if it is valid for this service and its identity is allowed, or else `undefined`. */
  readonly verifyJwt?: ((token: string) => VerifiedJwt | undefined) | undefined;
}

/**
 * Returns the function that verifies a JWT-SVID against the service's audience and allowed identities, in which
 * `/host/*` matches any host. Returns `undefined` if the service has no audience or no verifier is available.
 */
export function createJwtCheck(
  { audience, allowedIdentities }: Pick<TokenFileConfig, 'audience' | 'allowedIdentities'>,
  verifyJwt: VerifyJwt | undefined,
): CheckView['verifyJwt'] {
  if (audience === undefined || verifyJwt === undefined) return undefined;
  const allowed = new Set(allowedIdentities);
  return (token) => {
    const jwt = verifyJwt(token, audience);
    const path = jwt?.identity ?? '';
    return allowed.has(path) || allowed.has(path.replace(/^\/host\/[^/]+/, '/host/*')) ? jwt : undefined;
  };
}

/**
 * Authenticates one request, counts its use of an accepted or disabled version, and returns the HTTP response:
 * - 200 for an accepted shared token, an allowed JWT-SVID, or the host token of an allowed host;
 * - 503 if a host token is the only credential and the hub is unavailable;
 * - 401 otherwise. A disabled shared token, an unknown one outside the `Authorization` header, or a host token that the
 *   hub rejects causes 401 even if another credential is valid.
 *
 * Returns a promise only when it has to ask the hub. `connection` is the peer address, which is used if no header gives
 * the caller's address.
 */
export function checkCaller(
  view: CheckView,
  rawHeaders: readonly string[],
  connection: string,
  url = '',
): CheckAnswer | Promise<CheckAnswer> {
  const refused = view.basicUser === undefined ? refusal : basicRefusal;
  const claim =
    view.queryParameter === undefined
      ? readClaim(rawHeaders, view.header, view.basicUser)
      : readQueryClaim(rawHeaders, url, view.queryParameter);
  if (claim === undefined) return refused;
  const { presented, host, authorization } = claim;
  const token = presented === undefined ? undefined : view.tokens.find(presented);
  const client = claim.realIp === undefined ? undefined : parseConnection(plainAddress(claim.realIp), claim.connection);
  if (client !== undefined) view.recordConnection?.(client, token);
  if (token !== undefined) {
    const { callerAddress } = view;
    const address = claim.realIp ?? callerAddress.forwarded(claim.forwardedFor) ?? connection;
    const declaredHost = isHostId(host) ? host : null;
    view.note(token, { address, userAgent: claim.userAgent, route: '', declaredHost });
  }
  const usesAuthorizationHeader = view.header === 'authorization';
  // An unknown value in `Authorization` may still be a JWT-SVID or a host token. Anywhere else it is a wrong
  // token.
  const isWrongToken = token === undefined && presented !== undefined && !usesAuthorizationHeader;
  if (token?.isAccepted === false || isWrongToken) return refused;
  const accepted = token === undefined ? refused : answerFor(token, null);
  const jwt = view.verifyJwt?.(/^Bearer +(.*)/i.exec(authorization ?? '')?.[1] ?? '');
  if (jwt !== undefined) return answerFor(token, jwt.claims.rollcall_host, jwt.identity);
  // If `Authorization` contains the shared token, it cannot also contain a host token.
  const isSharedTokenInAuthorization = usesAuthorizationHeader && token !== undefined;
  if (!isHostId(host) || !isHostToken(authorization) || isSharedTokenInAuthorization) return accepted;
  // The hub would verify any host of the fleet, including one that was never given this token, so the service must list
  // the host.
  if (token === undefined && !view.allowedHosts.has(host) && !view.allowedHosts.has('*')) return refused;
  return view.verifyHost(host, authorization).then(
    (isProven) => (isProven ? answerFor(token, host) : refused),
    // Without the hub, accept a valid shared token but report no host.
    () => (token === undefined ? unavailable : accepted),
  );
}

/**
 * Returns whether the header has the form of a Rollcall host token. Any other value belongs to the service, such as a
 * user's password, and must not be sent to the hub.
 */
function isHostToken(authorization: string | undefined): authorization is string {
  return authorization !== undefined && /^Bearer +rc[bh]_/i.test(authorization);
}

interface RequestHeaders {
  /** The value that the caller sent where the shared token belongs. */
  presented?: string;
  host?: string;
  authorization?: string;
  userAgent: string;
  realIp?: string;
  connection?: string;
  forwardedFor: string;
}

/**
 * Extracts the credentials and the caller's details from the headers. Returns `undefined` if a credential header is
 * repeated, because the service might read the other value.
 */
function readClaim(rawHeaders: readonly string[], header?: string, basicUser?: string): RequestHeaders | undefined {
  const claim: RequestHeaders = { userAgent: '', forwardedFor: '' };
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase();
    const value = rawHeaders[at + 1] as string;
    if (name === header) {
      if (claim.presented !== undefined) return undefined;
      // Unlike the libraries and the proxies' map files, the check call accepts a token without `Bearer`, because
      // callers may depend on that.
      claim.presented = name === 'authorization' ? value.replace(/^Bearer +/i, '') : value;
      if (basicUser !== undefined) claim.presented = basicPassword(value, basicUser);
    }
    switch (name) {
      case 'authorization':
        if (claim.authorization !== undefined) return undefined;
        claim.authorization = value;
        break;
      case 'x-rollcall-host':
        if (claim.host !== undefined) return undefined;
        claim.host = value;
        break;
      case 'user-agent':
        claim.userAgent = value;
        break;
      case 'x-real-ip':
        claim.realIp = value;
        break;
      case 'x-rollcall-connection':
        claim.connection = value;
        break;
      case 'x-forwarded-for':
        claim.forwardedFor += claim.forwardedFor === '' ? value : `, ${value}`;
        break;
    }
  }
  return claim;
}

/**
 * Like `readClaim`, for a token in a query parameter. Returns `undefined` if the parameter is repeated, or if the URL,
 * `X-Original-URI` and `X-Forwarded-URI` contain different values. Each proxy passes the original query in one of
 * these, and a caller could forge the others.
 */
function readQueryClaim(rawHeaders: readonly string[], url: string, parameter: string): RequestHeaders | undefined {
  const forwarded = rawHeaders.filter(
    (_, at) => at % 2 === 1 && /^x-(?:original|forwarded)-uri$/i.test(rawHeaders[at - 1] ?? ''),
  );
  const found = [url, ...forwarded].map((one) => queryValues(one, parameter));
  const [presented, other] = new Set(found.flat());
  const claim = readClaim(rawHeaders);
  if (claim === undefined || other !== undefined || found.some((values) => values.length > 1)) return undefined;
  return presented === undefined ? claim : { ...claim, presented };
}

/** Caches the 200 response for each shared token, for callers without a verified host. */
const answers = new WeakMap<ServiceToken, CheckAnswer>();

function answerFor(token: ServiceToken | undefined, host: string | null, identity?: string): CheckAnswer {
  const known = token === undefined || host !== null ? undefined : answers.get(token);
  if (known !== undefined) return known;
  const { secret = null, version = null } = token ?? {};
  const answer = toAnswer(
    200,
    JSON.stringify({ secret, version, host, identity }),
    String(version ?? ''),
    host ?? '',
    identity,
  );
  if (token !== undefined && host === null) answers.set(token, answer);
  return answer;
}

/**
 * Builds a response. It always sets all headers, so that a proxy that copies them overwrites values forged by the
 * client.
 */
function toAnswer(status: number, body: string, version = '', host = '', identity = ''): CheckAnswer {
  const headers = [
    ...['Content-Type', 'application/json'],
    ...['Content-Length', String(Buffer.byteLength(body))],
    ...['X-Rollcall-Version', version],
    ...['X-Rollcall-Host', host],
    ...['X-Rollcall-Identity', identity],
  ];
  return { status, headers, body };
}

/** Every authentication failure gets the same bytes (the uniform refusal guarantee). */
const refusal = toAnswer(errorTable.unauthenticated.status, unauthenticatedBody);
/** Some clients send their password only after this challenge. */
const basicRefusal = { ...refusal, headers: [...refusal.headers, 'WWW-Authenticate', 'Basic realm="service"'] };
const unavailable = toAnswer(errorTable.unavailable.status, JSON.stringify({ code: 'unavailable' }));

/** A version that a service recognizes: an accepted one, or a disabled one, whose callers the agent still reports. */
export interface ServiceToken extends AcceptedToken {
  readonly isAccepted: boolean;
}

export interface ServiceTokens {
  /** Returns `undefined` for an unknown token. Lookup time reveals nothing about a token. */
  find(presented: string): ServiceToken | undefined;
  readonly byVersion: ReadonlyMap<number, ServiceToken>;
}

/**
 * Indexes the accepted and disabled versions in the host's assignment of a secret. The result is empty if there is no
 * assignment, or if the hub has removed the secret from this host.
 */
export function createServiceTokens(assignment: Assignment | undefined): ServiceTokens {
  const found = assignment === undefined || isDrop(assignment) ? [] : tokensOf(assignment);
  const tokens = byDigest(found);
  return {
    find: (presented) => tokens.get(hash('sha256', presented)),
    byVersion: new Map(found.map(([, token]) => [token.version, token])),
  };
}

function tokensOf(assignment: Assignment): readonly (readonly [text: string, token: ServiceToken])[] {
  const { accept, refuse = [] } = assignment;
  const read = (versions: Assignment['accept'], isAccepted: boolean) =>
    readTokens(assignment, versions).map(([text, token]) => [text, { ...token, isAccepted }] as const);
  return [...read(refuse, false), ...read(accept, true)];
}
