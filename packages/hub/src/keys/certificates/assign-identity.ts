/** Assigns service identities to hosts and pools, and lists who can use each identity. */

import { decideIdentities, parseServiceIdentity, type ServiceIdentity } from '@rollcall/core/keys';
import { type IdentitiesAnswer, type IdentityBody, type IdentityRow, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { identitiesOf, readHost, updateHost } from '../../fleet/hosts/host-rows.ts';
import { field, type Part, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { expandPools } from '../../fleet/pools/pool-identities.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { refresh } from '../../transactions/refresh.ts';

/** Changes all of the hosts or none, and returns their rows. Repeating a change has no effect. */
export async function changeIdentity(
  hub: Caches,
  change: 'assign' | 'unassign',
  body: IdentityBody,
  actor: Actor,
): Promise<IdentitiesAnswer> {
  const identity = parseServiceIdentity(body.identity);
  const hosts = await transact(hub.db, (tx) => writeIdentity(hub, tx, change, identity, body.hosts, actor));
  await refresh(hub);
  hub.nudgeRotation();
  const { identities } = await listIdentities(hub);
  return { identities: identities.filter((row) => row.identity === identity && hosts.has(row.host)) };
}

export async function writeIdentity(
  hub: Basics,
  tx: Tx,
  change: 'assign' | 'unassign',
  identity: ServiceIdentity,
  holders: readonly string[],
  actor: Actor,
): Promise<ReadonlySet<string>> {
  const action = change === 'assign' ? 'identity.assigned' : 'identity.unassigned';
  const hosts = new Set(await expandPools(hub, tx, change, identity, holders, actor));
  const changed = new Set<string>();
  for (const id of hosts) {
    const host = await readHost(tx, hub.vault, id);
    const next = decideIdentities({ ...host, identities: identitiesOf(host) }, change, identity);
    if (next === undefined) continue;
    changed.add(`identity ${identity} ${id}`);
    await updateHost(tx, hub.vault, { ...host, identities: next.length === 0 ? null : next.join(' ') });
    await appendAudit(tx, { at: hub.clock.now(), actor, action, target: id, outcome: 'done', details: { identity } });
  }
  await recordGrants(tx, hub.vault, [...changed], (grant) => change === 'assign' && changed.has(grant));
  return hosts;
}

/** Includes former holders whose certificate is still valid, because other hosts accept it until it expires. */
export async function listIdentities({ db, registry, clock }: Caches): Promise<IdentitiesAnswer> {
  await registry.catchUp();
  const certificates = await db
    .selectFrom('certificates')
    .select(['host', 'use', 'not_after'])
    .where('use', 'like', 'service/%')
    .where('not_after', '>', clock.now())
    .orderBy('not_after')
    .execute();
  const rows = new Map<string, IdentityRow>();
  const put = (identity: string, host: string, expiresAt: string | null) => {
    const entry = registry.get(host);
    const assigned = entry?.identities.includes(identity) === true;
    rows.set(`${identity} ${host}`, { identity, host, assigned, hostStatus: entry?.status ?? 'removed', expiresAt });
  };
  for (const { id, identities } of registry.entries()) for (const identity of identities) put(identity, id, null);
  for (const { host, use, not_after } of certificates) put(`/${use}`, host, toTime(not_after));
  return { identities: [...rows].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row) };
}

export function sendIdentities({ trust }: Basics, { sender }: RecordedHeartbeat): Part {
  // A restored database may lack an assignment, and the host would delete a key that its service needs.
  return field('identities', trust.problem === null ? sender.entry.identities : null);
}

export function registerIdentityRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.listIdentities, async () => listIdentities(hub));
  on(routes.assignIdentity, async ({ body, actor }) => changeIdentity(hub, 'assign', body, actor));
  on(routes.unassignIdentity, async ({ body, actor }) => changeIdentity(hub, 'unassign', body, actor), {
    isOpenDuringRestore: true,
  });
}
