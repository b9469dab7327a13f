/** The one list of what depends on secrets: what hosts report, what they have left behind, issuers and verifier URLs. */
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

/** Of one secret, or of all. */
export async function listDependents(hub: DependentsHub, db: Db, secret?: string): Promise<DependentRow[]> {
  return [...(await collect(hub, db, secret, () => true)), ...(await listDeclared(hub, db, secret))].map(
    toDependentRow,
  );
}

/** Includes what these hosts have left behind, if they are no longer registered. */
export async function listDependentsOfHosts(
  hub: DependentsHub,
  db: Db,
  hosts: readonly string[],
): Promise<DependentRow[]> {
  const wanted = new Set<string | null>(hosts);
  const all = [...(await collect(hub, db, undefined, (id) => wanted.has(id))), ...(await listDeclared(hub, db))];
  return all.filter(({ host }) => wanted.has(host)).map(toDependentRow);
}

/** Those that need an operator. Takes one pass over the hosts in memory, and a few statements. `visit` sees all. */
export async function listUnhealthyDependents(
  hub: DependentsHub,
  db: Db,
  visit?: (one: Dependent) => void,
): Promise<DependentRow[]> {
  const all = [...(await collect(hub, db, undefined, () => true)), ...(await listDeclared(hub, db))];
  if (visit !== undefined) all.forEach(visit);
  return all.filter(isUnhealthy).map(toDependentRow);
}

/** All stores of the secret, and its vanished services. */
export function listStoresAndOrphans(hub: DependentsHub, db: Db, secret: string): Promise<readonly Dependent[]> {
  return collect(hub, db, secret, () => false);
}

/** Reads the stores of every host, because any agent may have taken one over. */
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
  // Read second, so that a host which departs meanwhile is in one of the two lists.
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

export function ruleOfPool({ registry }: Pick<Hub, 'registry'>, name: string): PoolRule {
  const pool = registry.pools.get(name);
  if (pool === undefined) return 'deleted';
  return pool === 'unreadable' ? 'stop' : (pool.vanishedHosts ?? 'unset');
}

export function toDependentRow({
  sinceMs,
  storeVersion: _version,
  checksTokens: _checks,
  site: _site,
  ...row
}: Dependent): DependentRow {
  return sinceMs ? { ...row, since: toTime(sinceMs) } : row;
}
