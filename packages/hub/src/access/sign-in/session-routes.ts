/** Authenticates browsers by their session, and serves the routes that begin and end one. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { isOpenToSessions, type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { dashboardRates } from '../../http/anonymous-limit.ts';
import { register } from '../../http/register.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { type Identify, limitLookups } from '../operators/identify.ts';
import { assertLimitsKept, assertRole, type Operator } from '../operators/operators.ts';
import { assertRouteInScope } from '../operators/scope.ts';
import { defineCookie } from './cookies.ts';
import { digestSecret, findSession, operatorOfSession, type SessionRecord, type SessionSecret } from './sessions.ts';
import { signIn, signOut } from './sign-in.ts';

interface SessionAuth {
  /** Throws `unauthenticated`. */
  readonly authenticate: (request: FastifyRequest) => Promise<SessionRecord & Pick<Operator, 'scope'>>;
  readonly identify: Identify;
}

const sessionCookie = defineCookie('session', 'Strict', limits.sessionMs);

/**
 * A session needs both of its secrets. Scripts cannot read the cookie. Other sites and other ports can make the browser
 * send the cookie, but cannot read the CSRF token.
 */
export function createSessionAuth(hub: Basics): SessionAuth {
  const lookUp = limitLookups(hub, dashboardRates);
  const authenticate = (request: FastifyRequest) => {
    const secret = secretOf(request);
    return lookUp(request, digestSecret(hub.vault, secret), () => findSession(hub, hub.db, secret));
  };
  const allowed = new Set(
    Object.values<Route>(routes)
      .filter((route) => route.listener === 'operator' && isOpenToSessions(route))
      .map(({ method, path }) => `${method} ${path}`),
  );
  return {
    authenticate,
    identify: async (request, needed) => {
      const session = await authenticate(request);
      assertRole(session.role, needed);
      if (!allowed.has(`${request.method} ${request.routeOptions.url}`)) throw new RollcallError('session_not_allowed');
      assertRouteInScope(session.scope, request);
      return {
        ...operatorOfSession(session),
        scope: session.scope,
        assertStillAccepted: async (db) => {
          const now = await findSession(hub, db, secretOf(request));
          if (now === undefined) throw new RollcallError('unauthenticated');
          assertLimitsKept(session.scope, now.scope);
        },
      };
    },
  };
}

export function registerSessionRoutes(app: FastifyInstance, hub: Caches, { authenticate }: SessionAuth): void {
  register(
    app,
    routes.signIn,
    async ({ body, request }, reply) => {
      const { session, cookie, csrfToken } = await signIn(hub, body.code, request.ip, secretOf(request));
      sessionCookie.set(reply, cookie);
      return { ...describe(session), csrfToken };
    },
    { bodyLimit: limits.signInBodyBytes },
  );
  register(app, routes.showSession, async ({ request }) => describe(await authenticate(request)));
  register(
    app,
    routes.signOut,
    async ({ request }, reply) => {
      const answer = await signOut(hub, await authenticate(request));
      sessionCookie.clear(reply);
      return answer;
    },
    { bodyLimit: limits.signInBodyBytes },
  );
}

function secretOf(request: FastifyRequest): SessionSecret {
  return ['session', sessionCookie.read(request) ?? '', String(request.headers['x-csrf-token'] ?? '')];
}

function describe({ name, role, expires_at }: SessionRecord) {
  return { name, role, expiresAt: toTime(expires_at) };
}
