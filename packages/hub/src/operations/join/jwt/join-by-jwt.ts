/** `POST /v1/join/jwt`. The JWT is verified before any transaction, because the hub may have to fetch keys. */
import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { RETURN_MS } from '@rollcall/core/internal/turnover';
import { judgeClaims } from '@rollcall/core/jwt';
import { limits } from '@rollcall/core/limits';
import { type JoinAnswer, type JwtJoinBody, type JwtRule, jwtRoutes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { fetchPlatformJson } from '../../../adapters/fetch-platform-json.ts';
import { createAnonymousLimit, joinRates, shareRates } from '../../../http/anonymous-limit.ts';
import { register } from '../../../http/register.ts';
import { createRequestQueue } from '../../../http/request-queue.ts';
import type { Using } from '../../../hub.ts';
import { admitToPool } from '../admit-to-pool.ts';
import { createPlatformKeys, type PlatformKeys } from './platform-keys.ts';
import { verifySignature } from './verify-signature.ts';

export function registerJwtJoin(
  app: FastifyInstance,
  hub: Using<'cluster' | 'evidence' | 'keys' | 'pools' | 'replicas'>,
): void {
  const limitJoins = createAnonymousLimit(shareRates(joinRates, hub.replicas));
  const joinByJwt = createJwtJoin(hub);
  register(
    app,
    jwtRoutes.joinByJwt,
    ({ body, request }) => {
      limitJoins(request.ip, hash('sha256', body.hostKey.public), hub.clock.monotonic());
      return joinByJwt(body, request.ip);
    },
    { bodyLimit: limits.joinBodyBytes },
  );
}

/** The returned function tells operators why it refuses a JWT, and throws the same `unauthenticated` for each cause. */
export function createJwtJoin(
  hub: Using<'cluster' | 'evidence' | 'keys' | 'pools'>,
): (body: JwtJoinBody, from: string) => Promise<JoinAnswer & { host: string }> {
  const queueJoin = createRequestQueue(hub.clock, limits.queueWaitMs);
  const keysByPool = new Map<string, { readonly source: string; readonly keys: PlatformKeys }>();
  const keysOf = (pool: string, rule: JwtRule): PlatformKeys => {
    const source = JSON.stringify([rule.issuer, rule.jwks, rule.jwksUrl, rule.issuerCa]);
    const known = keysByPool.get(pool);
    if (known?.source === source) return known.keys;
    const keys = createPlatformKeys(rule, { clock: hub.clock, fetchJson: fetchPlatformJson, cluster: hub.cluster });
    keysByPool.set(pool, { source, keys });
    return keys;
  };
  return async ({ pool: name, jwt, hostKey }, from) => {
    const pool = await hub.pools.find(name);
    const refuse = (cause: string) => {
      hub.pools.recordRefusal(name, cause, from);
      return new RollcallError('unauthenticated');
    };
    if (pool?.jwt === undefined) throw refuse('No pool of this name has a JWT rule.');
    const verified = await verifySignature(jwt, pool.jwt, keysOf(name, pool.jwt));
    const context = { pool: name, trustDomain: hub.identity.trustDomain, nowMs: hub.clock.now() };
    const judged = 'cause' in verified ? verified : judgeClaims(pool.jwt, verified.claims, context);
    if ('cause' in judged) throw refuse(`${judged.cause}: ${judged.detail}`);
    const { host, instance } = judged;
    const isLongLived = 'claims' in verified && Number(verified.claims['exp']) * 1_000 >= context.nowMs + RETURN_MS;
    const answer = await queueJoin(() =>
      admitToPool(hub, { pool, method: 'jwt', host, instance, isLongLived, hostKey, from }),
    );
    return { ...answer, host };
  };
}
