/**
 * The routes for signing in to the dashboard with OpenID Connect, using the authorization code flow with PKCE.
 *
 * 1. `startOidc` stores the attempt (state, nonce and code verifier) in an encrypted cookie, and redirects to the
 *    provider. Because of the cookie, any hub replica can finish the attempt, and anonymous requests write nothing.
 * 2. `finishOidc` redeems the code, maps the user's claims to the highest matching role, and redirects to a one-time
 *    sign-in link (see `sign-in.ts`). A user without a role is refused, and the audit log records that.
 */
import { decodeBase64url, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { identifyByClaims, isClaimOmitted, type OidcPolicy, readClaim } from '@rollcall/core/sign-in';
import { type OperatorRole, operatorRoles, type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { OidcAttempt, OidcProvider } from '../../adapters/oidc-provider.ts';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import { transact } from '../../database/transaction.ts';
import { readOrUnreadable } from '../../database/trust-row.ts';
import { createAnonymousLimit, oidcRates } from '../../http/anonymous-limit.ts';
import { register } from '../../http/register.ts';
import type { Basics, Using } from '../../hub.ts';
import { defineCookie } from './cookies.ts';
import { createLinkLimit } from './link-routes.ts';
import { createLink } from './sign-in.ts';

export interface OidcSignIn {
  readonly provider: OidcProvider;
  readonly policy: OidcPolicy<OperatorRole>;
}

interface StoredAttempt extends OidcAttempt {
  readonly expiresAtMs: number;
}

/** The cookie is `Lax`, because browsers do not send a `Strict` cookie with the provider's redirect. */
const attemptCookie = defineCookie('oidc', 'Lax', limits.oidcAttemptMs);
/** The context to which the cookie's encryption is bound, so that no other encrypted value can replace it. */
const PLACE = { table: 'cookies', row: 'oidc', column: 'attempt' };

/**
 * Registers the two sign-in routes, and the route that says whether OpenID Connect is offered. If `oidc` is
 * `undefined`, the sign-in routes respond with `not_found`.
 */
export function registerOidcRoutes(app: FastifyInstance, hub: Using<'listeners'>, oidc: OidcSignIn | undefined): void {
  const limit = createAnonymousLimit(oidcRates);
  const limitLinks = createLinkLimit(hub);

  /**
   * Registers a rate-limited route that redirects to the URL that `to` returns. The browser navigates to these routes,
   * so a failed sign-in redirects to the dashboard, which shows the error.
   */
  const redirect = (
    route: Route,
    to: (oidc: OidcSignIn, request: FastifyRequest, reply: FastifyReply) => Promise<string>,
  ) =>
    register(app, route, async ({ request }, reply) => {
      if (oidc === undefined) throw new RollcallError('not_found');
      limit(request.ip, '', hub.clock.monotonic());
      const location = await to(oidc, request, reply).catch((error: unknown) => {
        if (!isRollcallError(error)) throw error;
        hub.log.warn('a sign-in with OpenID Connect failed; if it repeats, check the oidc settings and the provider', {
          code: error.code,
          ...error.details,
        });
        return `/#sign-in-error=${error.code}`;
      });
      return reply.redirect(location, 303);
    });

  register(app, routes.signInMethods, () => ({ oidc: oidc !== undefined }));

  redirect(routes.startOidc, async ({ provider }, request, reply) => {
    const random = () => encodeBase64url(hub.random(32));
    const expiresAtMs = hub.clock.now() + limits.oidcAttemptMs;
    const attempt: StoredAttempt = { state: random(), nonce: random(), codeVerifier: random(), expiresAtMs };
    attemptCookie.set(reply, encodeBase64url(hub.vault.encrypt(PLACE, utf8(JSON.stringify(attempt)))));
    return provider.authorizationUrl(callbackOf(hub, request), attempt);
  });

  redirect(routes.finishOidc, async ({ provider, policy }, request, reply) => {
    attemptCookie.clear(reply);
    const url = new URL(callbackOf(hub, request));
    url.search = new URL(request.url, url).search;
    const claims = await provider.redeem(url, readAttempt(hub, request));
    const { name, roles } = identifyByClaims(claims, policy);
    limitLinks(name);
    const actor: Actor = { id: name, kind: 'operator', authMethod: 'oidc', verified: true };
    const details = { subject: claims.sub };
    const role = operatorRoles.findLast((each) => roles.includes(each));
    if (role !== undefined) return `/#sign-in=${(await createLink(hub, { ...actor, role }, role, details)).code}`;
    const refusal = { actor, action: 'session.signed_in', target: name, outcome: 'refused', details } as const;
    await transact(hub.db, (tx) => appendAudit(tx, { ...refusal, at: hub.clock.now() }));
    const { roleClaim } = policy;
    if (isClaimOmitted(claims, roleClaim)) throw new RollcallError('oidc_groups_omitted');
    const reason = readClaim(claims, roleClaim) === undefined ? 'claim_missing' : 'no_match';
    throw new RollcallError('oidc_no_role', { reason, roleClaim });
  });
}

/**
 * Returns the redirect URI. Throws `oidc_failed` unless the request came to the origin of the configured dashboard URL.
 * The hub accepts every loopback address, and so do some providers, but another local account may be listening on one
 * of them and would receive the code.
 */
function callbackOf({ dashboardUrl = '' }: Using<'listeners'>, { dashboardOrigin }: FastifyRequest): string {
  if (dashboardOrigin !== URL.parse(dashboardUrl)?.origin)
    throw new RollcallError('oidc_failed', { reason: 'other_url' });
  return `${dashboardOrigin}${routes.finishOidc.path}`;
}

/** Returns the attempt from the request's cookie. Throws `oidc_failed` if it is missing, invalid or expired. */
function readAttempt({ vault, clock }: Basics, request: FastifyRequest): OidcAttempt {
  const sealed = decodeBase64url(attemptCookie.read(request) ?? '') ?? new Uint8Array();
  const opened = readOrUnreadable(() => vault.decrypt(PLACE, sealed));
  const attempt = opened === 'unreadable' ? undefined : (JSON.parse(Buffer.from(opened).toString()) as StoredAttempt);
  if (attempt === undefined || attempt.expiresAtMs <= clock.now()) {
    throw new RollcallError('oidc_failed', { reason: 'no_attempt' });
  }
  return attempt;
}
