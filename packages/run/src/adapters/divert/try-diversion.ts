/** Finds out whether this host can divert, with a real connection to a server of its own on loopback. */
import { on } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type Server, Socket } from 'node:net';
import type { ErrorCode } from '@rollcall/core/errors';
import { unmapped } from '@rollcall/protocol/internal/tcp-sockets';
import { describePathFault } from '../../divert/path.ts';
import { dial } from '../system/dial.ts';
import { describeError } from '../system/log.ts';
import { install } from './kernel.ts';
import { Relay } from './relay.ts';
import { openListener } from './sockets.ts';

/** Reserved for documentation. */
const CALLER = { address: '192.0.2.1', port: 1_024 };
const WAIT_MS = 10_000;

export interface DiversionFailure {
  readonly code: ErrorCode;
  readonly cause: string;
  /** The kernel has diverted the connection, and only the front's own connection to the server has failed. */
  readonly isDiverted?: boolean;
}

/** Resolves to the reason if it cannot. Needs root, and leaves nothing behind. */
export async function tryDiversion(): Promise<DiversionFailure | undefined> {
  using cleanup = new DisposableStack();
  const own = (socket: Socket): Socket => cleanup.adopt(socket, () => socket.destroy()).on('error', () => undefined);
  const serve = (fd: number): Server => cleanup.adopt(createServer(own).listen({ fd }), (one) => one.close());
  const arrive = (at: Server, socket: Socket): Promise<string> => {
    own(socket);
    return nextCallerAt(at);
  };
  try {
    const server = openListener();
    const front = openListener();
    const atServer = serve(server.fd);
    const atFront = serve(front.fd);
    const target = { address: '127.0.0.1', port: server.port };
    const { table, close } = install({
      routes: [{ ...target, listener: 0 }],
      listeners: [front.fd],
      fates: { present: 'divert', absent: 'refuse' },
    });
    cleanup.defer(close);
    await arrive(atFront, new Socket().connect(target.port, target.address));
    const relay = new Relay(table);
    const fault = await relay.test(target);
    if (fault !== undefined)
      return { code: 'front_path_broken', cause: describePathFault(target, fault), isDiverted: true };
    const seen = await arrive(atServer, dial(relay.addressOf(target, CALLER)));
    // A command that has entered a container from outside is not in its cgroups, where the addresses are shown.
    const isOutside = /^0::\/\.\./m.test(readFileSync('/proc/self/cgroup', 'utf8'));
    if (seen === CALLER.address || isOutside) return undefined;
    return { code: 'front_unsupported', cause: 'a server would not see the address of its caller' };
  } catch (thrown) {
    const { code, cause } = describeError(thrown);
    if (code !== 'internal') return { code, cause: cause || code };
    return {
      code: 'front_path_broken',
      cause: `a test connection to 127.0.0.1 did not arrive (${cause}), as if a firewall or an address filter blocks loopback`,
    };
  }
}

/**
 * Resolves to the address of the next caller that the server accepts, and rejects if none arrives within 10 seconds.
 * Skips connections that were already reset. On an overloaded host, the half-open connection of `Relay.test` can
 * complete its handshake, and then waits in the server's backlog.
 */
export async function nextCallerAt(server: Server): Promise<string> {
  const connections = on(server, 'connection', { signal: AbortSignal.timeout(WAIT_MS) }) as AsyncIterable<[Socket]>;
  for await (const [{ remoteAddress }] of connections) if (remoteAddress !== undefined) return unmapped(remoteAddress);
  return '';
}
