/**
 * Tracks the open connections of a reverse proxy in front of a service. A proxy checks the token only once for a
 * WebSocket or an event stream, so a connection can keep relying on an old version without any new request.
 *
 * Tracking starts with a rotation, and stops when no open connection may have used a retired version, meaning one that
 * the host no longer accepts. `service.ts` polls the watch and reports its findings to the hub as coverage gaps, which
 * describe uses that the request counts do not include.
 */
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { CoverageGap } from '@rollcall/protocol';
import {
  createOpenConnections,
  type ListConnections,
  type OpenConnections,
  type RequestConnection,
} from './open-connections.ts';

export interface ProxyWatch {
  /** Sets the versions that the host accepts and the version that callers should send. Starts tracking if needed. */
  hold(accepted: readonly number[], send: number | undefined): void;
  /**
   * Records a request on `connection`. `version` is `undefined` if the proxy refused the request. `isForwarded` means
   * that the client is another proxy, whose connections carry the requests of many callers.
   */
  note(connection: RequestConnection, version: number | undefined, isForwarded: boolean): void;
  /** Records the client address that the proxy saw for a probe of this agent, which reveals a forwarded port. */
  probedFrom(address: string): void;
  /**
   * Lists the host's connections if a listing is due, and updates the tracked ones. `isProven` means that the proxy is
   * known to accept only the versions last passed to `hold`.
   */
  poll(isProven: boolean): Promise<void>;
  /**
   * Returns `connections_open` gaps for connections that may rely on a version other than the one to send, and
   * `connections_unknown` if the agent cannot see all connections. Returns none while nothing is tracked.
   */
  gaps(): readonly CoverageGap[];
  /** Whether an open connection may have used a version that is no longer accepted. */
  hasRetired(): boolean;
  /** The versions that open connections may have used, for the next run of the agent. */
  encode(): readonly number[];
}

interface WatchOptions {
  readonly probeUrl: string;
  /** The result of `encode` in the previous run of the agent. */
  readonly kept: readonly number[];
  /**
   * Called when a long-lived connection closes that used an accepted version other than the one to send. No request
   * count includes that use.
   */
  readonly onUncountedUse: () => void;
}

/**
 * Listing connections is slow on a host with many sockets. To limit the load, the interval between two listings is this
 * many times the duration of the last one, up to `MAX_PAUSE_MS`.
 */
const PAUSE_FACTOR = 10;
const MAX_PAUSE_MS = 10_000;
/** How many client addresses get a gap of their own. The other connections are added up in one more gap. */
const NAMED_ADDRESSES = 3;
const LOOPBACK = /^(?:localhost$|(?:::ffff:)?127\.|\[?::1\]?$)/;

/** Creates the watch for the proxy that listens on the port of `probeUrl`. */
export function createProxyWatch(
  { clock, listConnections }: { readonly clock: Clock; readonly listConnections: ListConnections },
  { probeUrl, kept, onUncountedUse }: WatchOptions,
): ProxyWatch {
  const url = new URL(probeUrl);
  // A probe command has no port. Nothing listens on port 0, so the connections are reported as unknown.
  const port = Number(url.port || ({ 'https:': 443, 'http:': 80 }[url.protocol] ?? 0));
  let accepted: readonly number[] = [];
  let versionToSend: number | undefined;
  /** The versions that the proxy may accept. It keeps accepting a retired version until it has reloaded. */
  let loaded = kept;
  let open: OpenConnections | undefined;
  let nextPollAtMs = Number.NEGATIVE_INFINITY;
  let cannotList = false;
  let isPortForwarded = false;
  /** Whether a token was used over HTTP/3, whose UDP connections the agent cannot list. */
  let hasUdp = false;

  const isRetired = (version: number) => !accepted.includes(version);
  const versions = () => newestOf([...loaded, ...(open?.versions() ?? [])]);
  const mayMissConnections = () => cannotList || isPortForwarded || hasUdp;

  return {
    hold(next, send) {
      const all = newestOf([...loaded, ...next]);
      const isCertain = loaded.length === 1;
      if (all.length > 1 || all.length > next.length)
        open ??= createOpenConnections(port, isCertain ? loaded : all, isCertain);
      if (next.some(isRetired)) hasUdp = false;
      accepted = next;
      versionToSend = send;
      loaded = all;
      nextPollAtMs = Number.NEGATIVE_INFINITY;
    },
    note(connection, version, isForwarded) {
      const used = version !== undefined && loaded.includes(version) ? version : undefined;
      // A request that is reported only after it ends tells the version of the connection's next request only if the
      // client already sends the current version and does not share the connection.
      const mayBeShared = isForwarded || connection.http > 1;
      const isNextVersionUnknown = connection.isLate && (mayBeShared || version !== versionToSend);
      if (connection.http === 3) hasUdp ||= used !== undefined;
      else if (isNextVersionUnknown) open?.doubt(connection);
      else open?.note(connection, used);
    },
    probedFrom(address) {
      // A probe of a loopback address that arrives from another address was forwarded, for example into a container.
      // The connections are then in another network namespace, where the agent cannot list them.
      isPortForwarded = LOOPBACK.test(url.hostname) && /[.:]/.test(address) && !LOOPBACK.test(address);
    },
    async poll(isProven) {
      const startedAtMs = clock.monotonic();
      const proven = isProven ? accepted : undefined;
      // The pause is skipped while the proxy may still accept a retired version. Otherwise the probe that finishes the
      // rotation could reach the hub before a connection that opened late is listed.
      const mayAcceptRetired = accepted.length > 0 && loaded.some(isRetired);
      const isPausing = startedAtMs < nextPollAtMs && !mayAcceptRetired;
      if (open === undefined || isPausing) return;
      const list = await listConnections(port, open.remotePorts()).catch(() => undefined);
      nextPollAtMs = startedAtMs + Math.min(PAUSE_FACTOR * (clock.monotonic() - startedAtMs), MAX_PAUSE_MS);
      cannotList = list?.isListening !== true;
      if (list === undefined) return;
      if (open.update(list, loaded).some((version) => version !== versionToSend && !isRetired(version)))
        onUncountedUse();
      // The proof applies only if `hold` was not called during the listing.
      if (proven === accepted) loaded = accepted;
      if (accepted.length < 2 && !versions().some(isRetired) && !mayMissConnections()) open = undefined;
    },
    gaps() {
      if (open === undefined) return [];
      const old = versions().filter((version) => version !== versionToSend);
      const gaps = old.flatMap((version) => open?.gaps(version, old.length > 1 ? 0 : NAMED_ADDRESSES) ?? []);
      return mayMissConnections() ? [{ code: 'connections_unknown' }, ...gaps] : gaps;
    },
    hasRetired: () => versions().some((version) => isRetired(version) && (open?.gaps(version, 0).length ?? 0) > 0),
    encode: versions,
  };
}

function newestOf(versions: readonly number[]): readonly number[] {
  return [...new Set(versions)].sort((a, b) => b - a).slice(0, limits.countedVersions);
}
