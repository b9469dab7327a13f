/**
 * Records which versions of secrets a request to the hub was sent with. A caller that still sends the retiring version
 * (the one that a rotation is replacing) would be locked out when the hub disables it. The use is therefore recorded as
 * soon as the caller is authenticated, even if its request fails later. Uses of an auth method are recorded in the same
 * way, for rotations that disable one.
 */

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { disablingOf } from '@rollcall/core/auth-methods';
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { UseSource } from '@rollcall/core/rotation';
import { routes } from '@rollcall/protocol';
import { type AuthHub, authenticate, isCacheFresh, type Sender } from '../../access/authentication/authenticate.ts';
import { declaredHostOf, readClaim } from '../../access/authentication/claim.ts';
import { recordRefusal } from '../../access/authentication/record-refusal.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { recordClaimedVersion } from '../../fleet/liveness/used-versions.ts';
import type { Registry } from '../../fleet/registry/registry.ts';
import type { Counts } from '../../http/counts.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import type { LiveSecrets, PresentedToken } from '../versions/live-secrets.ts';
import { MASTER } from '../versions/secrets.ts';
import type { Callers } from './callers.ts';
import { type EvidenceRecorder, REPLICA } from './evidence.ts';
import type { RefusedCallers } from './refused-callers.ts';

/**
 * The version under which uses of an auth method are recorded. It has no versions, but its evidence has the same form.
 */
export const ANY_VERSION = 1;

const owners = new WeakMap<Socket, string>();

/**
 * Returns the id of the first host that authenticated over the connection, or `undefined` if none has. Callers with a
 * shared token can claim any name, so they all count as one owner, the empty string.
 */
export function ownerOf(socket: Socket): string | undefined {
  return owners.get(socket);
}

/**
 * Authenticates a request and records the versions it used, including disabled versions that caused a refusal. Throws
 * like `authenticate`.
 */
export async function authenticateAndNote(
  hub: AuthHub & Recorders & RefusalRecorders,
  request: IncomingMessage,
  route: string,
): Promise<Sender> {
  // After a pause, a replica may read requests that hosts sent before they switched. Such a request does not show that
  // the host has reverted to an old version.
  const mayBeOld = !isCacheFresh(hub);
  try {
    const sender = await authenticate(hub, request, route === routes.heartbeat.path ? 'heartbeat' : 'request');
    if (!owners.has(request.socket))
      owners.set(request.socket, sender.authMethod === 'shared-token' ? '' : sender.entry.id);
    recordUses(hub, sender, request, route);
    if (sender.authMethod === 'shared-token') {
      const address = request.socket.remoteAddress ?? '';
      recordClaimedVersion(hub, sender.declaredHost, sender.token, { address, isTokenOnly: true });
    }
    return sender;
  } catch (error) {
    if (isRollcallError(error, 'unauthenticated')) recordRefusedUses(hub, request, route, mayBeOld);
    throw error;
  }
}

/**
 * Records a refused request and any disabled tokens in it. Runs for every refused request and never affects the
 * response, so that all refusals look the same to the caller.
 */
function recordRefusedUses(
  hub: AuthHub & RefusalRecorders,
  request: IncomingMessage,
  route: string,
  mayBeOld: boolean,
): void {
  const claim = readClaim(request.rawHeaders);
  const nowMs = hub.clock.monotonic();
  const named = hub.registry.get(claim.host ?? '');
  if (named !== undefined && route === routes.heartbeat.path) named.refusedMonotonic = nowMs;
  let hasDisabledToken = false;
  for (const presented of claim.kind === 'shared' ? [claim.token] : claim.tokens) {
    const found = hub.secrets.findToken(presented);
    if (found === undefined || kindOfSecret(hub.secrets, found.secret).isCheckedElsewhere) continue;
    const address = request.socket.remoteAddress ?? '';
    if (!mayBeOld) recordClaimedVersion(hub, claim.host, found, { address, isTokenOnly: claim.kind === 'shared' });
    if (!hub.secrets.disabled(found.secret).includes(found.version)) continue;
    hasDisabledToken = true;
    const host = declaredHostOf(hub, claim);
    const caller = { verifier: REPLICA, address, userAgent: userAgentOf(request, hub.secrets), host };
    hub.refused.note(found.secret, found.version, { ...caller, count: 1, atMs: hub.clock.now() });
  }
  recordRefusal(hub, claim, request.socket, hasDisabledToken);
}

