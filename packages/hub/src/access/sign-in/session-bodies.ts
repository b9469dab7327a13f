/**
 * Restricts the request bodies that a dashboard session may send. The routes that start a rotation or a rehearsal, or
 * change a policy, can do more than the dashboard offers. A browser session is limited to what the dashboard offers.
 */
import { RollcallError } from '@rollcall/core/errors';
import { sessionMayChangePolicy, sessionMayRehearse, sessionMayStart } from '@rollcall/core/internal/session-changes';
import { type BodyOf, routes } from '@rollcall/protocol';
import type { FastifyRequest } from 'fastify';

/**
 * Throws `session_not_allowed` if the body of a session's POST request asks for more than the dashboard offers. Other
 * routes are not restricted here. Call it after the body has been validated against its schema.
 */
export function assertBodyOffered(request: FastifyRequest): void {
  if (request.method === 'POST' && !isOffered(request)) throw new RollcallError('session_not_allowed');
}

function isOffered({ routeOptions, params, body }: FastifyRequest): boolean {
  switch (routeOptions.url ?? '') {
    case routes.startRotation.path:
      return sessionMayStart(body as BodyOf<typeof routes.startRotation>);
    case routes.startRehearsal.path:
      return sessionMayRehearse(body as BodyOf<typeof routes.startRehearsal>);
    case routes.changePolicy.path:
      return sessionMayChangePolicy((params as { name: string }).name, body as BodyOf<typeof routes.changePolicy>);
    default:
      return true;
  }
}
