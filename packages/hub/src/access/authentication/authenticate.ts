/**
 * Authenticates a request by its headers and client certificate, before its body is read. The hub may accept a request
 * from its cache, but always checks the database for changes before refusing one. All refusals take the same code path
 * and get the same response.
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

export type Sender = AuthenticatedHost | SharedTokenCaller;

export interface AuthenticatedHost {
  readonly authMethod: 'host-token' | 'mtls';
  /** The host's own client certificate, if it presented one. It may be invalid unless `authMethod` is `mtls`. */
  readonly certificate: PeerCertificate | null;
  readonly entry: HostEntry;
  /** The master key version from which the host token was derived; `null` for a random one, or none. */
  readonly version: number | null;
  /** The random host token; `null` for a derived one, or none. */
  readonly hostToken: HostTokenEntry | null;
  /** After an operator approves a new key, a heartbeat can have the previous incarnation for a day. */
  readonly incarnation: number;
  /** The versions that the host has shown to have, by their values or by proofs. They do not authenticate it. */
  readonly tokens: readonly PresentedToken[];
}

export interface SharedTokenCaller {
  readonly authMethod: 'shared-token';
  /** Unverified: anyone with the token can send any name. */
  readonly declaredHost: string | null;
  readonly token: PresentedToken;
}

/**
 * `heartbeat`: also accepts the previous incarnation, so that the host can fetch its new token.
 * `probe`: the hub tests which tokens it accepts, ignoring auth method rules and issuers.
 */
type Purpose = 'request' | 'heartbeat' | 'probe';

export interface AuthHub extends CertificateHub {
  /** `authenticate` is public, and programs for 0.3.0 pass a cache without the newer methods. */
  readonly secrets: Omit<
    LiveSecrets,
    'leaked' | 'acceptedToken' | 'declaration' | 'isIssued' | 'policies' | 'cutovers' | 'stamp'
  > &
    Partial<Pick<LiveSecrets, 'declaration' | 'isIssued'>>;
  readonly counts: Omit<Counts, 'counter'>;
}

/**
 * Throws `unauthenticated` for invalid credentials, `unavailable` if the hub cannot verify them, and `host_mismatch` if
 * the token belongs to a different host than the request names.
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
 * Call after reading the body, which can be slow. Throws `unauthenticated` if the sender lost access in the meantime.
 */
export function assertStillAccepted(hub: AuthHub, sender: Sender, nowMs = hub.clock.now()): void {
  if (!isStillValid(hub, sender, nowMs) || verdictOf(hub, sender, 'request') !== 'accepted') {
    throw new RollcallError('unauthenticated');
  }
}

/** The cache may accept requests only for a limited time after its last sync with the database. */
export function isCacheFresh({ registry, secrets, clock }: AuthHub): boolean {
  return clock.monotonic() - Math.min(registry.asNewAtMs, secrets.asNewAtMs) < limits.cachedAcceptanceMs;
}

async function askDatabase(hub: AuthHub): Promise<void> {
  await catchUp(hub).catch(throwUnavailable);
}

function throwUnavailable(cause: unknown): never {
  throw new RollcallError('unavailable', { because: 'store_unreadable' }, { cause });
}

/** Corrupt data results in `unavailable` instead of a refusal, because the credential may be valid. */
function assertReadable(hub: AuthHub, claim: Claim, purpose: Purpose): void {
  if (claim.kind === 'certificate') return;
  // An invalid shared token gets the same response regardless of the host it names.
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

function assertCertificateReadable(hub: AuthHub, presented: Presented): void {
  if (presented === 'unreadable') throw new RollcallError('unavailable', { because: 'store_unreadable' });
  if (presented === null) return;
  const entry = hub.registry.get(presented.host);
  if (entry?.status === 'unreadable') throw new RollcallError('unavailable', { because: 'host_unreadable' });
  if (evaluateAuthMethod(hub, 'mtls', entry, 'request') === 'unreadable') {
    throw new RollcallError('unavailable', { because: 'auth_methods_unreadable' });
  }
}

/** Ignores a certificate that the hub does not accept, so that it cannot lock out a host whose token is enough. */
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

/** Tokens that come with a certificate must be valid too, because rotations take them as proof. */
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
 * Every token must be accepted and belong to a different secret. Unknown tokens are ignored: a hub restored from a
 * backup does not know newer tokens, and must not refuse their hosts. An issued credential never causes a refusal, which
 * would confirm a guess.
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
 * Another system knows an issued credential or a vendor's key, and a short fixed value stays guessable. So none of them
 * shows that a caller belongs to the fleet.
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

/** The host that a request names, or that its random host token belongs to. */
export function findEntry(hub: AuthHub, claim: Claim): HostEntry | undefined {
  if (claim.kind === 'random') return hub.registry.findByHostToken(digestOf(hub, claim.bearer));
  return claim.host === null ? undefined : hub.registry.get(claim.host);
}

// Just after a start, the hosts that a request concerns may not be in memory yet.

/** A host's own rules can deny the shared token, so even that token needs the host that the request names. */
function areHostsLoaded(registry: AuthHub['registry'], claim: Claim, certificate: PeerCertificate | null): boolean {
  return registry.isLoaded || hostsOf(claim, certificate).every((id) => registry.get(id) !== undefined);
}

/** The database cannot find a host by its random token, so a request that names no host waits for all. */
function loadHosts(registry: AuthHub['registry'], claim: Claim, certificate: PeerCertificate | null): Promise<void> {
  if (claim.kind === 'random' && claim.host === null) return registry.loadAll();
  return registry.load(hostsOf(claim, certificate));
}

function hostsOf(claim: Claim, certificate: PeerCertificate | null): string[] {
  return [claim.host ?? [], certificate?.host ?? []].flat();
}
