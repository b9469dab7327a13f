/**
 * The HTTP routes for proofs of a host's pinned key, and their rate limits. A host requests a challenge that only the
 * holder of that key can answer. It sends the answer to obtain a certificate, to recover its credentials, or to replace
 * the key. Operators can approve a recovery, or ask a host to replace its key.
 */
import type { Socket } from 'node:net';
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { type CertificateHub, presentedCertificate } from '../../access/authentication/client-certificate.ts';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { createAfterReads, createGroupRunner } from '../../adapters/event-loop.ts';
import { challengeRates, createAnonymousLimit, joinRates, tooMany } from '../../http/anonymous-limit.ts';
import { createRateLimit } from '../../http/rate-limit.ts';
import { register } from '../../http/register.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { certifyHost } from '../certify/certify-host.ts';
import { challengeAnyHost } from '../turnover/return-host.ts';
import { approveRecovery, requestKeyRotation } from './decide-recovery.ts';
import { proveKey } from './prove-key.ts';

/** Registers the operator routes that approve a recovery and request a key rotation. */
export function registerRecoveryRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.approveRecovery, async ({ host, actor }) => approveRecovery(hub, host, actor));
  on(routes.requestKeyRotation, async ({ host, body, actor }) =>
    requestKeyRotation(hub, host, body.unfreeze === true, actor),
  );
}

/**
 * The rate limit for correct proofs from one host. It bounds the number of audit records. An agent that is waiting for
 * approval stays below it.
 */
const KEY_PROOF_EVERY_MS = 20_000;
const KEY_PROOFS_BURST = 20;

/**
 * Certificate renewals are processed in groups that share a transaction. The wait for a group is short, so that a slow
 * KMS call does not delay the next group.
 */
const CERTIFICATES_PER_GROUP = 32;
const GROUP_WAIT_MS = 20;

/**
 * Registers the routes with which hosts request challenges and answer them. A caller is anonymous until it answers a
 * challenge, so challenges have a generous rate limit. Wrong answers count against the claimed host and the network.
 * Correct answers count only against the verified host.
 */
export function registerChallenges(app: FastifyInstance, hub: Using<'keys' | 'replicas' | 'pools' | 'evidence'>): void {
  const afterReads = createAfterReads();
  const limitChallenges = createChallengeLimit(hub);
  register(
    app,
    routes.challenge,
    async ({ body, request }) => {
      await limitChallenges(request.raw.socket, request.ip, body.host);
      // Wait for other requests that have already arrived, so that they share one query.
      await afterReads();
      return challengeAnyHost(hub, body, request.ip);
    },
    { bodyLimit: limits.joinBodyBytes },
  );
  const limitWrongAnswers = createAnonymousLimit(joinRates);
  const countWrong = (from: string, host: string) => (error: unknown) => {
    if (isRollcallError(error, 'unauthenticated')) limitWrongAnswers(from, host, hub.clock.monotonic());
    throw error;
  };
  const inGroup = createGroupRunner(CERTIFICATES_PER_GROUP, GROUP_WAIT_MS);
  const limitCertificates = limitProven(hub, limits.certificateEveryMs, limits.certificatesBurst);
  register(
    app,
    routes.issueCertificate,
    ({ body, request: { ip, headers } }) => {
      const call = { body, authorization: headers.authorization, from: ip, checkRateLimit: limitCertificates };
      return inGroup(() => certifyHost(hub, call)).catch(countWrong(ip, body.host));
    },
    { bodyLimit: limits.joinBodyBytes },
  );
  const limitKeyProofs = limitProven(hub, KEY_PROOF_EVERY_MS, KEY_PROOFS_BURST);
  register(
    app,
    routes.proveKey,
    ({ body, request: { ip, headers } }) => {
      const call = { body, authorization: headers.authorization, from: ip, checkRateLimit: limitKeyProofs };
      return proveKey(hub, call).catch(countWrong(ip, body.host));
    },
    { bodyLimit: limits.joinBodyBytes },
  );
}

/** Returns a per-host rate limit for verified requests, which throws `too_many_requests`. */
function limitProven({ clock }: Basics, everyMs: number, burst: number): (host: string) => void {
  const limit = createRateLimit({ perSecond: 1_000 / everyMs, burst }, limits.rateLimitedKeys);
  return (host) => {
    const waitMs = limit.take(host, clock.monotonic());
    if (waitMs > 0) throw tooMany(waitMs);
  };
}

/**
 * Rate limits for challenges. Anyone can use up the anonymous limits, and every renewal needs a challenge. So a host
 * that presents its client certificate has a reserve. Otherwise a flood would let all certificates of the fleet expire.
 * The returned function throws `too_many_requests`.
 */
function createChallengeLimit(hub: CertificateHub): (socket: Socket, from: string, host: string) => Promise<void> {
  const limitAnonymous = createAnonymousLimit(challengeRates);
  const rate = { perSecond: limits.challengesPerHostPerSecond, burst: limits.challengesPerHostBurst };
  const reserve = createRateLimit(rate, limits.rateLimitedKeys);
  return async (socket, from, host) => {
    try {
      limitAnonymous(from, host, hub.clock.monotonic());
    } catch (error) {
      if (!(await hasOwnCertificate(hub, socket, host)) || reserve.take(host, hub.clock.monotonic()) > 0) throw error;
    }
  };
}

/**
 * Returns whether the connection presents a client certificate of this active host. Ignores the certificate's expiry,
 * because a host that was switched off needs a challenge before it can do anything else.
 */
async function hasOwnCertificate(hub: CertificateHub, socket: Socket, host: string): Promise<boolean> {
  const certificate = await presentedCertificate(hub, socket, host);
  if (certificate === 'unreadable' || certificate?.host !== host) return false;
  await hub.registry.load([host]);
  const entry = hub.registry.get(host);
  return entry?.status === 'active' && entry.incarnation === certificate.incarnation;
}
