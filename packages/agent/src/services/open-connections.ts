/**
 * Finds the connections of a proxy that may rest on a version. A proxy checks the token once for a WebSocket or an event
 * stream. So a connection may rest on every version that was accepted while it was open, unless its requests show otherwise.
 */
import type { CoverageGap } from '@rollcall/protocol';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

export interface ConnectionList {
  readonly isListening: boolean;
  readonly connections: readonly { readonly port: number; readonly remote: Endpoint }[];
}

/** Lists the connections with this local port, or one of these remote ports. Rejects if it cannot. */
export type ListConnections = (port: number, remotePorts: ReadonlySet<number>) => Promise<ConnectionList>;

/** The connection of one request, by the client's address and port. */
export interface RequestConnection extends Endpoint {
  /** The major version of HTTP. From 2 on, a connection carries several requests at once. */
  readonly http: number;
  /** The proxy reports requests when they end, so it does not report one that is still open. */
  readonly isLate: boolean;
}

export interface OpenConnections {
  /** `version` is `undefined` if the proxy refused the request. */
  note(connection: RequestConnection, version: number | undefined): void;
  /** Notes a request that says nothing about the other requests on its connection. */
  doubt(connection: Endpoint): void;
  /**
   * Applies a new list. The proxy may have accepted `versions` since the previous one. Returns the versions that are known
   * to have been in use on a lasting connection that is now closed.
   */
  update(list: ConnectionList, versions: readonly number[]): readonly number[];
  remotePorts(): ReadonlySet<number>;
  /** The versions that may have authenticated any open connection. */
  versions(): readonly number[];
  /** Names at most `room` addresses, and adds up the rest. */
  gaps(version: number, room: number): readonly CoverageGap[];
}

interface Tracked extends Endpoint {
  /** The versions of requests that may still be open. */
  known: Set<number>;
  /** The versions of requests that the agent may have missed. */
  possible: Set<number>;
  /** Whether new requests on this connection tell their version. */
  isReported: boolean;
  /** Whether the connection may have carried requests before the agent watched. */
  isOlder: boolean;
  timesListed: number;
  timesMissing: number;
}

/** A connection in only one list is an ordinary request. The kernel can also omit a socket from one list while others change. */
const LISTS = 2;
/** Requests beyond this are not remembered, so their connections may have used any version. */
const MAX_TRACKED = 100_000;

/** Connections that are open already may have used `before`. With `isCertain`, they cannot have begun with another version. */
export function createOpenConnections(port: number, before: readonly number[], isCertain: boolean): OpenConnections {
  const tracked = new Map<string, Tracked>();
  let isFirst = true;

  const track = (endpoint: Endpoint): Tracked => {
    const found = tracked.get(keyOf(endpoint)) ?? {
      address: endpoint.address,
      port: endpoint.port,
      known: new Set(isFirst && isCertain ? before : []),
      possible: new Set(isFirst ? before : []),
      isReported: false,
      isOlder: isFirst,
      timesListed: 0,
      timesMissing: 0,
    };
    tracked.set(keyOf(endpoint), found);
    return found;
  };

  return {
    note(connection, version) {
      if (tracked.size >= MAX_TRACKED && !tracked.has(keyOf(connection))) return;
      const one = track(connection);
      // In HTTP/1, a request begins only after the previous one has ended.
      if (connection.http === 1) one.known.clear();
      if (connection.http === 1 || !one.isOlder) one.possible.clear();
      if (version !== undefined) one.known.add(version);
      one.isReported = true;
    },
    doubt(connection) {
      if (tracked.size < MAX_TRACKED || tracked.has(keyOf(connection))) track(connection).isReported = false;
    },
    update({ connections }, versions) {
      // The proxy may have more ports than the probed one. There, only connections with a reported request are its own.
      const own = connections.filter((one) => one.port === port || tracked.has(keyOf(one.remote)));
      const listed = new Set(own.map(({ remote }) => track(remote)));
      isFirst = false;
      const ended = new Set<number>();
      for (const [key, one] of tracked) {
        if (!one.isReported) for (const version of versions) one.possible.add(version);
        one.timesMissing = listed.has(one) ? 0 : one.timesMissing + 1;
        if (listed.has(one)) one.timesListed += 1;
        if (one.timesMissing < LISTS) continue;
        tracked.delete(key);
        if (one.timesListed >= LISTS) for (const version of one.known) ended.add(version);
      }
      return [...ended];
    },
    remotePorts: () => new Set(Array.from(tracked.values(), (one) => one.port)),
    versions: () => (isFirst ? before : [...new Set([...tracked.values()].flatMap(versionsOf))]),
    gaps(version, room) {
      const counts = new Map<string, number>();
      for (const { address, timesListed, known, possible } of tracked.values()) {
        if (timesListed < LISTS || !(known.has(version) || possible.has(version))) continue;
        counts.set(address, (counts.get(address) ?? 0) + 1);
      }
      const all = [...counts].map(([place, count]) => ({ code: 'connections_open', version, place, count }));
      const count = all.slice(room).reduce((sum, gap) => sum + gap.count, 0);
      return [...all.slice(0, room), ...(count === 0 ? [] : [{ code: 'connections_open', version, count }])];
    },
  };
}

/** Parses `PORT PROTOCOL`, such as `40112 HTTP/1.1`. */
export function parseConnection(address: string, text: unknown, isLate = false): RequestConnection | undefined {
  const [, port, http] = (typeof text === 'string' && /^([1-9]\d{0,4}) HTTP\/([123])/.exec(text)) || [];
  return port === undefined ? undefined : { address, port: Number(port), http: Number(http), isLate };
}

function keyOf({ address, port }: Endpoint): string {
  return `${address} ${port}`;
}

function versionsOf({ known, possible }: Tracked): readonly number[] {
  return [...known, ...possible];
}
