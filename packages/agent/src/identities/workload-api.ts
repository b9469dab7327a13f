/**
 * Builds the responses of the SPIFFE Workload API, through which local programs fetch their certificates, JWTs and
 * trust bundles from the agent. It implements the X.509 and JWT profiles. The caller handles the socket and the gRPC
 * streams. Messages are encoded directly as protobuf fields, so the comment of each response lists its field numbers.
 */
import { utf8 } from '@rollcall/core/bytes';
import { errorTable } from '@rollcall/core/errors';
import { isAudience } from '@rollcall/protocol';
import { toJwks } from '@rollcall/x509';
import type { PeerChecks } from './peer-checks.ts';
import { field, frame, readStrings, struct } from './protobuf.ts';
import type { HeldIdentity } from './svid.ts';
import type { VerifyJwt } from './verify-jwt.ts';

/** The identity and trust data that one socket serves. */
export interface Served {
  /**
   * The identity's certificate and key. `undefined` before the first one, and `unassigned` if the host may not have it.
   */
  readonly held: HeldIdentity;
  readonly trustDomain: string;
  readonly bundle: readonly Uint8Array[];
  /** The revocation lists and JWT keys with which programs verify their peers, once the agent has received them. */
  readonly checks?: PeerChecks | undefined;
  /** Fetches a JWT for an audience. `undefined` for the identity `listener`, which only serves and has no JWTs. */
  readonly fetchJwt?: ((audience: string) => Promise<string | undefined>) | undefined;
  readonly verifyJwt: VerifyJwt;
}

export interface WorkloadCall {
  readonly path: string | undefined;
  /**
   * The header `workload.spiffe.io`, which must be `true`. A program that is tricked into forwarding a request lacks
   * it.
   */
  readonly securityHeader: unknown;
}

/** A gRPC error status, which closes the stream. */
export interface CallEnd {
  readonly status: number;
  readonly message: string;
}

const INVALID_ARGUMENT = 3;
const PERMISSION_DENIED = 7;
const UNIMPLEMENTED = 12;
const UNAVAILABLE = 14;

const NOT_READY: CallEnd = {
  status: UNAVAILABLE,
  message: 'The agent has no certificate yet. See `rollcall agent status`.',
};

/**
 * Returns the current message for a streaming call, with its gRPC prefix. Returns an error status instead if the
 * security header is missing, the method is unknown, or the requested data is not available to this socket.
 */
export function answerWorkload({ path, securityHeader }: WorkloadCall, served: Served): Uint8Array | CallEnd {
  if (securityHeader !== 'true')
    return { status: INVALID_ARGUMENT, message: 'Send the header workload.spiffe.io: true.' };
  if (path === '/SpiffeWorkloadAPI/FetchX509SVID') return svidResponse(served);
  if (path === '/SpiffeWorkloadAPI/FetchX509Bundles') return bundlesResponse(served);
  if (path === '/SpiffeWorkloadAPI/FetchJWTBundles') return jwtBundlesResponse(served);
  return { status: UNIMPLEMENTED, message: 'Rollcall serves only the X.509 and JWT profiles.' };
}

export type UnaryMethod = (request: Uint8Array, served: Served) => Promise<Uint8Array | CallEnd>;

/**
 * Returns the handler of a method with a single response. Returns `undefined` for all other calls, including those
 * without the security header. Pass these to `answerWorkload`.
 */
export function findUnaryMethod({ path, securityHeader }: WorkloadCall): UnaryMethod | undefined {
  if (securityHeader !== 'true') return undefined;
  if (path === '/SpiffeWorkloadAPI/FetchJWTSVID') return jwtResponse;
  return path === '/SpiffeWorkloadAPI/ValidateJWTSVID' ? validationResponse : undefined;
}

const UNASSIGNED: CallEnd = { status: PERMISSION_DENIED, message: errorTable.identity_not_assigned.text };

/**
 * Returns the certificate, its key and the trust bundle, as `X509SVIDResponse { svids = 1, crl = 2 }` with `X509SVID {
 * spiffe_id = 1, x509_svid = 2, x509_svid_key = 3, bundle = 4 }`.
 */
function svidResponse({ held, checks }: Served): Uint8Array | CallEnd {
  if (held === undefined) return NOT_READY;
  if (held === 'unassigned') return UNASSIGNED;
  const { id, chain, privateKey, bundle } = held;
  const svid = field(1, field(1, utf8(id)), field(2, ...chain), field(3, privateKey.reveal()), field(4, ...bundle));
  return frame(svid, ...(checks?.crls ?? []).map((crl) => field(2, crl)));
}

/** `X509BundlesResponse { crl = 1, bundles = 2 }`. An entry of a map is a message `{ key = 1, value = 2 }`. */
function bundlesResponse({ trustDomain, bundle, checks }: Served): Uint8Array | CallEnd {
  if (bundle.length === 0) return NOT_READY;
  const crls = (checks?.crls ?? []).map((crl) => field(1, crl));
  return frame(...crls, field(2, field(1, utf8(`spiffe://${trustDomain}`)), field(2, ...bundle)));
}

/** `JWTBundlesResponse { bundles = 1 }`. */
function jwtBundlesResponse({ trustDomain, checks }: Served): Uint8Array | CallEnd {
  if (checks === undefined) return NOT_READY;
  const jwks = JSON.stringify(toJwks(checks.jwtKeys, 'jwt-svid'));
  return frame(field(1, field(1, utf8(`spiffe://${trustDomain}`)), field(2, utf8(jwks))));
}

/**
 * Fetches a JWT for the socket's identity. The request is `JWTSVIDRequest { audience = 1, spiffe_id = 2 }`, and the
 * response is `JWTSVIDResponse { svids = 1 { spiffe_id = 1, svid = 2 } }`.
 */
async function jwtResponse(request: Uint8Array, { held, fetchJwt }: Served): Promise<Uint8Array | CallEnd> {
  const strings = readStrings(request);
  const [audience, ...more] = new Set(strings?.get(1));
  // Allow only one audience, because each of several could replay the JWT to the others.
  if (!isAudience(audience) || more.length > 0)
    return { status: INVALID_ARGUMENT, message: 'Send one audience of 1 to 255 ASCII characters without spaces.' };
  if (held === undefined) return NOT_READY;
  if (held === 'unassigned' || (strings?.get(2)?.at(-1) || held.id) !== held.id) return UNASSIGNED;
  if (fetchJwt === undefined)
    return {
      status: PERMISSION_DENIED,
      message: 'No JWT is issued for the identity "listener". Use caller or /service/NAME.',
    };
  const token = await fetchJwt(audience);
  if (token === undefined) return { status: UNAVAILABLE, message: errorTable.jwt_svid_unavailable.text };
  return frame(field(1, field(1, utf8(held.id)), field(2, utf8(token))));
}

/**
 * Verifies a JWT for an audience. The request is `ValidateJWTSVIDRequest { audience = 1, svid = 2 }`, and the response
 * is `ValidateJWTSVIDResponse { spiffe_id = 1, claims = 2 }`.
 */
async function validationResponse(request: Uint8Array, { checks, verifyJwt }: Served): Promise<Uint8Array | CallEnd> {
  if (checks === undefined) return NOT_READY;
  const strings = readStrings(request);
  const claims = verifyJwt(strings?.get(2)?.at(-1) ?? '', strings?.get(1)?.at(-1) ?? '')?.claims;
  if (claims === undefined) return { status: INVALID_ARGUMENT, message: 'The JWT is not valid for this audience.' };
  return frame(field(1, utf8(claims.sub)), field(2, struct({ ...claims })));
}
