/**
 * Registers the HTTP routes for operators, the people and programs that administer the hub. It wraps each handler with
 * what all those routes need: authentication, the limits of a scoped token, a shared cache for reads, and the
 * confirmation of revocations.
 */
import { parseHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type AnswerOf, type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { EVERY_HOST } from '../../database/changes.ts';
import { tooMany } from '../../http/anonymous-limit.ts';
import { type Call, register } from '../../http/register.ts';
import type { Using } from '../../hub.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { confirmRevocation, type Expectation, reread } from './confirm-revocation.ts';
import type { Identify } from './identify.ts';
import type { Operator } from './operators.ts';
import { answerInScope } from './scope.ts';

interface OperatorCall<R extends Route> extends Call<R> {
  /** The authenticated operator who sent the request. */
  readonly actor: Operator;
  /** The parsed `:host` parameter. Reading it throws `malformed_host_id` if it is invalid. */
  readonly host: string;
  /** The raw `:id` or `:name` parameter. */
  readonly name: string;
}

/** Registers one route with its handler. */
export type OperatorRegister = <R extends Route>(
  route: R,
  handler: (call: OperatorCall<R>) => Promise<AnswerOf<R>>,
  options?: RouteOptions<R>,
) => void;

interface RouteOptions<R extends Route> {
  /**
   * For a route that revokes something, prepares the check that the revocation took effect. See `confirmRevocation`.
   */
  readonly expect?: (call: OperatorCall<R>) => Expectation<AnswerOf<R>>;
  /** Whether the route may make changes while a restored hub waits for `hub accept-restore`. */
  readonly isOpenDuringRestore?: boolean;
  /** Set this if the route writes only an audit record, so that cached hosts and responses stay valid. */
  readonly keepsCaches?: boolean;
}

/**
 * The reads that bypass the response cache. A control plane (the user's own management server) uses `showHost` to check
 * its own cache, and the dashboard reads the others only once after each change, so they must be current.
 */
const uncached = new Set([
  routes.showHost.path,
  routes.fleet.path,
  routes.listAudit.path,
  routes.auditLeaves.path,
  routes.auditCheckpoint.path,
]);

/**
 * Returns the function that registers operator routes. Each request is first authenticated for the role that its route
 * needs.
 *
 * - GET responses are cached briefly and shared between concurrent readers, because in a large fleet serializing a
 *   response for each reader would delay heartbeats.
 * - A change checks again that the operator is not revoked. Afterward it reloads the affected data and empties the
 *   response cache, unless the route sets `keepsCaches` or is open to viewers.
 * - While the hub waits for `hub accept-restore`, changes are rejected unless the route sets `isOpenDuringRestore`.
 */
export function createOperatorRegister(
  app: FastifyInstance,
  identify: Identify,
  hub: Using<'replicas'>,
): OperatorRegister {
  const { reads, trust, replicas } = hub;
  const actors = new WeakMap<FastifyRequest, Operator>();
  const limitSearches = createSearchLimit();
  return (route, handler, { expect, isOpenDuringRestore = false, keepsCaches = false } = {}) => {
    const known = Object.keys((route.query as { readonly properties?: object }).properties ?? {});
    const withOperator = (call: Call<typeof route>): OperatorCall<typeof route> => ({
      ...call,
      actor: actors.get(call.request) as Operator,
      get host() {
        return parseHostId(call.params['host']);
      },
      name: call.params['id'] ?? call.params['name'] ?? '',
    });
    const answer = (call: Call<typeof route>) => {
      const { scope } = actors.get(call.request) as Operator;
      const handle = () => handler(withOperator(call));
      return scope === undefined ? handle() : answerInScope(hub, scope, route, call, handle);
    };
    const change = async (call: Call<typeof route>) => {
      // The operator may have been revoked while the body was arriving, which the sender can delay. `appendAudits`
      // checks once more, under the write lock.
      await actors.get(call.request)?.assertStillAccepted?.(hub.db);
      if (keepsCaches) return answer(call);
      try {
        const scope = scopeOf(call);
        if (expect !== undefined) {
          return await confirmRevocation(
            hub,
            scope,
            () => expect(withOperator(call)),
            () => answer(call),
          );
        }
        const result = await answer(call);
        if (route.auth !== 'viewer') await reread(hub, scope);
        return result;
      } finally {
        // A viewer's only change is to create a sign-in link, and a viewer must not be able to empty the cache.
        if (route.auth !== 'viewer') reads.forget();
      }
    };
    const compute = (call: Call<typeof route>) =>
      known.length === 0 ? answer(call) : limitSearches(actors.get(call.request) as Operator, () => answer(call));
    const read = async (call: Call<typeof route>, reply: FastifyReply) => {
      if (uncached.has(route.path)) return compute(call);
      // Unused query parameters must not bypass the cache.
      const query = known.map((name) => (call.query as Readonly<Record<string, unknown>>)[name]);
      const key = JSON.stringify([route.path, call.params, query, actors.get(call.request)?.scope]);
      const text = await reads.read(key, async () => Buffer.from(JSON.stringify(await compute(call))));
      reply.type('application/json; charset=utf-8');
      return text as never;
    };
    register(app, route, route.method === 'GET' ? read : change, {
      onRequest: async (request) => {
        actors.set(request, await identify(request, route.auth));
        // The operator's last request may have gone to another replica, so catch up first. Ignore a failure, because
        // the status must also be available without the database.
        if (replicas.others().length > 0) await catchUp(hub).catch(() => undefined);
        if (route.method !== 'GET' && !isOpenDuringRestore) trust.assertConfirmed();
      },
    });
  };
}

/** Returns the host that a request specifies in its path or body, or else `EVERY_HOST`. */
function scopeOf({ params, body }: Pick<Call<Route>, 'params'> & { readonly body: unknown }): string {
  const host = params['host'] ?? (body as { readonly host?: unknown } | undefined)?.host;
  return typeof host === 'string' ? parseHostId(host) : EVERY_HOST;
}

/**
 * Returns a function that runs a search (a read on a route with query parameters), or throws `too_many_requests` if the
 * operator already has too many running. Each running search uses time between heartbeats.
 */
function createSearchLimit() {
  const running = new Set<{ readonly name: string }>();
  return async <T>({ id: name, authMethod }: Operator, search: () => Promise<T>): Promise<T> => {
    // The Unix socket has no limit, because whoever can open it can also stop the hub.
    if (authMethod === 'unix-socket') return search();
    const operatorSearches = [...running].filter((other) => other.name === name);
    if (operatorSearches.length >= limits.searchesPerOperator) throw tooMany(limits.sharedReadMs);
    const entry = { name };
    running.add(entry);
    return search().finally(() => running.delete(entry));
  };
}
