/** The service identities of a pool. Each member has a copy in its own row, so certificates never depend on the pool. */
import { decideIdentities, poolNamedBy, type ServiceIdentity } from '@rollcall/core/keys';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { type HostRecord, identitiesOf, readHost } from '../hosts/host-rows.ts';
import { listMembers, type Pool, readPool, writePool } from './pool-rows.ts';

/** Stores the change for each `pool:NAME` among `holders`. Returns the hosts whose rows must follow. */
export async function expandPools(
  hub: Basics,
  tx: Tx,
  change: 'assign' | 'unassign',
  identity: ServiceIdentity,
  holders: readonly string[],
  actor: Actor,
): Promise<string[]> {
  const hosts = new Set<string>();
  for (const holder of holders) {
    const name = poolNamedBy(holder);
    if (name === undefined) {
      hosts.add(holder);
      continue;
    }
    const pool = await readPool(tx, hub.vault, name);
    // An evicted member gets the identities of its pool when it rejoins.
    for (const id of await listMembers(tx, hub.vault, name))
      if ((await readHost(tx, hub.vault, id)).status !== 'evicted') hosts.add(id);
    const identities = decideIdentities(
      { id: holder, status: 'active', identities: pool.identities },
      change,
      identity,
    );
    if (identities === undefined) continue;
    await writePool(tx, hub.vault, { ...pool, identities });
    const grant = `identity ${identity} ${holder}`;
    await recordGrants(tx, hub.vault, [grant], (other) => change === 'assign' && other === grant);
    await auditChange(hub, tx, actor, change === 'assign' ? 'identity.assigned' : 'identity.unassigned', holder, {
      identity,
    });
  }
  return [...hosts];
}

/** The host without the identities of the pool `from`, and with those of `to`. Throws `identities_full`. */
export function withPoolIdentities(
  host: HostRecord,
  { from, to }: { readonly from?: Pool | undefined; readonly to?: Pool | undefined },
): HostRecord {
  let identities: readonly ServiceIdentity[] = identitiesOf(host).filter(
    (identity) => !from?.identities.includes(identity),
  );
  for (const identity of host.status === 'evicted' ? [] : (to?.identities ?? [])) {
    identities = decideIdentities({ ...host, identities }, 'assign', identity) ?? identities;
  }
  return { ...host, identities: identities.join(' ') || null };
}
