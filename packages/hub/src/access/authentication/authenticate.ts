/**
 * Authenticates a request from a host or a caller by its headers and client certificate, before its body is read.
 *
 * There are three auth methods: `mtls` (a client certificate), `host-token` (a token for one host, either random or
 * derived from the fleet's master key), and `shared-token` (a secret that many callers send, which identifies no host).
 * A "claim" is what the headers present, before it is verified. A host's incarnation is a counter that invalidates its
 * earlier credentials when it increases.
 *
 * The hub may accept a request from its cache, but always checks the database for changes before refusing one. All
 * refusals follow the same code path and get the same response, so they reveal nothing about the cause.
 */

import type { IncomingMessage } from 'node:http';
import { type AuthMethodVerdict, decideAuthMethod, noPolicy } from '@rollcall/core/auth-methods';
import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { findBySecret } from '../../database/by-secret.ts';
import type { PeerCertificate } from '../../fleet/registry/host-entry.ts';
import { createEntry, type HostEntry } from '../../fleet/registry/registry.ts';
import { authCounts, type Counts } from '../../http/counts.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import type { LiveSecrets, PresentedToken } from '../../secrets/versions/live-secrets.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { type HostTokenEntry, keyOf } from '../host-tokens/host-tokens.ts';
import { type Claim, declaredHostOf, readClaim } from './claim.ts';
import { type CertificateHub, isCertificateValid, type Presented, presentedCertificate } from './client-certificate.ts';

/** The verified sender of a request. */
export type Sender = AuthenticatedHost | SharedTokenCaller;

export interface AuthenticatedHost {
  readonly authMethod: 'host-token' | 'mtls';
  /** The host's own client certificate, if it presented one. It may be invalid unless `authMethod` is `mtls`. */
  readonly certificate: PeerCertificate | null;
  readonly entry: HostEntry;
  /**
   * The master key version from which the host token was derived. It is `null` for a random token, or without a token.
   */
  readonly version: number | null;
  /** The random host token that was presented. It is `null` for a derived token, or without a token. */
  readonly hostToken: HostTokenEntry | null;
  /**
   * The incarnation of the credential. It is normally the host's current one. For up to a day after an operator
   * approves a new host key, a heartbeat may have the previous one.
   */
  readonly incarnation: number;
  /** The versions of secrets that the host has shown to possess, by value or by proof. They do not authenticate it. */
  readonly tokens: readonly PresentedToken[];
}

export interface SharedTokenCaller {
  readonly authMethod: 'shared-token';
  /** The host name that the caller claims. It is not verified, because anyone with the token can send any name. */
  readonly declaredHost: string | null;
  readonly token: PresentedToken;
}

/**
 * What a request is for.
 *
 * - `request`: any ordinary request.
 * - `heartbeat`: the host's previous incarnation is also accepted, so that the host can fetch its new token.
 * - `probe`: the hub tests which tokens it accepts. Rules that deny auth methods are ignored, and so are the
 *   restrictions in `verifySharedToken`.
 */
type Purpose = 'request' | 'heartbeat' | 'probe';

export interface AuthHub extends CertificateHub {
  /** Some methods are optional because `authenticate` is public, and programs written for 0.3.0 do not supply them. */
  readonly secrets: Omit<
    LiveSecrets,
    'leaked' | 'acceptedToken' | 'declaration' | 'isIssued' | 'policies' | 'cutovers' | 'stamp'
  > &
    Partial<Pick<LiveSecrets, 'declaration' | 'isIssued'>>;
  readonly counts: Omit<Counts, 'counter'>;
}

/**
 * Returns the verified sender of a request, and counts the attempt in the metrics.
 *
 * Throws `unauthenticated` if the credentials are invalid or their auth method is denied. Throws `unavailable` if the
 * hub cannot verify them, because its database is unreachable or damaged. Throws `host_mismatch` if a valid host token
 * or certificate belongs to another host than the request specifies.
 */
