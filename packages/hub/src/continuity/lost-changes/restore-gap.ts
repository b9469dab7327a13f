/** Finds the hosts whose shared tokens a restored hub does not know, and keeps changes away from them. */
import { assertNoRestoreGap, type ChangeAfterRestore, type RestoreGap, type Rotation } from '@rollcall/core/rotation';
import { inBatches } from '../../database/batches.ts';
import type { Db } from '../../database/schema.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { type GapHub, gapOf, isHolder, showHostsAhead, wasHeard } from '../../secrets/assignments/hosts-ahead.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';

const FIRST_EPOCH = 1;

/**
 * Marks the stored report of each host that the restored hub has not heard from. The host's next report replaces the
 * mark. `epoch`: the epoch that is about to begin.
 */
export async function markUnreported({ db, registry, reports }: Using<'evidence'>, epoch: number): Promise<void> {
  const holders: HostEntry[] = [];
  await registry.visitAll(db, (entry) => {
    if (entry.assignments.some(({ secret }) => secret !== MASTER)) holders.push(entry);
  });
  for (const batch of inBatches(holders)) {
    // A write would hide a damaged report.
    const silent = batch.filter((entry) => !wasHeard(entry) && !reports.isDamaged(entry.id));
    await Promise.all(
      silent.map(({ id, incarnation }) =>
        reports.write(id, incarnation, { ...reports.of(id, incarnation), predatesEpoch: epoch }),
      ),
    );
  }
}

/** `db`: see `Registry.visitAll`. A host that has only switched in `running` does not count as ahead. */
export async function findRestoreGap(
  hub: GapHub,
  db: Db,
  secret: string,
  running: Rotation | null = null,
): Promise<RestoreGap> {
  const gap: Record<keyof RestoreGap, string[]> = { unreported: [], ahead: [] };
  if (wasNeverRestored(hub)) return gap;
  await hub.registry.visitAll(db, (entry) => {
    const kind = gapOf(hub, entry, secret, running);
    if (kind !== null) gap[kind].push(entry.id);
  });
  return gap;
}

function wasNeverRestored({ epoch, trust }: GapHub): boolean {
  return epoch === FIRST_EPOCH && trust.problem === null;
}

/** Throws `hosts_ahead` or `hosts_unreported`. Call it before the transaction writes. */
export async function assertMayChange(
  hub: GapHub,
  db: Db,
  secret: string,
  change: ChangeAfterRestore = {},
): Promise<void> {
  assertNoRestoreGap(await findRestoreGap(hub, db, secret), change);
}

/**
 * The sorted hosts of a shared token that have not reported since a restore. Includes those that a running rotation with a
 * deadline did not wait for. Reads only the cache.
 */
export async function listUnreportedHosts(hub: GapHub, secret: string): Promise<string[]> {
  const hosts: string[] = [];
  if (wasNeverRestored(hub) || !hub.secrets.tokens().includes(secret)) return hosts;
  const hasDeadline = hub.secrets.retiring(secret) !== null && hub.secrets.rotation(secret)?.terms.deadlineMs != null;
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    const isMarked = hub.reports.of(entry.id, entry.incarnation).predatesEpoch !== undefined;
    const isPassedOver = hasDeadline && isMarked && isHolder(entry, secret);
    if (isPassedOver || gapOf(hub, entry, secret) === 'unreported') hosts.push(entry.id);
  });
  return hosts.sort();
}

/** The fields for a response about one secret. */
export async function showRestoreGap(
  hub: GapHub,
  secret: string,
): Promise<{ ahead?: string[]; isMajorityAhead?: boolean; unreported?: string[] }> {
  const unreported = await listUnreportedHosts(hub, secret);
  return { ...(await showHostsAhead(hub, secret)), ...(unreported.length > 0 && { unreported }) };
}
