/**
 * Tracks which versions of a shared token the open connections of a proxy may have authenticated with. A proxy checks
 * the token only once for a WebSocket or an event stream, so a client can still depend on an old version without
 * sending it. A connection therefore counts for every version that was accepted while it was open, unless its requests
 * show otherwise.
 *
 * During a rotation, `watch-proxy.ts` passes in the proxy's requests and the kernel's lists of connections, and reports
 * the result to the hub as coverage gaps: uses of a version that the request counts do not show.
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
  /** Whether the proxy reports requests only when they finish, so that a request that is still open is not reported. */
  readonly isLate: boolean;
}

export interface OpenConnections {
  /**
   * Records the version that a request on this connection sent. `version` is `undefined` if the proxy refused the
   * request.
   */
  note(connection: RequestConnection, version: number | undefined): void;
  /**
   * Records a request that says nothing about the other requests on its connection, which may have used any accepted
   * version.
   */
  doubt(connection: Endpoint): void;
  /**
   * Applies a new list of open connections. `versions` are those that the proxy may have accepted since the previous
   * list. Returns the versions known to have been in use on a long-lived connection that has now closed.
   */
  update(list: ConnectionList, versions: readonly number[]): readonly number[];
  remotePorts(): ReadonlySet<number>;
  /** The versions that may have authenticated any open connection. */
  versions(): readonly number[];
  /**
   * Returns the long-lived connections that may have used `version`, counted by client address. At most `room`
   * addresses get their own entry, and one more entry sums up the rest.
   */
  gaps(version: number, room: number): readonly CoverageGap[];
}

interface TrackedConnection extends Endpoint {
  /** The versions of requests that may still be open. */
  known: Set<number>;
  /** The versions of requests that the agent may have missed. */
  possible: Set<number>;
  /** Whether the agent learns the version of each new request on this connection. */
  isReported: boolean;
  /** Whether the connection may have carried requests before the tracking began. */
  isOlder: boolean;
  timesListed: number;
  timesMissing: number;
}

/**
 * A connection counts as long-lived once it is in this many lists, and as closed once it is missing from this many in a
 * row. A connection in only one list is an ordinary request, and the kernel can omit a socket from one list while other
 * sockets change.
 */
const CONFIRMING_LISTS = 2;
/**
 * With this many connections tracked, requests on further ones are not recorded, so those may have used any version.
 */
const MAX_TRACKED = 100_000;

/**
 * Creates a tracker for the proxy that listens on `port`. `before` lists the versions that connections which are
 * already open may have used. `isCertain` means that they cannot have begun with any other version.
 */
export function createOpenConnections(port: number, before: readonly number[], isCertain: boolean): OpenConnections {
  const tracked = new Map<string, TrackedConnection>();
  let isBeforeFirstList = true;

  const track = (endpoint: Endpoint): TrackedConnection => {
    const found = tracked.get(keyOf(endpoint)) ?? {
      address: endpoint.address,
      port: endpoint.port,
      known: new Set(isBeforeFirstList && isCertain ? before : []),
      possible: new Set(isBeforeFirstList ? before : []),
      isReported: false,
      isOlder: isBeforeFirstList,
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
      // The proxy may listen on more ports than `port`. On other ports, only a connection with a reported request is
      // known to be the proxy's.
      const own = connections.filter((one) => one.port === port || tracked.has(keyOf(one.remote)));
      const listed = new Set(own.map(({ remote }) => track(remote)));
      isBeforeFirstList = false;
      const ended = new Set<number>();
      for (const [key, one] of tracked) {
        if (!one.isReported) for (const version of versions) one.possible.add(version);
        one.timesMissing = listed.has(one) ? 0 : one.timesMissing + 1;
        if (listed.has(one)) one.timesListed += 1;
        if (one.timesMissing < CONFIRMING_LISTS) continue;
        tracked.delete(key);
        if (one.timesListed >= CONFIRMING_LISTS) for (const version of one.known) ended.add(version);
      }
      return [...ended];
    },
    remotePorts: () => new Set(Array.from(tracked.values(), (one) => one.port)),
    versions: () => (isBeforeFirstList ? before : [...new Set([...tracked.values()].flatMap(versionsOf))]),
    gaps(version, room) {
      const counts = new Map<string, number>();
      for (const { address, timesListed, known, possible } of tracked.values()) {
        if (timesListed < CONFIRMING_LISTS || !(known.has(version) || possible.has(version))) continue;
        counts.set(address, (counts.get(address) ?? 0) + 1);
      }
      const all = [...counts].map(([place, count]) => ({ code: 'connections_open', version, place, count }));
      const count = all.slice(room).reduce((sum, gap) => sum + gap.count, 0);
      return [...all.slice(0, room), ...(count === 0 ? [] : [{ code: 'connections_open', version, count }])];
    },
  };
}

/**
 * Parses `PORT PROTOCOL`, such as `40112 HTTP/1.1`, for a client at `address`. Returns `undefined` for any other text.
 */
export function parseConnection(address: string, text: unknown, isLate = false): RequestConnection | undefined {
  const [, port, http] = (typeof text === 'string' && /^([1-9]\d{0,4}) HTTP\/([123])/.exec(text)) || [];
  return port === undefined ? undefined : { address, port: Number(port), http: Number(http), isLate };
}

function keyOf({ address, port }: Endpoint): string {
  return `${address} ${port}`;
}

function versionsOf({ known, possible }: TrackedConnection): readonly number[] {
  return [...known, ...possible];
}
