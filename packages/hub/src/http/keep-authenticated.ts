/** Tells the connection limit of a listener which connections have authenticated. */
import type { ConnectionLimit } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';

/**
 * Routes that need no credential, so that a 200 does not prove an identity. For example, anyone can get a challenge.
 */
const withoutCredential: ReadonlySet<string | undefined> = new Set([undefined, 'open', 'public', 'self-proving']);

/** Keeps a connection once a route that requires a credential has answered 200. */
export function keepAuthenticated(app: FastifyInstance, limit: ConnectionLimit): void {
  app.addHook('onResponse', async ({ routeOptions, raw }, { statusCode }) => {
    if (statusCode === 200 && !withoutCredential.has(routeOptions.config.auth)) limit.keep(raw.socket);
  });
}
