/**
 * Lists the dependents of secrets: the services, programs, stores and issuers that rely on them. The list combines what
 * registered hosts report, orphans (stores and services that a host has left behind), and what is declared on the hub
 * (issuers and verifier URLs). A store that another agent has taken over is not listed as an orphan.
 */
import {
  type Dependent,
  isSettledBy,
  isUnhealthy,
  toDependent,
  withoutTakenOver,
} from '@rollcall/core/internal/dependents';
import { isVanishingAccepted, type PoolRule } from '@rollcall/core/internal/unverified';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { Db } from '../../database/schema.ts';
import { toTime } from '../../http/to-time.ts';
import type { Hub } from '../../hub.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { readAllOrphans, readOrphans } from '../evidence/orphan-records.ts';
import { listAcceptances } from '../rotation/acceptances.ts';
import { listDeclared } from './declared.ts';
import { reportedDependents, reportedStores, toSuccessor } from './reported.ts';

export type DependentsHub = Pick<Hub, 'clock' | 'registry' | 'reports' | 'secrets' | 'vault'>;

/** Returns the dependents of one secret, or of all secrets if `secret` is omitted. */
export async function listDependents(hub: DependentsHub, db: Db, secret?: string): Promise<DependentRow[]> {
  return [...(await collect(hub, db, secret, () => true)), ...(await listDeclared(hub, db, secret))].map(
    toDependentRow,
  );
}

/** Returns the dependents on these hosts, including the orphans of hosts that are no longer registered. */
export async function listDependentsOfHosts(
  hub: DependentsHub,
  db: Db,
  hosts: readonly string[],
): Promise<DependentRow[]> {
  const wanted = new Set<string | null>(hosts);
  const all = [...(await collect(hub, db, undefined, (id) => wanted.has(id))), ...(await listDeclared(hub, db))];
  return all.filter(({ host }) => wanted.has(host)).map(toDependentRow);
}

/**
 * Returns the dependents that need an operator. `visit` is called for every dependent, healthy or not. Costs one loop
 * over the hosts in memory, and a few SQL statements.
 */
export async function listUnhealthyDependents(
  hub: DependentsHub,
  db: Db,
  visit?: (one: Dependent) => void,
): Promise<DependentRow[]> {
  const all = [...(await collect(hub, db, undefined, () => true)), ...(await listDeclared(hub, db))];
  if (visit !== undefined) all.forEach(visit);
  return all.filter(isUnhealthy).map(toDependentRow);
}

/** Returns all stores of the secret, and its services on hosts that have vanished. */
export function listStoresAndOrphans(hub: DependentsHub, db: Db, secret: string): Promise<readonly Dependent[]> {
  return collect(hub, db, secret, () => false);
}

/**
 * Returns the reported dependents and the orphans. Includes programs and services only for hosts that `withPrograms`
 * selects, but the stores of every host, because any agent may have taken one over.
 */
async function collect(
  hub: DependentsHub,
  db: Db,
  secret: string | undefined,
  withPrograms: (host: string) => boolean,
): Promise<readonly Dependent[]> {
  const reported: Dependent[] = [];
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    reported.push(...(withPrograms(entry.id) ? reportedDependents : reportedStores)(hub, entry, secret));
  });
  // Read the orphans second, so that a host that departs meanwhile appears in at least one of the two lists.
  const all = withoutTakenOver([...reported, ...(await listOrphans(hub, db, secret))]);
  if (secret !== undefined) return all;
  const existing = new Set([...hub.secrets.tokens(), ...hub.secrets.unreadable()]);
  return all.filter((one) => existing.has(one.secret));
}

async function listOrphans(hub: DependentsHub, db: Db, only: string | undefined): Promise<Dependent[]> {
  const { vault, registry } = hub;
  const records =
    only === undefined ? await readAllOrphans(db, vault) : new Map([[only, await readOrphans(db, vault, only)]]);
  const found: Dependent[] = [];
  for (const [secret, orphans] of records) {
    const acceptances = orphans.some(({ kind }) => kind === 'service') ? await listAcceptances(db, vault, secret) : [];
    for (const orphan of orphans) {
      const { kind, host, pool, name } = orphan;
      const entry = kind === 'service' && host !== null ? registry.get(host) : undefined;
      const isBack =
        entry && reportedDependents(hub, entry, secret).some((one) => one.kind === kind && one.name === name);
      if (isBack || isSettledBy(orphan, entry && toSuccessor(hub, entry))) continue;
      const isAccepted = kind === 'service' && isVanishingAccepted(orphan, ruleOfPool(hub, pool ?? ''), acceptances);
      found.push({ ...toDependent(secret, orphan), ...(isAccepted && { isAccepted }) });
    }
  }
  return found;
}

/** Returns the pool's rule for whether its vanished hosts stop a rotation. A damaged pool counts as `stop`. */
export function ruleOfPool({ registry }: Pick<Hub, 'registry'>, name: string): PoolRule {
  const pool = registry.pools.get(name);
  if (pool === undefined) return 'deleted';
  return pool === 'unreadable' ? 'stop' : (pool.vanishedHosts ?? 'unset');
}

/** Converts a dependent to its API form, without the fields that only the hub uses. */
export function toDependentRow({
  sinceMs,
  storeVersion: _version,
  checksTokens: _checks,
  site: _site,
  ...row
}: Dependent): DependentRow {
  return sinceMs ? { ...row, since: toTime(sinceMs) } : row;
}