export async function authenticate(
  hub: AuthHub,
  { rawHeaders, socket }: Pick<IncomingMessage, 'rawHeaders'> & Partial<Pick<IncomingMessage, 'socket'>>,
  purpose: Purpose = 'request',
): Promise<Sender> {
  const claim = readClaim(rawHeaders);
  const found = socket === undefined ? null : presentedCertificate(hub, socket, claim.host);
  const presented = found instanceof Promise ? await found : found;
  const certificate = presented === 'unreadable' ? null : presented;
  const mayUseCache = isCacheFresh(hub) && areHostsLoaded(hub.registry, claim, certificate);
  let sender = mayUseCache ? verify(hub, claim, certificate, purpose) : undefined;
  if (sender === undefined) {
    await askDatabase(hub);
    await loadHosts(hub.registry, claim, certificate).catch(throwUnavailable);
    // The certificate may be from an authority that another replica has added.
    if (certificate !== null) await hub.authorities.catchUp().catch(throwUnavailable);
    assertReadable(hub, claim, purpose);
    sender = verify(hub, claim, certificate, purpose);
    if (sender === undefined) assertCertificateReadable(hub, presented);
  }
  const tried = certificate !== null ? 'mtls' : claim.kind === 'shared' ? 'shared-token' : 'host-token';
  hub.counts.add(authCounts[sender?.authMethod ?? tried], sender === undefined ? 'refused' : 'ok');
  if (sender === undefined) throw new RollcallError('unauthenticated');
  if (sender.authMethod !== 'shared-token' && claim.host !== null && claim.host !== sender.entry.id) {
    throw new RollcallError('host_mismatch');
  }
  return sender;
}

/**
 * Throws `unauthenticated` if the sender has lost access since `authenticate`. It checks only the caches. Call it after
 * reading the body, which the sender can delay.
 */
export function assertStillAccepted(hub: AuthHub, sender: Sender, nowMs = hub.clock.now()): void {
  if (!isStillValid(hub, sender, nowMs) || verdictOf(hub, sender, 'request') !== 'accepted') {
    throw new RollcallError('unauthenticated');
  }
}

/** Returns whether the caches were synchronized with the database recently enough to accept requests on their own. */
export function isCacheFresh({ registry, secrets, clock }: AuthHub): boolean {
  return clock.monotonic() - Math.min(registry.asNewAtMs, secrets.asNewAtMs) < limits.cachedAcceptanceMs;
}

/** Brings the caches up to date with the database. Throws `unavailable` if that fails. */
async function askDatabase(hub: AuthHub): Promise<void> {
  await catchUp(hub).catch(throwUnavailable);
}

function throwUnavailable(cause: unknown): never {
  throw new RollcallError('unavailable', { because: 'store_unreadable' }, { cause });
}

/**
 * Throws `unavailable` if data needed to verify the claim is corrupt. A refusal would be wrong, because the credential
 * may be valid.
 */
function assertReadable(hub: AuthHub, claim: Claim, purpose: Purpose): void {
  if (claim.kind === 'certificate') return;
  // An invalid shared token must get the same response whichever host the request specifies.
  if (claim.kind === 'shared' && verifySharedToken(hub, claim.token, purpose) === undefined) return;
  const entry = findEntry(hub, claim);
  if (claim.kind !== 'shared') {
    if (entry?.status === 'unreadable') throw new RollcallError('unavailable', { because: 'host_unreadable' });
    if (entry?.areHostTokensReadable === false && claim.kind === 'random') {
      throw new RollcallError('unavailable', { because: 'host_tokens_unreadable' });
    }
  }
  if (
    evaluateAuthMethod(hub, claim.kind === 'shared' ? 'shared-token' : 'host-token', entry, purpose) === 'unreadable'
  ) {
    throw new RollcallError('unavailable', { because: 'auth_methods_unreadable' });
  }
}

