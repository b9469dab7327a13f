/** Identifies operators: everyone who can open the Unix socket, or the owner of an operator token or a session. */
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { RouteAuth } from '@rollcall/protocol';
import type { FastifyRequest } from 'fastify';
import { type AnonymousRates, createAnonymousLimit, publicRates, tooMany } from '../../http/anonymous-limit.ts';
import { createRateLimit, forgetOldest } from '../../http/rate-limit.ts';
import { assertLimitsKept, assertRole, findOperatorByToken, type Operator, type OperatorSource } from './operators.ts';
import { assertRouteInScope } from './scope.ts';

/** Throws `unauthenticated`, or `role_too_low` for a known operator. */
export type Identify = (request: FastifyRequest, needed: RouteAuth) => Promise<Operator>;

const DECLARED = /^[A-Za-z0-9@._ -]{1,64}$/;

/**
 * The socket's file mode controls access. Node does not expose peer credentials, so the audit log records the name that
 * the caller claims.
 */
export const identifyBySocket: Identify = async (request) => {
  const declared = request.headers['x-rollcall-actor'];
  const id = typeof declared === 'string' && DECLARED.test(declared) ? declared : 'unknown';
  return { id, kind: 'operator', authMethod: 'unix-socket', verified: false, role: 'admin' };
};

/** Reads the operator from the database for every request, so that a removed token is rejected at once. */
export function identifyByToken(hub: OperatorSource): Identify {
  const lookUp = limitLookups(hub, publicRates);
  return async (request, needed) => {
    const value = readBearer(request.raw.rawHeaders);
    const tokenDigest = hub.vault.digest(value ?? NO_TOKEN);
    const { name, role, scope } = await lookUp(request, encodeHex(tokenDigest), async () => {
      const operator = await findOperatorByToken(hub, hub.db, tokenDigest);
      return value === undefined ? undefined : operator;
    });
    assertRole(role, needed);
    assertRouteInScope(scope, request);
    return {
      id: name,
      kind: 'operator',
      authMethod: 'operator-token',
      verified: true,
      role,
      scope,
      tokenDigest,
      assertStillAccepted: async (db) => {
        const now = await findOperatorByToken(hub, db, tokenDigest);
        if (now === undefined) throw new RollcallError('unauthenticated');
        assertLimitsKept(scope, now.scope);
      },
    };
  };
}

/**
 * Puts a rate limit before `find`, which costs a query, and throws `unauthenticated` without a result. A credential
 * that was valid at its last use has its operator's budget, so that anonymous requests cannot starve it.
 */
export function limitLookups({ clock }: Pick<OperatorSource, 'clock'>, rates: AnonymousRates) {
  const limit = createAnonymousLimit(rates);
  const perOperator = createRateLimit(rates.total, limits.rateLimitedKeys);
  const operatorOf = new Map<string, string>();
  return async <Found extends { readonly name: string }>(
    request: FastifyRequest,
    digest: string,
    find: () => Promise<Found | undefined>,
  ): Promise<Found> => {
    const known = operatorOf.get(digest);
    if (known === undefined) limit(request.ip, '', clock.monotonic());
    const waitMs = known === undefined ? 0 : perOperator.take(known, clock.monotonic());
    if (waitMs > 0) throw tooMany(waitMs);
    const found = await find();
    operatorOf.delete(digest);
    if (found === undefined) throw new RollcallError('unauthenticated');
    operatorOf.set(digest, found.name);
    if (operatorOf.size > limits.rateLimitedKeys) forgetOldest(operatorOf);
    return found;
  };
}

const NO_TOKEN = new Uint8Array(32);

function readBearer(rawHeaders: readonly string[]): Uint8Array | undefined {
  const values = rawHeaders.filter((_, at) => at % 2 === 1 && rawHeaders[at - 1]?.toLowerCase() === 'authorization');
  const [only] = values;
  if (values.length !== 1 || only === undefined || !only.startsWith('Bearer ')) return undefined;
  try {
    return parseToken('rco', only.slice('Bearer '.length));
  } catch {
    return undefined;
  }
}
