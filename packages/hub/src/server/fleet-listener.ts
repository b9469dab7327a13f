/**
 * The hub's HTTPS server for agents, with TLS 1.3. It serves heartbeats, joins, key challenges and release downloads,
 * as well as public routes such as the health checks and the trust bundle. Heartbeats bypass Fastify's routing, and are
 * authenticated before their body is read.
 */

import type { Server } from 'node:http';
import { createServer } from 'node:https';
import { limits } from '@rollcall/core/limits';
import { limitConnections, type Route, routes } from '@rollcall/protocol';
import Fastify, { type FastifyInstance } from 'fastify';
import { isCacheFresh } from '../access/authentication/authenticate.ts';
import { createAfterReads, watchLoad } from '../adapters/event-loop.ts';
import { assertRecentlySynced, createSignedTime } from '../continuity/clock/signed-time.ts';
import { registerReleaseDownload } from '../fleet/releases/routes.ts';
import { createAnonymousLimit, publicRates } from '../http/anonymous-limit.ts';
import { keepAuthenticated } from '../http/connections.ts';
import { prepare, register } from '../http/register.ts';
import { ajvOptions, fastifyOptions, fleetTlsOptions } from '../http/server-options.ts';
import type { Hub } from '../hub.ts';
import type { SelfChecks } from '../monitoring/health/self-checks.ts';
import { registerJwtRoutes } from '../operations/certify/jwt-routes.ts';
import { type BodyCheck, createHeartbeatEndpoint, isHeartbeat } from '../operations/heartbeat/heartbeat-endpoint.ts';
import { registerLeave } from '../operations/heartbeat/leave.ts';
import { whoAmI } from '../operations/heartbeat/who-am-i.ts';
import { registerJwtJoin } from '../operations/join/jwt/join-by-jwt.ts';
import { registerJoin } from '../operations/join/routes.ts';
import { registerChallenges } from '../operations/recover/routes.ts';
import { ownerOf } from '../secrets/evidence/record-uses.ts';

/**
 * How many heartbeats the hub processes as a group, running each step for all of them before the next step. A larger
 * group would not fit in the processor's cache.
 */
const HEARTBEATS_PER_GROUP = 64;

export interface FleetTls {
  /** The certificate chain in PEM, leaf first. */
  readonly certificate: string;
  /** The private key in PEM. */
  readonly key: string;
}

/** Creates the server for agents, with its routes and connection limits. The server does not listen yet. */
export function createFleetListener(hub: Hub, tls: FleetTls, checks: SelfChecks, version: string): FastifyInstance {
  const receiveHeartbeat = createHeartbeatEndpoint(hub, () => compileBody(app, routes.heartbeat));
  const afterReads = createAfterReads(HEARTBEATS_PER_GROUP);
  const app: FastifyInstance = Fastify({
    serverFactory: (routed) =>
      createServer({ ...fleetTlsOptions, key: tls.key, cert: tls.certificate }, (request, response) => {
        if (isHeartbeat(request)) {
          response.on('finish', () => {
            if (response.statusCode === 200) connectionLimit.keep(request.socket);
            // A shutdown closes only idle connections. Further heartbeats would keep this one open forever.
            if (!app.server.listening) request.socket.destroySoon();
          });
          void afterReads().then(() => receiveHeartbeat(request, response));
        } else routed(request, response);
      }) as unknown as Server,
    ...fastifyOptions,
    bodyLimit: limits.heartbeatBodyBytes,
    ajv: { customOptions: ajvOptions },
  });
  const { hosts: connections } = hub.connections;
  const connectionLimit = limitConnections(app.server, {
    clock: hub.clock,
    log: hub.log,
    listener: 'hosts',
    connections,
    perNetwork: Math.ceil((connections * limits.connectionsPerNetwork) / limits.connections),
    perOwner: Math.ceil((connections * limits.connectionsPerHost) / limits.connections),
    ownerOf,
  });
  hub.registry.whenLoaded(() => {
    for (const { address } of hub.registry.entries()) if (address !== null) connectionLimit.expect(address);
  });
  keepAuthenticated(app, connectionLimit);
  watchLoad(app.server, (utilization) => hub.pacing.observe(utilization));
  prepare(app, hub.log);

  registerJoin(app, hub);
  registerLeave(app, hub);
  registerJwtJoin(app, hub);
  register(app, routes.whoAmI, ({ request }) => whoAmI(hub, request.raw));
  registerChallenges(app, hub);
  registerJwtRoutes(app, hub);
  registerReleaseDownload(app, hub);
  const limitPublic = createAnonymousLimit(publicRates);
  register(app, routes.trustBundle, ({ request }) => {
    limitPublic(request.ip, '', hub.clock.monotonic());
    assertRecentlySynced(hub);
    return hub.authorities.bundle;
  });
  const signTime = createSignedTime(hub);
  register(app, routes.time, ({ body, request }) => signTime(body, request.ip), { bodyLimit: limits.joinBodyBytes });
  register(app, routes.health, () => ({ status: 'ok' }));
  register(app, routes.databaseHealth, (_call, reply) => {
    const canAuthenticate = isCacheFresh(hub);
    reply.code(canAuthenticate ? 200 : 503);
    return { status: canAuthenticate ? 'ok' : 'unavailable' };
  });
  register(app, routes.ready, async (_call, reply) => {
    // A replica that is not in sync reports that without running the checks. In a network partition, each check would
    // wait for a database timeout, and a load balancer needs the response sooner.
    const isSilent = hub.replicas.others().length > 0 && !hub.replicas.isCurrent();
    const isReady = !isSilent && (await checks()).every((check) => check.ok || check.isWarning === true);
    reply.code(isReady ? 200 : 503);
    return { status: isReady ? 'ready' : 'not_ready' };
  });
  register(app, routes.version, () => ({ version }));
  return app;
}

/** Returns the validator for a route's body, built with the same compiler as those of all other routes. */
function compileBody(app: FastifyInstance, route: Route): BodyCheck {
  const { validatorCompiler } = app;
  if (validatorCompiler === undefined) throw new TypeError('the fleet listener is not ready yet');
  const { method, path: url, body: schema } = route;
  return validatorCompiler({ schema, method, url, httpPart: 'body' }) as BodyCheck;
}
