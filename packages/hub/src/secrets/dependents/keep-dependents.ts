/** Changes the stored dependents when a host leaves the registry, and when a rotation ends. */

import {
  type Departure,
  decideDeparture,
  dependentId,
  isEndedBy,
  type Orphan,
  unknownOrphans,
} from '@rollcall/core/internal/dependents';
import type { Rotation } from '@rollcall/core/rotation';
import { auditChange, hubActor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Basics } from '../../hub.ts';
import { hasToken } from '../assignments/assignment-entries.ts';
import { changeOrphans, readAllOrphans, readOrphans } from '../evidence/orphan-records.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { MASTER } from '../versions/secrets.ts';
import { type DependentsHub, listStoresAndOrphans } from './list-dependents.ts';
import { reportedDependents, toSuccessor } from './reported.ts';

/**
 * Call in the transaction that takes the host out of the registry. Deletes its report. An evicted or rejoining host
 * needs no call, because its report stays. `stillRunning`: the services that outlive an orderly leave.
 */
export async function keepDependents(
  hub: DependentsHub,
  tx: Tx,
  id: string,
  departure: Departure,
  stillRunning: readonly string[] = [],
): Promise<void> {
  const entry = hub.registry.get(id);
  const bySecret = Map.groupBy(entry === undefined ? [] : leftBehind(hub, entry), ({ secret }) => secret);
  const secrets = new Set(bySecret.keys());
  for (const [secret, orphans] of await readAllOrphans(tx, hub.vault))
    if (orphans.some(({ host }) => host === id)) secrets.add(secret);
  const host = { id, departure, stillRunning, registered: entry && toSuccessor(hub, entry) };
  for (const secret of secrets) {
    const reported = bySecret.get(secret)?.map(({ orphan }) => orphan) ?? [];
    await changeOrphans(tx, hub.vault, secret, (before) => decideDeparture(before, { ...host, reported }));
  }
  await tx.deleteFrom('host_reports').where('host', '=', id).execute();
}

function leftBehind(hub: DependentsHub, entry: HostEntry): { readonly secret: string; readonly orphan: Orphan }[] {
  const sinceMs = hub.clock.now();
  if (hub.reports.isDamaged(entry.id))
    return entry.assignments
      .filter(({ secret }) => secret !== MASTER && hasToken(entry, secret))
      .map(({ secret }) => ({ secret, orphan: unknownOrphans(sinceMs) }));
  const files = hub.reports.last(entry.id)?.report.tokenFiles ?? [];
  const hasData = (secret: string, name: string): boolean =>
    kindOfSecret(hub.secrets, secret).locksData &&
    files.some((file) => file.name === name && file.reencrypters !== undefined);
  return reportedDependents(hub, entry).flatMap(
    ({ secret, kind, name, host, pool, uri, site, version, checksTokens }) => {
      // The version that a program has does not say which one its data needs.
      if (kind !== 'store' && hasData(secret, name))
        return { secret, orphan: { kind: 'service', name, host, pool, sinceMs } };
      const known = {
        ...(uri !== undefined && { uri }),
        ...(site && { site }),
        ...(version && { version }),
        ...(checksTokens && { checksTokens }),
      };
      return kind === 'store' || kind === 'service'
        ? { secret, orphan: { kind, name, host, pool, sinceMs, ...known } }
        : [];
    },
  );
}

/** Call in the transaction that ends the rotation. */
export async function retirePassedServices(hub: Basics & DependentsHub, tx: Tx, rotation: Rotation): Promise<void> {
  const { secret } = rotation;
  const ended = (await readOrphans(tx, hub.vault, secret)).filter((one) => isEndedBy(one, rotation));
  if (ended.length === 0) return;
  const listed = new Set((await listStoresAndOrphans(hub, tx, secret)).map(dependentId));
  await changeOrphans(tx, hub.vault, secret, (before) => before.filter((one) => !isEndedBy(one, rotation)));
  const dependents = ended.map(dependentId).filter((id) => listed.has(id));
  if (dependents.length > 0)
    await auditChange(hub, tx, hubActor, 'secret.dependents_retired', secret, { dependents, because: 'rotated' });
}
