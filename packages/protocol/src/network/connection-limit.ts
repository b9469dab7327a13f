/**
 * Limits the number of connections of a listener. When all are in use, the limiter closes the oldest connection that
 * has not authenticated, so that an attacker's idle connections cannot lock out valid clients. An authenticated
 * connection is never closed to make room, unless its owner already had `perOwner` protected connections when it
 * authenticated. A network is the group of addresses that `networkOf` assigns to a client.
 */
import type { Server, Socket } from 'node:net';
import type { Log } from '@rollcall/core/ports';
import { networkOf } from './network.ts';

/** How many networks with a recent successful authentication are remembered. They have priority at the limit. */
const KNOWN_NETWORKS = 20_000;
export const CONNECTIONS_LOG_MS = 60_000; // 1 min

export interface ConnectionLimitOptions {
  /** A name, address or socket path for the log. */
  readonly listener: string;
  readonly connections: number;
  /** The maximum number of connections per network. By default, one network can use all. */
  readonly perNetwork?: number;
  /** The maximum number of connections that `keep` protects for one owner. */
  readonly perOwner?: number;
  /** Returns the owner of a connection when `keep` is called without one. */
  readonly ownerOf?: (socket: Socket) => string | undefined;
  readonly clock: { monotonic(): number };
  readonly log: Log;
}

export interface ConnectionLimit {
  /**
   * Protects a connection from being closed to make room, and marks its network as known. Call it when a client has
   * authenticated over the connection. Does nothing if the owner already has `perOwner` protected connections.
   */
  keep(socket: Socket, owner?: string): void;
  /** Marks the network of `address` as known. Call it for clients that authenticated before the hub started. */
  expect(address: string): void;
}

interface Connection {
  readonly socket: Socket;
  readonly network: string;
  /** Whether a client from the same network had authenticated before. */
  readonly isExpected: boolean;
  owner?: string | undefined;
}

/**
 * Starts to enforce the limits on `server`, and returns the functions with which the caller reports authenticated
 * clients. If no connection can be closed to make room, the new connection is closed instead.
 */