/** Like `assertReadable`, for the data needed to verify a client certificate. */
function assertCertificateReadable(hub: AuthHub, presented: Presented): void {
  if (presented === 'unreadable') throw new RollcallError('unavailable', { because: 'store_unreadable' });
  if (presented === null) return;
  const entry = hub.registry.get(presented.host);
  if (entry?.status === 'unreadable') throw new RollcallError('unavailable', { because: 'host_unreadable' });
  if (evaluateAuthMethod(hub, 'mtls', entry, 'request') === 'unreadable') {
    throw new RollcallError('unavailable', { because: 'auth_methods_unreadable' });
  }
}

/**
 * Returns the sender according to the caches, or `undefined` if the request is not accepted. A certificate that the hub
 * does not accept is ignored, so that it cannot lock out a host whose token is sufficient.
 */
function verify(hub: AuthHub, claim: Claim, certificate: PeerCertificate | null, purpose: Purpose): Sender | undefined {
  const entry = certificate === null ? undefined : hub.registry.get(certificate.host);
  const isMtls = isCertificateValid(hub, certificate) && evaluateAuthMethod(hub, 'mtls', entry, purpose) === 'accepted';
  if (isMtls && entry !== undefined) return verifyMtls(hub, claim, entry, certificate);
  const sender = verifyCredentials(hub, claim, purpose);
  if (sender === undefined || verdictOf(hub, sender, purpose) !== 'accepted') return undefined;
  if (sender.authMethod === 'shared-token') return sender;
  if (purpose !== 'heartbeat' && sender.incarnation !== sender.entry.incarnation) return undefined;
  return sender.entry === entry ? { ...sender, certificate } : sender;
}

/**
 * Returns the host for a valid certificate, or `undefined` if a token in the same request is not acceptable. Such
 * tokens are verified too, because rotations treat them as proof that the host has a version.
 */
function verifyMtls(
  hub: AuthHub,
  claim: Claim,
  entry: HostEntry,
  certificate: PeerCertificate | null,
): AuthenticatedHost | undefined {
  if (claim.kind === 'derived' || claim.kind === 'random') {
    const sender = verifyCredentials(hub, claim);
    if (sender?.authMethod !== 'host-token' || sender.entry !== entry) return undefined;
    const { version, hostToken, incarnation, tokens } = sender;
    return { authMethod: 'mtls', certificate, entry, version, hostToken, incarnation, tokens };
  }
  const tokens = verifyTokens(hub, entry, claim.kind === 'shared' ? [claim.token] : claim.tokens);
  const { incarnation } = entry;
  return tokens && { authMethod: 'mtls', certificate, entry, version: null, hostToken: null, incarnation, tokens };
}

/** Verifies the tokens in a claim, without applying the rules for auth methods. Returns `undefined` on failure. */
function verifyCredentials(hub: AuthHub, claim: Claim, purpose: Purpose = 'request'): Sender | undefined {
  if (claim.kind === 'certificate') return undefined;
  if (claim.kind === 'shared') {
    const token = verifySharedToken(hub, claim.token, purpose);
    return token && { authMethod: 'shared-token', declaredHost: declaredHostOf(hub, claim), token };
  }
  const host = claim.kind === 'derived' ? verifyDerived(hub, claim) : verifyRandom(hub, claim);
  if (host === undefined || claim.tokens.length === 0) return host;
  const tokens = verifyTokens(hub, host.entry, claim.tokens);
  return tokens === undefined ? undefined : { ...host, tokens };
}

const NO_TOKENS: readonly PresentedToken[] = [];

/** A placeholder, so that unknown hosts take the same code path as known ones. */
const UNKNOWN: HostEntry = { ...createEntry(''), status: 'evicted' };

