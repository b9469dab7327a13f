/** Some routes that are open to sessions can do more than the dashboard offers, depending on their body. */
import { RollcallError } from '@rollcall/core/errors';
import { sessionMayChangePolicy, sessionMayRehearse, sessionMayStart } from '@rollcall/core/internal/session-changes';
import { type BodyOf, routes } from '@rollcall/protocol';
import type { FastifyRequest } from 'fastify';

/** Call this after the body has passed its schema. Throws `session_not_allowed`. */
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