export function limitConnections(server: Server, options: ConnectionLimitOptions): ConnectionLimit {
  const { perNetwork = options.connections, perOwner = Number.POSITIVE_INFINITY } = options;
  server.maxConnections = options.connections;
  // One connection stays free. Beyond `maxConnections`, Node closes new connections before this code sees them.
  const connections = options.connections - 1;
  const half = Math.ceil(options.connections / 2);
  const unauthenticated = new Map<Key, Connection>();
  const authenticated = new Map<Key, Connection>();
  /** The sockets that `keep` has protected. This avoids building a key for every heartbeat. */
  const keptSockets = new WeakSet<Socket>();
  const countByNetwork = new Map<string, number>();
  const protectedCountByOwner = new Map<string, number>();
  const known = new Set<string>();
  const logClosed = createCloseLog(options);

  const addKnown = (network: string) => {
    known.delete(network);
    known.add(network);
    const [oldest] = known;
    if (known.size > KNOWN_NETWORKS && oldest !== undefined) known.delete(oldest);
  };

  const release = (key: Key, connection: Connection) => {
    const pool = [unauthenticated, authenticated].find((candidate) => candidate.get(key) === connection);
    if (pool === undefined) return;
    pool.delete(key);
    addTo(countByNetwork, connection.network, -1);
    if (connection.owner !== undefined) addTo(protectedCountByOwner, connection.owner, -1);
  };

  const close = (key: Key, connection: Connection) => {
    connection.socket.destroy();
    release(key, connection);
  };

  /**
   * Returns the oldest unauthenticated connection that may be closed to make room for `incoming`, or `undefined` if
   * there is none. If the network of `incoming` is at its own limit, only that network's connections qualify.
   * Otherwise, a connection from a known network is closed only as a last resort, and only for another connection from
   * a known network, unless its network has more than half of all connections.
   */
  const findToClose = (incoming: Connection): [Key, Connection] | undefined => {
    const isNetworkFull = (countByNetwork.get(incoming.network) ?? 0) >= perNetwork;
    let lastResort: [Key, Connection] | undefined;
    for (const entry of unauthenticated) {
      const [, { isExpected, network }] = entry;
      if (isNetworkFull && network !== incoming.network) continue;
      if (isNetworkFull || !isExpected || (countByNetwork.get(network) ?? 0) > half) return entry;
      lastResort ??= entry;
    }
    return incoming.isExpected ? lastResort : undefined;
  };

  server.on('connection', (socket: Socket) => {
    const { remoteAddress } = socket;
    // A TCP connection without an address is already closed.
    if (remoteAddress === undefined && typeof server.address() !== 'string') return;
    const key = keyOf(socket);
    // A client can reset a connection and reuse its port before Node reports the reset.
    const reset = unauthenticated.get(key) ?? authenticated.get(key);
    if (reset !== undefined) close(key, reset);
    const network = remoteAddress === undefined ? 'unix' : networkOf(remoteAddress);
    const connection: Connection = { socket, network, isExpected: known.has(network) };
    if (unauthenticated.size + authenticated.size >= connections || (countByNetwork.get(network) ?? 0) >= perNetwork) {
      const toClose = findToClose(connection);
      logClosed(toClose === undefined ? 'new' : 'old');
      if (toClose === undefined) {
        socket.destroy();
        return;
      }
      close(...toClose);
    }
    unauthenticated.set(key, connection);
    addTo(countByNetwork, network, 1);
    socket.once('close', () => release(key, connection));
  });

  // When a connection becomes a tunnel, the connection inside the tunnel counts instead of the outer one.
  server.on('tunnel', (socket: Socket) => {
    const key = keyOf(socket);
    const connection = unauthenticated.get(key) ?? authenticated.get(key);
    if (connection !== undefined) release(key, connection);
  });

  return {
    expect: (address) => addKnown(networkOf(address)),
    keep: (socket, givenOwner) => {
      if (keptSockets.has(socket)) return;
      const key = keyOf(socket);
      const connection = unauthenticated.get(key);
      if (connection === undefined) return;
      const owner = givenOwner ?? options.ownerOf?.(socket);
      if (owner !== undefined) {
        if ((protectedCountByOwner.get(owner) ?? 0) >= perOwner) return;
        addTo(protectedCountByOwner, owner, 1);
      }
      connection.owner = owner;
      unauthenticated.delete(key);
      authenticated.set(key, connection);
      keptSockets.add(socket);
      addKnown(connection.network);
    },
  };
}

function addTo(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

type Key = string | Socket;

/**
 * Returns the key under which a connection is tracked. TCP connections are identified by their addresses, because TLS
 * wraps the socket in another object. The local address is included because a client can use one port for several
 * addresses of the server.
 */
function keyOf(socket: Socket): Key {
  const { remoteAddress, remotePort, localAddress } = socket;
  return remoteAddress === undefined ? socket : `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** Returns a function that counts closed connections, and logs the counts at most once per minute. */
function createCloseLog({ listener, connections, clock, log }: ConnectionLimitOptions): (which: 'old' | 'new') => void {
  const closed = { old: 0, new: 0 };
  let nextAtMs = Number.NEGATIVE_INFINITY;
  return (which) => {
    closed[which] += 1;
    const nowMs = clock.monotonic();
    if (nowMs < nextAtMs) return;
    nextAtMs = nowMs + CONNECTIONS_LOG_MS;
    log.warn(
      'a listener is at its connection limit and closes unauthenticated connections; find out which clients open them',
      {
        code: 'connections_used_up',
        listener,
        connections,
        closedOld: closed.old,
        closedNew: closed.new,
      },
    );
    closed.old = 0;
    closed.new = 0;
  };
}

const statusOfParserError: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/**
 * Responds to malformed HTTP with a bare status and closes the connection immediately, so that the client cannot hold
 * it open.
 */
export function closeWithStatus({ code = '' }: Error & { code?: string }, socket: Socket): void {
  const status = statusOfParserError[code] ?? (code.startsWith('HPE_') ? '400 Bad Request' : undefined);
  // All other errors occur below HTTP, for example during the TLS handshake, where no status can be sent.
  if (status === undefined || !socket.writable) {
    socket.destroy();
    return;
  }
  socket.write(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
  socket.destroySoon();
}