interface RefusalRecorders {
  readonly refused: Pick<RefusedCallers, 'note'>;
}

interface Recorders {
  readonly clock: HubClock;
  readonly callers: Pick<Callers, 'note'>;
  readonly counts: Pick<Counts, 'add'>;
  readonly evidence: Pick<EvidenceRecorder, 'note' | 'of'>;
  readonly registry: Pick<Registry, 'get'>;
  readonly secrets: Pick<LiveSecrets, 'retiring' | 'redact'>;
}

/** Records the master key version, the shared tokens and the auth method that an authenticated request used. */
export function recordUses(hub: Recorders, sender: Sender, request: IncomingMessage, route: string): void {
  const { callers, evidence, secrets } = hub;
  const source = () => ({ ...sentFrom(hub, request, route), ...hostOf(sender) });
  const recordToken = (token: PresentedToken) => recordTokenUse(hub, sender, token, request, route);
  if (sender.authMethod !== 'shared-token') {
    const { version } = sender;
    if (version !== null) {
      recordToken({ secret: MASTER, version, kind: version === secrets.retiring(MASTER) ? 'retiring' : 'current' });
    }
    sender.tokens.forEach(recordToken);
    if (sender.authMethod === 'mtls' || sender.entry.authMethods['host-token'] !== undefined) return;
    // Recording every heartbeat is expensive, so it begins only when a rotation watches this auth method.
    const name = disablingOf['host-token'];
    if (evidence.of(REPLICA, name, ANY_VERSION) !== null) evidence.note(name, ANY_VERSION, source());
    return;
  }
  recordToken(sender.token);
  const { secret, version } = sender.token;
  if (secrets.retiring(secret) !== null) callers.note(secret, { ...source(), version, verifier: REPLICA });
  // A host override can allow the shared token even if the fleet rule denies it.
  const declared = sender.declaredHost === null ? undefined : hub.registry.get(sender.declaredHost);
  if (declared?.authMethods['shared-token'] === undefined)
    evidence.note(disablingOf['shared-token'], ANY_VERSION, source());
}

/** Counts one use of a token for the metrics, and records it as evidence if its version is retiring. */
export function recordTokenUse(
  hub: Recorders,
  sender: Sender,
  { secret, version, kind }: PresentedToken,
  request: IncomingMessage,
  route: string,
): void {
  hub.counts.add('secret_uses', `${secret} ${kind}`);
  if (version === hub.secrets.retiring(secret))
    hub.evidence.note(secret, version, { ...sentFrom(hub, request, route), ...hostOf(sender) });
}

function hostOf(sender: Sender): { readonly host: string | null; readonly proven?: true } {
  return sender.authMethod === 'shared-token' ? { host: sender.declaredHost } : { host: sender.entry.id, proven: true };
}

/** Where a request came from, for the evidence about old tokens. */
function sentFrom(
  { clock, secrets }: { readonly clock: { now(): number }; readonly secrets: Redactor },
  request: IncomingMessage,
  route: string,
): Pick<UseSource, 'address' | 'userAgent' | 'route' | 'atMs'> {
  return {
    address: request.socket.remoteAddress ?? '',
    userAgent: userAgentOf(request, secrets),
    route,
    atMs: clock.now(),
  };
}

interface Redactor {
  redact(text: string): string;
}

/**
 * Returns the `User-Agent` of a request, without tokens, shortened and in plain ASCII. Operators see it when they look
 * for programs that still send an old token.
 */
function userAgentOf({ headers }: IncomingMessage, secrets: Redactor): string {
  return secrets
    .redact(headers['user-agent'] ?? '')
    .replace(/[^\x20-\x7e]/g, '?')
    .slice(0, limits.userAgentCharacters);
}
