/**
 * The hub's HTTP server for browsers. It serves the dashboard's static files, the sign-in routes, and the operator API,
 * which it authenticates with browser sessions instead of operator tokens.
 */

import { isIP } from 'node:net';
import { extname } from 'node:path';
import { gzipSync } from 'node:zlib';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { decideOrigin } from '@rollcall/core/sign-in';
import { forwardedAddresses, limitConnections } from '@rollcall/protocol';
import Fastify, { type FastifyInstance } from 'fastify';
import type { Identify } from '../access/operators/identify.ts';
import { type OidcSignIn, registerOidcRoutes } from '../access/sign-in/oidc-routes.ts';
import { assertBodyOffered } from '../access/sign-in/session-bodies.ts';
import { createSessionAuth, registerSessionRoutes } from '../access/sign-in/session-routes.ts';
import type { PageFiles } from '../adapters/page-files.ts';
import { createAnonymousLimit, dashboardRates } from '../http/anonymous-limit.ts';
import { ajvOptions, fastifyOptions, httpOptions, type ServerTls, tlsOptions } from '../http/server-options.ts';
import type { Hub } from '../hub.ts';
import type { HubStatus } from '../monitoring/health/hub-status.ts';
import type { SelfChecks } from '../monitoring/health/self-checks.ts';
import { registerOperatorApi } from './operator-listener.ts';

const mediaTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/**
 * Serves the dashboard's built files from memory. A request can select only a key of `files`, never a path on disk. The
 * route responds with `not_found` for any other name.
 */
export function registerPage(app: FastifyInstance, files: PageFiles): void {
  const compressed = new Map([...files].map(([name, bytes]) => [name, gzipSync(bytes)]));
  app.get<{ Params: { '*': string } }>('/*', { config: { auth: 'public' } }, async ({ params, headers }, reply) => {
    const name = params['*'] || 'index.html';
    const acceptsGzip = /\bgzip\b/.test(headers['accept-encoding'] ?? '');
    const bytes = (acceptsGzip ? compressed : files).get(name);
    if (bytes === undefined) throw new RollcallError('not_found');
    reply.type(mediaTypes[extname(name)] ?? 'application/octet-stream').header('vary', 'accept-encoding');
    if (acceptsGzip) reply.header('content-encoding', 'gzip');
    // The build puts a hash of the contents into these names.
    if (name.startsWith('assets/')) reply.header('cache-control', 'max-age=31536000, immutable');
    return bytes;
  });
}

export interface DashboardParts {
  readonly files: PageFiles;
  /** The `https://` origin that browsers use. Without one, the listener serves only requests for loopback. */
  readonly origin?: string | undefined;
  /** The addresses and networks of proxies whose `X-Forwarded-For` header is trusted to give the client's address. */
  readonly trustedProxies?: readonly string[] | undefined;
  readonly tls?: ServerTls | undefined;
  readonly oidc?: OidcSignIn | undefined;
}

const securityHeaders = new Map([
  [
    'content-security-policy',
    [
      "default-src 'none'",
      "script-src 'self'",
      "style-src 'self'",
      "img-src 'self'",
      "font-src 'self'",
      "connect-src 'self'",
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
      "require-trusted-types-for 'script'",
      "trusted-types 'none'",
    ].join('; '),
  ],
  ['cross-origin-opener-policy', 'same-origin'],
  ['cross-origin-resource-policy', 'same-origin'],
  ['referrer-policy', 'same-origin'],
  ['x-content-type-options', 'nosniff'],
  ['cache-control', 'no-store'],
  // Browsers ignore this header without TLS.
  ['strict-transport-security', 'max-age=31536000'],
]);

/**
 * Creates the dashboard's server, which does not listen yet. It adds security headers to every response, rejects
 * requests for or from a foreign origin with `origin_refused`, and limits connections and anonymous requests.
 */
export function createDashboardListener(
  hub: Hub,
  { files, origin, trustedProxies, tls, oidc }: DashboardParts,
  checks: SelfChecks,
  status: HubStatus,
): FastifyInstance {
  const transport =
    tls === undefined ? { http: httpOptions } : { https: { ...tlsOptions, key: tls.key, cert: tls.certificate } };
  const app: FastifyInstance = Fastify({
    ...fastifyOptions,
    ...transport,
    trustProxy: trustedProxies === undefined ? false : [...trustedProxies],
    ajv: { customOptions: ajvOptions },
  });
  const { clock, log } = hub;
  const { dashboard: connections } = hub.connections;
  // Through a tunnel or a proxy, all browsers come from one network, so there is no limit per network.
  const limit = limitConnections(app.server, {
    clock,
    log,
    listener: 'dashboard',
    connections,
    perOwner: Math.ceil((connections * limits.dashboardConnectionsPerName) / limits.dashboardConnections),
  });

  const limitAnonymous = createAnonymousLimit(dashboardRates);
  app.decorateRequest('dashboardOrigin', '');
  app.addHook('onRequest', async (request, reply) => {
    // Set the headers on the raw response, because event streams bypass Fastify's reply.
    reply.raw.setHeaders(securityHeaders);
    const forwarded = request.raw.headers['x-forwarded-for'];
    if (typeof forwarded === 'string') request.raw.headers['x-forwarded-for'] = forwardedAddresses(forwarded).join(',');
    // Fastify accepts any text as a forwarded address, which would reach the audit log.
    if (isIP(request.ip) === 0) delete request.raw.headers['x-forwarded-for'];
    const own = decideOrigin(origin, request.headers);
    if (own === undefined) throw new RollcallError('origin_refused');
    request.dashboardOrigin = own;
    // Routes that require a session are rate-limited in `createSessionAuth` instead.
    const { auth } = request.routeOptions.config;
    if (auth === undefined || auth === 'public' || auth === 'self-proving')
      limitAnonymous(request.ip, '', clock.monotonic());
  });

  const auth = createSessionAuth(hub);
  const identify: Identify = async (request, needed) => {
    const operator = await auth.identify(request, needed);
    limit.keep(request.raw.socket, operator.id);
    return operator;
  };
  app.addHook('preHandler', async (request) => assertBodyOffered(request));
  registerOperatorApi(app, identify, hub, checks, status);
  registerSessionRoutes(app, hub, auth);
  registerOidcRoutes(app, hub, oidc);
  registerPage(app, files);
  return app;
}