/** Verifies a derived host token for an active host, in its current incarnation or its still valid previous one. */
function verifyDerived(hub: AuthHub, claim: Claim & { kind: 'derived' }): AuthenticatedHost | undefined {
  const entry = findEntry(hub, claim) ?? UNKNOWN;
  for (const incarnation of [entry.incarnation, entry.incarnation - 1]) {
    const version = verifyIncarnation(hub, claim, incarnation);
    if (version === undefined || entry.status !== 'active' || !isLiveIncarnation(hub, entry, incarnation)) continue;
    return {
      authMethod: 'host-token',
      certificate: null,
      entry,
      version,
      hostToken: null,
      incarnation,
      tokens: NO_TOKENS,
    };
  }
  return undefined;
}

function verifyIncarnation(
  { secrets }: AuthHub,
  { host, bearer }: Claim & { kind: 'derived' },
  incarnation: number,
): number | undefined {
  return orRefused(() => secrets.verifyBearer(host, Math.max(incarnation, 1), bearer))?.version;
}

/** Returns whether this is the host's current incarnation, or its previous one during the grace period. */
function isLiveIncarnation({ clock }: AuthHub, entry: HostEntry, incarnation: number): boolean {
  if (incarnation === entry.incarnation) return true;
  const untilMs = entry.formerIncarnationUntil;
  return incarnation >= 1 && incarnation === entry.incarnation - 1 && untilMs !== null && clock.now() < untilMs;
}

function verifyRandom(hub: AuthHub, claim: Claim & { kind: 'random' }): AuthenticatedHost | undefined {
  const digest = digestOf(hub, claim.bearer);
  const entry = hub.registry.findByHostToken(digest);
  const hostToken = entry?.hostTokens.find((token) => token.digest === digest);
  if (entry?.status !== 'active' || hostToken === undefined) return undefined;
  const { incarnation } = entry;
  return {
    authMethod: 'host-token',
    certificate: null,
    entry,
    version: null,
    hostToken,
    incarnation,
    tokens: NO_TOKENS,
  };
}

function digestOf({ vault }: AuthHub, bearer: string): string {
  return keyOf(vault.digest(utf8(bearer.trim())));
}

/**
 * Verifies the shared tokens that a host sends besides its own credential, and returns the accepted ones. Returns
 * `undefined`, which refuses the request, if a known token is not accepted or two tokens belong to the same secret.
 *
 * Unknown tokens are ignored, because a hub that was restored from a backup does not know newer tokens and must not
 * refuse their hosts. A credential that another system checks, such as a database login, never causes a refusal, which
 * would confirm a guess. It is returned only if it is assigned to the host.
 */
function verifyTokens(
  hub: AuthHub,
  entry: HostEntry,
  presented: readonly string[],
): readonly PresentedToken[] | undefined {
  const { secrets } = hub;
  const isForeign = (secret: string): boolean => kindOfSecret(secrets, secret).isCheckedElsewhere;
  const tokens: PresentedToken[] = [];
  for (const text of presented) {
    const token = verifyToken(hub, text);
    if (token === undefined) {
      if (secrets.isKnownToken(text) && !isForeign(secrets.findToken(text)?.secret ?? MASTER)) return undefined;
    } else if (tokens.some(({ secret }) => secret === token.secret)) {
      if (!isForeign(token.secret)) return undefined;
    } else if (!isForeign(token.secret) || findBySecret(entry.assignments, token.secret)) tokens.push(token);
  }
  return tokens;
}

/**
 * Returns the secret and version of a shared token, or `undefined` if the token cannot authenticate a caller.
 *
 * Except in a probe, that includes a credential from an issuer and a vendor's key, which another system also knows, and
 * a fixed value that is short enough to guess. None of them shows that a caller belongs to the fleet.
 */
function verifySharedToken(hub: AuthHub, presented: string, purpose: Purpose): PresentedToken | undefined {
  const token = verifyToken(hub, presented);
  if (token === undefined || purpose === 'probe') return token;
  const { source, isCheckedElsewhere } = kindOfSecret(hub.secrets, token.secret);
  const isKnownElsewhere = isCheckedElsewhere || hub.secrets.declaration?.(token.secret).expiries !== undefined;
  const isGuessable = source === 'nobody' && presented.trim().length < limits.importedTokenMinCharacters;
  return isKnownElsewhere || isGuessable ? undefined : token;
}

