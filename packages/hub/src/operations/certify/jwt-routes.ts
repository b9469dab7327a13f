/** The routes that issue JWT-SVIDs and publish their keys. */
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import { type JwtKey, toJwks, toJwtKey } from '@rollcall/x509';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { assertRecentlySynced } from '../../continuity/clock/signed-time.ts';
import { createAnonymousLimit, joinRates, publicRates, tooMany } from '../../http/anonymous-limit.ts';
import { createRateLimit } from '../../http/rate-limit.ts';
import { register } from '../../http/register.ts';
import type { Using } from '../../hub.ts';
import { recordFetchedKeys } from '../../keys/authority/issued-jwts.ts';
import { jwtSignerOf } from '../../keys/authority/jwt-signer.ts';
import { createJwtHandler, issClaimOf } from './issue-jwt.ts';

/** For one host. */
const JWT_RATE = { perSecond: 1, burst: 200 };

export function registerJwtRoutes(app: FastifyInstance, hub: Using<'keys'>): void {
  const issueJwt = createJwtHandler(hub);
  const limitWrongAnswers = createAnonymousLimit(joinRates);
  const limit = createRateLimit(JWT_RATE, limits.rateLimitedKeys);
  const checkRateLimit = (host: string) => {
    const waitMs = limit.take(host, hub.clock.monotonic());
    if (waitMs > 0) throw tooMany(waitMs);
  };
  register(
    app,
    routes.issueJwt,
    ({ body, request: { ip, headers } }) =>
      issueJwt({ body, authorization: headers.authorization, checkRateLimit }).catch((error: unknown) => {
        if (isRollcallError(error, 'unauthenticated')) limitWrongAnswers(ip, body.host, hub.clock.monotonic());
        throw error;
      }),
    { bodyLimit: limits.joinBodyBytes },
  );

  const limitPublic = createAnonymousLimit(publicRates);
  const keysFor = ({ ip }: FastifyRequest): readonly JwtKey[] => {
    limitPublic(ip, '', hub.clock.monotonic());
    assertRecentlySynced(hub);
    return hub.authorities.trusted.map((version) => toJwtKey(jwtSignerOf(version).spkiDer));
  };
  const recordFetch = createFetchRecorder(hub);
  const fetchKeys = async (request: FastifyRequest): Promise<readonly JwtKey[]> => {
    const keys = keysFor(request);
    await recordFetch();
    return keys;
  };
  register(app, routes.jwks, async ({ request }) => toJwks(await fetchKeys(request), 'sig'));
  // Not part of `/v1/trust-bundle`, because released agents refuse a bundle that has JWT keys.
  register(app, routes.spiffeBundle, async ({ request }) => {
    const { bundle } = hub.authorities;
    return { ...bundle, keys: [...bundle.keys, ...toJwks(await fetchKeys(request), 'jwt-svid').keys] };
  });
  register(app, routes.jwtDiscovery, ({ request }) => ({
    issuer: issClaimOf(hub),
    jwks_uri: issClaimOf(hub) + routes.jwks.path,
    response_types_supported: ['id_token'],
    subject_types_supported: ['public'],
    id_token_signing_alg_values_supported: [...new Set(keysFor(request).map(({ jwk }) => jwk.alg))],
  }));
}

/** Writes once in each epoch. Verifiers need the keys even if the write fails, so the next fetch repeats it. */
function createFetchRecorder(hub: Using<'keys'>): () => Promise<void> {
  let notedEpoch: number | undefined;
  return async () => {
    const { epoch } = hub;
    if (notedEpoch === epoch) return;
    notedEpoch = epoch;
    await recordFetchedKeys(hub).catch(() => {
      notedEpoch = undefined;
      hub.log.warn('the hub could not record that a verifier fetched its JWT keys; run `rollcall hub status`');
    });
  };
}
