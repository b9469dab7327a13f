/** Watches the connections of a proxy from the start of a rotation until none remains that may have used a retired version. */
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
  hold(accepted: readonly number[], send: number | undefined): void;
  /** `isForwarded`: the client is another proxy, whose connections carry the requests of many callers. */
  note(connection: RequestConnection, version: number | undefined, isForwarded: boolean): void;
  /** Notes the address from which the proxy saw a probe of this agent. */
  probedFrom(address: string): void;
  /** Lists the connections if that is due. `isProven`: a probe shows that the proxy accepts only the held versions. */
  poll(isProven: boolean): Promise<void>;
  gaps(): readonly CoverageGap[];
  /** Whether an open connection may have used a version that is no longer accepted. */
  hasRetired(): boolean;
  /** The versions that open connections may have used, for the next run of the agent. */
  encode(): readonly number[];
}

interface WatchOptions {
  readonly probeUrl: string;
  readonly kept: readonly number[];
  /** Called when a use of the retiring version ends that no count includes. */
  readonly onUncountedUse: () => void;
}

/** Listing takes long on a host with many sockets. Pausing this many times as long bounds its share of the time. */
const PAUSE_FACTOR = 10;
const MAX_PAUSE_MS = 10_000;
const NAMED_ADDRESSES = 3;
const LOOPBACK = /^(?:localhost$|(?:::ffff:)?127\.|\[?::1\]?$)/;

export function createProxyWatch(
  { clock, listConnections }: { readonly clock: Clock; readonly listConnections: ListConnections },
  { probeUrl, kept, onUncountedUse }: WatchOptions,
): ProxyWatch {
  const url = new URL(probeUrl);
  // A probe command names no port. Nothing listens on 0, so the connections are reported as unknown.
  const port = Number(url.port || ({ 'https:': 443, 'http:': 80 }[url.protocol] ?? 0));
  let accepted: readonly number[] = [];
  let sent: number | undefined;
  /** The versions that the proxy may accept. It has a retired one until it has reloaded. */
  let loaded = kept;
  let open: OpenConnections | undefined;
  let nextPollAtMs = Number.NEGATIVE_INFINITY;
  let cannotList = false;
  let isPortForwarded = false;
  let hasUdp = false;

  const isRetired = (version: number) => !accepted.includes(version);
  const versions = () => newestOf([...loaded, ...(open?.versions() ?? [])]);
  const isBlind = () => cannotList || isPortForwarded || hasUdp;

  return {
    hold(next, send) {
      const all = newestOf([...loaded, ...next]);
      const isCertain = loaded.length === 1;
      if (all.length > 1 || all.length > next.length)
        open ??= createOpenConnections(port, isCertain ? loaded : all, isCertain);
      if (next.some(isRetired)) hasUdp = false;
      [accepted, sent, loaded] = [next, send, all];
      nextPollAtMs = Number.NEGATIVE_INFINITY;
    },
    note(connection, version, isForwarded) {
      const used = version !== undefined && loaded.includes(version) ? version : undefined;
      if (connection.http === 3) hasUdp ||= used !== undefined;
      // A finished request speaks for the next one only if its client has switched, and has the connection to itself.
      else if (connection.isLate && (isForwarded || connection.http > 1 || version !== sent)) open?.doubt(connection);
      else open?.note(connection, used);
    },
    probedFrom(address) {
      // For example into a container, whose connections are in another network namespace.
      isPortForwarded = LOOPBACK.test(url.hostname) && /[.:]/.test(address) && !LOOPBACK.test(address);
    },
    async poll(isProven) {
      const startedAtMs = clock.monotonic();
      const proven = isProven ? accepted : undefined;
      // No pause before the probe that ends a rotation, or that probe could arrive before a late connection is listed.
      if (open === undefined || (startedAtMs < nextPollAtMs && !(accepted.length > 0 && loaded.some(isRetired))))
        return;
      const list = await listConnections(port, open.remotePorts()).catch(() => undefined);
      nextPollAtMs = startedAtMs + Math.min(PAUSE_FACTOR * (clock.monotonic() - startedAtMs), MAX_PAUSE_MS);
      cannotList = list?.isListening !== true;
      if (list === undefined) return;
      if (open.update(list, loaded).some((version) => version !== sent && !isRetired(version))) onUncountedUse();
      if (proven === accepted) loaded = accepted;
      if (accepted.length < 2 && !versions().some(isRetired) && !isBlind()) open = undefined;
    },
    gaps() {
      if (open === undefined) return [];
      const old = versions().filter((version) => version !== sent);
      const gaps = old.flatMap((version) => open?.gaps(version, old.length > 1 ? 0 : NAMED_ADDRESSES) ?? []);
      return isBlind() ? [{ code: 'connections_unknown' }, ...gaps] : gaps;
    },
    hasRetired: () => versions().some((version) => isRetired(version) && (open?.gaps(version, 0).length ?? 0) > 0),
    encode: versions,
  };
}

function newestOf(versions: readonly number[]): readonly number[] {
  return [...new Set(versions)].sort((a, b) => b - a).slice(0, limits.countedVersions);
}