function verifyToken({ secrets }: AuthHub, presented: string): PresentedToken | undefined {
  return orRefused(() => secrets.verifyToken(presented));
}

/** Returns the result of `verify`, or `undefined` if it throws `unauthenticated`. */
function orRefused<T>(verify: () => T): T | undefined {
  try {
    return verify();
  } catch (error) {
    if (isRollcallError(error, 'unauthenticated')) return undefined;
    throw error;
  }
}

function isStillValid(hub: AuthHub, sender: Sender, nowMs: number): boolean {
  const { registry, secrets } = hub;
  const isAccepted = ({ secret, version }: PresentedToken) => secrets.isAccepted(secret, version);
  if (sender.authMethod === 'shared-token') return isAccepted(sender.token);
  const { entry, version, hostToken, incarnation, tokens } = sender;
  if (registry.get(entry.id) !== entry || entry.status !== 'active' || !tokens.every(isAccepted)) return false;
  if (sender.authMethod === 'mtls' && !isCertificateValid(hub, sender.certificate, nowMs)) return false;
  if (version === null) return hostToken === null || entry.hostTokens.some(({ digest }) => digest === hostToken.digest);
  return isLiveIncarnation(hub, entry, incarnation) && secrets.isAccepted(MASTER, version);
}

/** Returns whether the fleet's and the host's rules allow the sender's auth method. */
function verdictOf(hub: AuthHub, sender: Sender, purpose: Purpose): AuthMethodVerdict {
  if (sender.authMethod !== 'shared-token') return evaluateAuthMethod(hub, sender.authMethod, sender.entry, purpose);
  const { declaredHost } = sender;
  const declared = declaredHost === null ? undefined : hub.registry.get(declaredHost);
  return evaluateAuthMethod(hub, 'shared-token', declared, purpose);
}

function evaluateAuthMethod(
  { registry }: AuthHub,
  authMethod: Sender['authMethod'],
  entry: HostEntry | undefined,
  purpose: Purpose,
): AuthMethodVerdict {
  if (purpose === 'probe') return 'accepted';
  return decideAuthMethod(authMethod, registry.fleetAuthMethods, entry?.authMethods ?? noPolicy);
}

/**
 * Returns the host that a random host token belongs to or, for any other claim, the host that the request specifies.
 * Returns `undefined` if there is none. It does not authenticate the request.
 */
export function findEntry(hub: AuthHub, claim: Claim): HostEntry | undefined {
  if (claim.kind === 'random') return hub.registry.findByHostToken(digestOf(hub, claim.bearer));
  return claim.host === null ? undefined : hub.registry.get(claim.host);
}

// Just after the hub has started, the hosts that a request concerns may not be in memory yet.

/**
 * Returns whether the hosts that a request concerns are in memory. Even a shared token needs the host that the request
 * specifies, because that host's own rules can deny shared tokens.
 */
function areHostsLoaded(registry: AuthHub['registry'], claim: Claim, certificate: PeerCertificate | null): boolean {
  return registry.isLoaded || hostsOf(claim, certificate).every((id) => registry.get(id) !== undefined);
}

/**
 * Loads the hosts that a request concerns. A random token without a host name has to wait until all hosts are loaded,
 * because the database cannot look up a host by its token.
 */
function loadHosts(registry: AuthHub['registry'], claim: Claim, certificate: PeerCertificate | null): Promise<void> {
  if (claim.kind === 'random' && claim.host === null) return registry.loadAll();
  return registry.load(hostsOf(claim, certificate));
}

function hostsOf(claim: Claim, certificate: PeerCertificate | null): string[] {
  return [claim.host ?? [], certificate?.host ?? []].flat();
}
