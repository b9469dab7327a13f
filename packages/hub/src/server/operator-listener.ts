/**
 * The hub's servers for operators: a Unix socket that is protected by its file mode, and optionally an HTTPS port that
 * requires operator tokens. Both serve the operator API, which the dashboard's server also registers.
 */

import { limits } from '@rollcall/core/limits';
import { type ConnectionLimit, createOpenApi, limitConnections, routes } from '@rollcall/protocol';
import Fastify, { type FastifyInstance } from 'fastify';
import { type Identify, identifyBySocket, identifyByToken } from '../access/operators/identify.ts';
import { createOperatorRegister } from '../access/operators/register-operator.ts';
import { registerLinkRoutes } from '../access/sign-in/link-routes.ts';
import { registerReleaseRoutes } from '../fleet/releases/routes.ts';
import { keepAuthenticated } from '../http/connections.ts';
import { prepare } from '../http/register.ts';
import { ajvOptions, fastifyOptions, httpOptions, tlsOptions } from '../http/server-options.ts';
import type { Hub } from '../hub.ts';
import { registerIdentityRoutes } from '../keys/certificates/assign-identity.ts';
import { registerHubKeyRoutes } from '../keys/hub-keys/rotate-hub-keys.ts';
import { registerNameRoutes } from '../keys/names/grant-names.ts';
import { acceptingOldScripts } from '../legacy/operator-api.ts';
import { rewriteUrl } from '../legacy/requests.ts';
import { type HubStatus, registerHealthRoutes } from '../monitoring/health/hub-status.ts';
import type { SelfChecks } from '../monitoring/health/self-checks.ts';
import { registerSummaryRoutes } from '../monitoring/summaries/secret-list.ts';
import { registerWebhookRoutes } from '../monitoring/webhook/send-test.ts';
import { registerSetupRoutes } from '../operations/apply/routes.ts';
import { registerAuditRoutes } from '../operations/archive-audit/audit-log.ts';
import { registerRevocationRoutes } from '../operations/certify/publish-revocations.ts';
import { registerCompromiseRoutes } from '../operations/contain/routes.ts';
import { registerLoginRoutes } from '../operations/issued-login/routes.ts';
import { registerJoiningRoutes } from '../operations/join/routes.ts';
import { registerAuthMethodRoutes } from '../operations/manage-access/auth-method-routes.ts';
import { registerHostTokenRoutes } from '../operations/manage-access/issue-host-token.ts';
import { registerOperatorRoutes } from '../operations/manage-access/manage-operators.ts';
import { registerHostRoutes, registerPinRoutes } from '../operations/manage-hosts/routes.ts';
import { registerSecretRoutes } from '../operations/manage-secrets/routes.ts';
import { registerScanRoutes } from '../operations/manage-secrets/scan-hosts.ts';
import { registerRecoveryRoutes } from '../operations/recover/routes.ts';
import { registerRestoreRoutes } from '../operations/restore/accept-restore.ts';
import { registerClockRoutes } from '../operations/restore/accept-time.ts';
import { registerAuthorityRoutes } from '../operations/rotate/authority-routes.ts';
import { registerRotationRoutes } from '../operations/rotate/routes.ts';
import { registerRehearsalRoutes } from '../operations/schedule/routes.ts';
import { eventSources, registerEventRoute } from '../operations/show-fleet/event-route.ts';
import { FleetView } from '../operations/show-fleet/fleet-view.ts';
import { registerVerifierRoutes } from '../secrets/probes/change-verifiers.ts';
import type { FleetTls } from './fleet-listener.ts';

/** Creates the server for the Unix socket, which requires no token. The server does not listen yet. */
export function createOperatorSocket(hub: Hub, checks: SelfChecks, status: HubStatus): FastifyInstance {
  const app = Fastify({
    ...fastifyOptions,
    rewriteUrl,
    http: httpOptions,
    bodyLimit: limits.operatorBodyBytes,
    ajv: { customOptions: ajvOptions },
  });
  return registerOperatorApi(app, identifyBySocket, hub, checks, status, undefined, acceptingOldScripts);
}

/** Creates the HTTPS server for operator tokens, with its connection limits. The server does not listen yet. */
export function createOperatorTcp(hub: Hub, tls: FleetTls, checks: SelfChecks, status: HubStatus): FastifyInstance {
  const app = Fastify({
    ...fastifyOptions,
    rewriteUrl,
    https: {
      ...tlsOptions,
      key: tls.key,
      cert: tls.certificate,
    },
    bodyLimit: limits.operatorBodyBytes,
    ajv: { customOptions: ajvOptions },
  });
  const { clock, log } = hub;
  const { operators: connections } = hub.connections;
  const perNetwork = Math.ceil((connections * limits.operatorConnectionsPerNetwork) / limits.operatorConnections);
  const limit = limitConnections(app.server, { clock, log, listener: 'operators', connections, perNetwork });
  keepAuthenticated(app as unknown as FastifyInstance, limit);
  return registerOperatorApi(
    app as unknown as FastifyInstance,
    identifyByToken(hub),
    hub,
    checks,
    status,
    limit,
    acceptingOldScripts,
  );
}

/**
 * Registers all operator routes on `app`, and returns `app`. `identify` authenticates each request. `limit` is told
 * about the connections of event streams, and `adapt` can add support for the requests of older scripts.
 */
export function registerOperatorApi(
  app: FastifyInstance,
  identify: Identify,
  hub: Hub,
  checks: SelfChecks,
  status: HubStatus,
  limit?: ConnectionLimit,
  adapt: typeof acceptingOldScripts = (on) => on,
): FastifyInstance {
  prepare(app, hub.log);
  // Operator requests concern the whole fleet, so after a start they wait until all hosts are loaded.
  app.addHook('preHandler', () => hub.registry.loadAll());
  const on = adapt(createOperatorRegister(app, identify, hub), app, hub);
  let document: ReturnType<typeof createOpenApi> | undefined;
  on(routes.openApi, async () => {
    document ??= createOpenApi();
    return document;
  });
  registerHealthRoutes(on, hub, checks, status);
  registerWebhookRoutes(on, hub);
  registerClockRoutes(on, hub);
  registerHubKeyRoutes(on, hub);
  registerRestoreRoutes(on, hub);
  registerAuditRoutes(on, hub);
  registerOperatorRoutes(on, hub);
  registerLinkRoutes(on, hub);
  registerJoiningRoutes(on, hub);
  registerPinRoutes(on, hub);
  registerRecoveryRoutes(on, hub);
  registerHostTokenRoutes(on, hub);
  registerIdentityRoutes(on, hub);
  registerNameRoutes(on, hub);
  registerRevocationRoutes(on, hub);
  registerAuthMethodRoutes(on, hub);
  registerSecretRoutes(on, hub);
  registerSummaryRoutes(on, hub);
  registerSetupRoutes(on, hub);
  registerVerifierRoutes(on, hub);
  registerScanRoutes(on, hub);
  registerRehearsalRoutes(on, hub);
  registerRotationRoutes(on, hub);
  registerLoginRoutes(on, hub);
  registerAuthorityRoutes(on, hub);
  registerReleaseRoutes(on, hub);
  const fleet = new FleetView(hub);
  registerHostRoutes(on, hub, fleet);
  registerCompromiseRoutes(on, hub);
  for (const source of eventSources(hub, fleet)) registerEventRoute(app, identify, hub, source, limit);
  return app;
}
