/** Attributes a caller to the only host that sends its heartbeats from the caller's address. */
import { findUnconnectedCallers } from '@rollcall/core/internal/callers';
import { isComposeUnit, programIdOfUnit } from '@rollcall/core/internal/units';
import {
  type Caller,
  type Participant,
  type Rotation,
  reporterOf,
  retiringVersion,
  stayingVersion,
} from '@rollcall/core/rotation';
import type { ScanAnswer } from '@rollcall/protocol';
import type { Tx } from '../../database/schema.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches, Using } from '../../hub.ts';
import { listTokensOf } from '../assignments/participants.ts';

export function withHosts(hub: Caches, callers: readonly Caller[]): readonly Caller[] {
  if (callers.length === 0) return callers;
  const hosts = hostsByAddress(hub);
  return callers.map((caller) => {
    const place = hosts.get(plain(caller.address));
    return place === undefined ? caller : { ...caller, place };
  });
}

/** Returns the field of the scan and the plan that lists the callers on hosts where nothing is connected. */
export async function showUnconnectedCallers(
  hub: Using<'evidence'>,
  secret: string,
  participants: readonly Participant[],
): Promise<Pick<ScanAnswer, 'unconnectedCallers'>> {
  const recent = withHosts(hub, await hub.callers.recent(hub.db, secret));
  const found = findUnconnectedCallers(recent, participants, hub.secrets.accepts(secret));
  const unconnectedCallers = found.map(({ atMs, ...caller }) => ({ ...caller, at: toTime(atMs) }));
  return found.length === 0 ? {} : { unconnectedCallers };
}

/** For `CallerTerms`. A call from a loopback address came from the host of its verifier. */
export function findRemovedCopies(hub: Using<'evidence'>, rotation: Rotation): (call: Caller) => number {
  let hosts: ReturnType<typeof hostsByAddress> | undefined;
  return (call) => {
    hosts ??= hostsByAddress(hub);
    const address = plain(call.address);
    const host = hub.registry.get((LOOPBACK.has(address) ? reporterOf(call) : hosts.get(address)) ?? '');
    const removed = ((host && hub.scans.of(host)?.gone) ?? []).filter(
      ({ secret, version, pid }) =>
        secret === rotation.secret && version === retiringVersion(rotation) && pid === undefined,
    );
    return Math.max(...removed.map(({ goneAtMs = -Infinity }) => goneAtMs));
  };
}

/** Returns `isStoppedService` of `CallerTerms`. Only an issuer names a caller after a Compose service, which is then on its own host. */
export function findStoppedServices(hub: Using<'evidence'>, rotation: Rotation): (call: Caller) => boolean {
  return (call) => {
    const [, host] = /^issuer:(.+)/.exec(reporterOf(call)) ?? [];
    const entry = host !== undefined && isComposeUnit(call.address) ? hub.registry.get(host) : undefined;
    if (entry === undefined) return false;
    const id = programIdOfUnit(call.address);
    const files = hub.reports
      .of(entry.id, entry.incarnation)
      .tokenFiles.filter(({ secret, stoppedUnits }) => secret === rotation.secret && stoppedUnits?.includes(id));
    // A file holds a version only once the settings of each of its containers have that version.
    return files.length > 0 && files.every(({ holds }) => holds === stayingVersion(rotation));
  };
}

/** Call in the transaction of an orderly leave. A caller that is older than the host only shares its address. */
export async function markCallersGone(hub: Using<'evidence'>, tx: Tx, host: HostEntry): Promise<void> {
  if (!host.isBornInPool || host.address === null) return;
  const own = plain(host.address);
  let isAlone: boolean | undefined;
  for (const secret of await listTokensOf(tx, hub.vault, host.id)) {
    await hub.callers.markGone(tx, secret, ({ address, runs }) => {
      if (plain(address) !== own || runs.some(({ fromMs }) => fromMs < host.inPoolSince)) return false;
      isAlone ??= hostsByAddress(hub).get(own) === host.id;
      return isAlone;
    });
  }
}

const LOOPBACK: ReadonlySet<string> = new Set(['127.0.0.1', '::1']);

function hostsByAddress({ registry }: Caches): ReadonlyMap<string, string | undefined> {
  const hosts = new Map<string, string | undefined>();
  for (const entry of registry.entries()) {
    const address = plain(entry.address ?? '');
    if (address !== '' && !LOOPBACK.has(address)) hosts.set(address, hosts.has(address) ? undefined : entry.id);
  }
  return hosts;
}

function plain(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
