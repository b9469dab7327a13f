/** `POST /v1/jwts`: issues a JWT-SVID to a host that proves its pinned key. */
import { RollcallError } from '@rollcall/core/errors';
import { type CsrUse, parseCsrUse } from '@rollcall/core/keys';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import type { JwtAnswer, JwtBody } from '@rollcall/protocol';
import { profileOf, signJwt, toJwtKey } from '@rollcall/x509';
import type { Tx } from '../../database/schema.ts';
import { asOutcome, type Outcome, shareTransactions } from '../../database/shared-transaction.ts';
import {
  type AnsweredChallenge,
  assertNotExpired,
  bytesOf,
  readActingHosts,
} from '../../fleet/key-proofs/proven-host.ts';
import type { Caches, Using } from '../../hub.ts';
import { recordIssuedJwt } from '../../keys/authority/issued-jwts.ts';
import { jwtSignerOf } from '../../keys/authority/jwt-signer.ts';
import { findNewestCertificate } from '../../keys/certificates/certificates.ts';

/** Agents renew after a third of it, so a JWT outlasts an outage of the hub by at least ten minutes. */
export const JWT_LIFETIME_MS = 900_000; // 15 min

interface JwtCall {
  readonly body: JwtBody;
  readonly authorization?: string | undefined;
  /** Called after the proof, so that an attacker cannot use up the rate limit of the host. */
  readonly checkRateLimit: (host: string) => void;
}

interface ProvenCall extends AnsweredChallenge {
  readonly use: CsrUse;
  readonly authorization: string | undefined;
}

/** The function throws `unauthenticated` unless the caller proves the pinned key of an active host. */
export function createJwtHandler(hub: Using<'keys'>): (call: JwtCall) => Promise<JwtAnswer> {
  const authorize = shareTransactions(hub.db, (tx, calls: readonly ProvenCall[]) => authorizeAll(hub, tx, calls));
  return async ({ body, authorization, checkRateLimit }) => {
    const { host, audience } = body;
    const use = parseCsrUse(body.use);
    const presented = { id: bytesOf(body.id), answer: bytesOf(body.answer) };
    const subject = { purpose: 'jwt', use, audience } as const;
    const proven = hub.challenges.verify(presented, { host, subject, nowMs: hub.clock.now() });
    checkRateLimit(host);
    if (hub.settings.recovery === 'operator') await hub.secrets.catchUp();
    const serial = await authorize({ id: host, proven, use, authorization });

    const time = hub.clock.read();
    assertTimeTrusted(time, time.nowMs + JWT_LIFETIME_MS);
    if (hub.authorities.trusted.length === 0) throw new RollcallError('unusable_authority', { reason: 'revoked' });
    const { trustDomain } = hub.identity;
    const { spkiDer, signer } = jwtSignerOf(hub.authorities.issuing);
    const iat = Math.floor(time.nowMs / 1_000);
    const token = await signJwt(toJwtKey(spkiDer), signer, {
      iss: issClaimOf(hub),
      sub: profileOf(trustDomain, host, use).uri,
      aud: audience,
      iat,
      exp: iat + JWT_LIFETIME_MS / 1_000,
      rollcall_host: host,
      rollcall_serial: serial,
    });
    return { token, lifetimeMs: JWT_LIFETIME_MS };
  };
}

/** The first URL that hosts use. */
export function issClaimOf({ identity }: Using<'keys'>): string {
  return identity.hubTrust.hubs?.[0]?.replace(/\/$/, '') ?? '';
}

/** Returns the serial of each caller's certificate for the identity. */
async function authorizeAll(
  hub: Caches,
  tx: Tx,
  calls: readonly ProvenCall[],
): Promise<Map<ProvenCall, Outcome<string>>> {
  const actingHost = await readActingHosts(hub, tx, calls);
  const outcomes = new Map<ProvenCall, Outcome<string>>();
  for (const call of calls) {
    const { id, use, authorization } = call;
    try {
      const acting = actingHost(call);
      await assertNotExpired(hub, tx, acting, authorization);
      // The registry has caught up at the start of the transaction. A server's identity must not call other services.
      if (use !== 'caller' && hub.registry.get(id)?.identities.includes(`/${use}`) !== true)
        throw new RollcallError('identity_not_assigned');
      const newest = await findNewestCertificate(tx, hub.vault, acting.host, use);
      if (newest === undefined || newest.not_after <= hub.clock.now()) throw new RollcallError('jwt_svid_unavailable');
      outcomes.set(call, newest.serial);
    } catch (error) {
      outcomes.set(call, asOutcome(error));
    }
  }
  if ([...outcomes.values()].some((outcome) => typeof outcome === 'string')) await recordIssuedJwt(hub, tx);
  return outcomes;
}
