/**
 * Serves two streams of server-sent events to operators. `GET /v1/events` reports changes to individual hosts, and `GET
 * /v1/changes` tells the dashboard which topics to fetch again. Each stream polls the hub's state, less often in a
 * large fleet, and closes when the operator's token is no longer accepted.
 */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { type ConnectionLimit, type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import type { Identify } from '../../access/operators/identify.ts';
import { tooMany } from '../../http/anonymous-limit.ts';
import type { Basics, Using } from '../../hub.ts';
import type { FleetView } from './fleet-view.ts';
import { watchHosts } from './watch-hosts.ts';

/** The shortest pause between two searches for changes. */
export const EVENT_POLL_MS = 250;
/** All event streams together compare at most this many hosts per second. */
const EVENT_HOSTS_PER_SECOND = 100_000;
/** How often an event stream checks its token again and sends a comment. */
export const EVENT_KEEP_ALIVE_MS = 5_000;
/** The shortest pause between two events of a change stream. */
const CHANGE_POLL_MS = 1_000;
/** In a large fleet, the pause grows so that a change stream surveys at most this many hosts per second. */
const CHANGE_HOSTS_PER_SECOND = 25_000;

interface Source {
  readonly route: Route;
  /** Starts one stream. Each call of the result yields the events since the previous call. */
  readonly watch: () => () => Iterable<readonly unknown[]> | AsyncIterable<readonly unknown[]>;
  /** The pause between two such calls, while this many streams of the route are open. */
  readonly pauseMs: (streams: number) => number;
}

/** Returns the sources of the two streams, to be passed to `registerEventRoute`. */
export function eventSources(
  hub: Using<'liveness' | 'leases' | 'evidence' | 'replicas'>,
  fleet: FleetView,
): readonly Source[] {
  const passMs = (hostsPerSecond: number) => (1_000 * hub.registry.size) / hostsPerSecond;
  return [
    {
      route: routes.events,
      watch: () => watchHosts(hub),
      pauseMs: (streams) => Math.max(EVENT_POLL_MS, streams * passMs(EVENT_HOSTS_PER_SECOND)),
    },
    {
      route: routes.changes,
      watch: () => fleet.watch(),
      pauseMs: () => Math.max(CHANGE_POLL_MS, Math.min(passMs(CHANGE_HOSTS_PER_SECOND), limits.changeRepeatMs)),
    },
  ];
}

/**
 * Registers the route of one stream. The route rejects a request as too many if the operator already has
 * `limits.eventStreamsPerOperator` streams open on it. A stream stays open until the client disconnects, the server
 * closes, or an error occurs, such as a revoked token.
 */
export function registerEventRoute(
  app: FastifyInstance,
  identify: Identify,
  hub: Basics,
  source: Source,
  limit?: ConnectionLimit,
): void {
  const { path, auth } = source.route;
  /** The operator of each open stream. */
  const streams = new Map<ServerResponse, string>();
  const pauseMs = () => source.pauseMs(streams.size);

  // Destroy the streams at shutdown, because the server would otherwise wait for them forever.
  let isClosing = false;
  app.addHook('preClose', async () => {
    isClosing = true;
    for (const response of streams.keys()) response.destroy();
  });

  app.get(path, { config: { auth }, exposeHeadRoute: false }, async (request, reply) => {
    const { id, assertStillAccepted } = await identify(request, auth);
    const open = [...streams.values()].filter((operator) => operator === id).length;
    if (open >= limits.eventStreamsPerOperator) throw tooMany(EVENT_KEEP_ALIVE_MS);
    const response = reply.hijack().raw;
    const { socket } = request.raw;
    if (isClosing || socket.destroyed) return void response.destroy();

    const ended = new AbortController();
    socket.once('close', () => ended.abort());
    streams.set(response, id);
    limit?.keep(socket);
    response.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' });
    const stream = { response, signal: ended.signal };
    try {
      await Promise.race([
        sendEvents(hub, stream, source, pauseMs, () => assertStillAccepted?.(hub.db)),
        keepAlive(hub, stream, () => identify(request, auth)),
      ]);
    } catch (error) {
      const code = isRollcallError(error) ? error.code : 'internal';
      if (!ended.signal.aborted)
        hub.log.warn('the hub closed an event stream; the client must reconnect', { operator: id, code });
    } finally {
      ended.abort();
      streams.delete(response);
      response.destroy();
    }
  });
}

interface Stream {
  readonly response: ServerResponse;
  readonly signal: AbortSignal;
}

/** Polls the source and writes its events until `signal` aborts. Checks the operator's token before each write. */
async function sendEvents(
  hub: Basics,
  { response, signal }: Stream,
  { watch }: Source,
  pauseMs: () => number,
  assertAccepted: () => Promise<void> | undefined,
): Promise<void> {
  const changes = watch();
  while (!signal.aborted) {
    for await (const events of changes()) {
      const text = events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
      if (text !== '') await assertAccepted();
      if (text !== '' && !response.write(text)) await once(response, 'drain', { signal });
      // Lets heartbeats run between batches.
      await hub.clock.sleep(0);
      if (signal.aborted) return;
    }
    await hub.clock.sleep(pauseMs(), signal);
  }
}

/**
 * Periodically checks the operator's token again and sends a comment line. Rejects once the token is revoked. A client
 * that has stopped reading receives no comments, so its socket times out.
 */
async function keepAlive({ clock }: Basics, { response, signal }: Stream, identify: () => Promise<unknown>) {
  while (true) {
    await clock.sleep(EVENT_KEEP_ALIVE_MS, signal);
    if (signal.aborted) return;
    await identify();
    if (!response.writableNeedDrain) response.write(':\n\n');
  }
}
