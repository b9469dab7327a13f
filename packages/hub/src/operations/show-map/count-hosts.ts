/**
 * Collects the items for the map of a secret, which shows what uses the secret and at which version. The functions here
 * turn the reports of hosts (their programs, services, listeners, stores and scan results) into map items, and add them
 * to a census, which groups equal items and counts them.
 */

import { type Dependent, evaluateService, HEALTHY } from '@rollcall/core/internal/dependents';
import {
  agentItem,
  type Census,
  holderItem,
  hubItem,
  listenerItem,
  type MapItem,
  type MappedHost,
  scanItems,
  serviceItem,
} from '@rollcall/core/internal/map';
import { isHostFresh, staleAfterMs } from '@rollcall/core/liveness';
import { type HubTime, type Rotation, stayingVersion } from '@rollcall/core/rotation';
import { isSpareName } from '../../fleet/hosts/host-rows.ts';
import { type HostEntry, statusOf } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { assignmentOf, hasToken } from '../../secrets/assignments/assignment-entries.ts';
import { listStoresAndOrphans } from '../../secrets/dependents/list-dependents.ts';
import { reportedDependents } from '../../secrets/dependents/reported.ts';
import { REPLICA } from '../../secrets/evidence/evidence.ts';
import { probedPhaseOf, probeOf } from '../../secrets/probes/probe-verifiers.ts';
import { listDismissed, withoutDismissed } from '../../secrets/scans/dismissed-copies.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { inSlices } from '../../transactions/in-slices.ts';

/**
 * How long a loop over hosts runs before it yields to other work. This is longer than usual, because an operator is
 * waiting for the map, and each pause takes a millisecond.
 */
const SLICE_MS = 8;

/**
 * Adds the items for the master key: the hub as the verifier, and each agent as a caller. An agent calls the hub with a
 * token that is derived from one version of the master key.
 */
export async function countAgents(hub: Using<'evidence'>, census: Census, secret: string): Promise<void> {
  const time = hub.clock.read();
  census.add(hubItem(REPLICA, hub.secrets.accepts(secret)));
  const visit = (entry: HostEntry): void => {
    if (statusOf(entry) === 'evicted' || isSpareName(entry)) return;
    const version = entry.version ?? entry.provenVersion ?? undefined;
    census.add({ ...agentItem(toMappedHost(entry, secret, time), 'caller', version), calls: [REPLICA] });
  };
  await inSlices(hub.clock, hub.registry.entries(), visit, SLICE_MS);
}

/**
 * Adds the items of every host that has the secret and is not evicted, and then the secret's stores and its vanished
 * services. Returns the ids of the hosts whose agent's listener verifies the secret.
 */
export async function countHosts(
  hub: Using<'evidence'>,
  census: Census,
  secret: string,
  running: Rotation | undefined,
): Promise<{ readonly listeners: readonly string[] }> {
  const time = hub.clock.read();
  const dismissed = await listDismissed(hub.db, hub.vault, secret);
  const arriving = running && stayingVersion(running);
  const { isCheckedElsewhere } = kindOfSecret(hub.secrets, secret);
  const listeners: string[] = [];
  const visit = (entry: HostEntry): void => {
    if (statusOf(entry) === 'evicted' || !hasToken(entry, secret)) return;
    const host = toMappedHost(entry, secret, time);
    countPrograms(hub, census, secret, entry, host);
    const scan = hub.scans.of(entry);
    for (const item of scanItems(host, scan && withoutDismissed(scan, entry.id, secret, dismissed), arriving))
      census.add(item);
    const report = hub.reports.of(entry.id, entry.incarnation);
    const isReachable = entry.reachableAt !== null;
    const hasNoListener = report.listener === null && !isReachable;
    if (isCheckedElsewhere || hasNoListener) return;
    const wanted = assignmentOf(entry, secret)?.wanted;
    census.add(listenerItem(host, wanted === undefined ? null : probeOf(hub, report, wanted, isReachable)));
    listeners.push(entry.id);
  };
  await inSlices(hub.clock, hub.registry.entries(), visit, SLICE_MS);
  for (const one of await listStoresAndOrphans(hub, hub.db, secret)) {
    const entry = hub.registry.get(one.host ?? '');
    const host = entry && toMappedHost(entry, secret, time);
    const item = one.kind === 'service' ? serviceItem(one, host, undefined) : holderItem(one, host);
    census.add({ ...item, host: entry?.id });
  }
  return { listeners };
}

/** Returns the map item for a declared verifier, which is a URL that the hub probes during rotations. */
export function verifierItem(
  { probes }: Using<'evidence'>,
  declared: Dependent,
  running: Rotation | undefined,
): MapItem {
  if (running === undefined || declared.health === 'failing') return serviceItem(declared, undefined, undefined);
  const key = [running.secret, declared.name, probedPhaseOf(running)] as const;
  const probe = probes.find(...key);
  // Compare the probe with itself, so that any accepted versions pass here. The rotation's blockers report wrong ones.
  const condition = evaluateService(
    { probe, problem: probes.problemOf(...key) ?? null, file: HEALTHY },
    { send: null, accept: probe?.accepts ?? [] },
  );
  return serviceItem({ ...declared, ...condition }, undefined, { probe, reportsUsage: false });
}

/**
 * Adds a host's programs and services, or the host itself if it reports no dependents. Omits stores, because another
 * agent may have taken one over.
 */
function countPrograms(
  hub: Using<'evidence'>,
  census: Census,
  secret: string,
  entry: HostEntry,
  host: MappedHost,
): void {
  const services = hub.reports.last(entry.id)?.report.services.filter((one) => one.secret === secret) ?? [];
  const dependents = reportedDependents(hub, entry, secret);
  for (const { name, isGone } of services)
    if (isGone)
      dependents.push({
        secret,
        kind: 'service',
        name,
        host: host.id,
        pool: host.pool,
        health: 'unknown',
        problem: 'service_missing',
      });
  for (const one of dependents) {
    if (one.kind === 'program') census.add(holderItem(one, host));
    if (one.kind === 'service')
      census.add(
        serviceItem(
          one,
          host,
          services.find(({ name }) => name === one.name),
        ),
      );
  }
  if (dependents.length > 0) return;
  const wanted = assignmentOf(entry, secret)?.wanted;
  const proven = wanted?.ackedRevision === wanted?.revision ? wanted?.send : undefined;
  census.add(agentItem(host, 'host', proven ?? undefined));
}

function toMappedHost(entry: HostEntry, secret: string, { nowMs, monotonicMs }: HubTime): MappedHost {
  const wanted = assignmentOf(entry, secret)?.wanted;
  const isDue = wanted === undefined || nowMs - wanted.issuedAt > staleAfterMs(entry.intervalMs);
  return { id: entry.id, pool: entry.pool, silence: silenceOf(entry, monotonicMs), wanted, isDue };
}

/** Returns the code of the reason why the host is not reporting, or `undefined` if it is online. */
function silenceOf(entry: HostEntry, monotonicMs: number): string | undefined {
  if (entry.status === 'unreadable') return 'store_unreadable';
  if (entry.status === 'invited') return 'host_not_joined';
  if (entry.status === 'suspended') return 'host_suspended';
  return isHostFresh(entry, monotonicMs) ? undefined : 'host_offline';
}
