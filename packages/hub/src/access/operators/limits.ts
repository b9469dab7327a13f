/** An operator's limits name pools and secrets. A name leaves them when its pool or secret ends, so that no later one inherits it. */
import { POOL_PREFIX, poolNamedBy } from '@rollcall/core/keys';
import type { OperatorScope } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { type Grant, recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { listTokenNames } from '../../secrets/versions/secrets.ts';
import { listIntactOperators, namesOf, writeOperator } from './operators.ts';

/** Includes secrets that are declared, and wait for their value from a Kubernetes Secret. */
export async function listLimitableSecrets(db: Db): Promise<string[]> {
  return [...(await listTokenNames(db)), ...(await keyedRecord('adoption').listIds(db))];
}

export function limitGrant(name: string, operator: string): Grant {
  return `limit ${name} ${operator}`;
}

/**
 * Takes a secret, or `pool:NAME`, out of all limits unless it exists. Call this after a deletion. Also call it before a
 * creation, because releases up to 0.4.0 kept the name.
 */
export async function releaseName(hub: Basics, tx: Tx, name: string, actor: Actor): Promise<void> {
  const pools = await tx.selectFrom('pools').select('name').execute();
  const existing = poolNamedBy(name) ? pools.map((pool) => POOL_PREFIX + pool.name) : await listLimitableSecrets(tx);
  if (!existing.includes(name)) await removeFromLimits(hub, tx, name, actor);
}

/** An operator whose limits become empty stays limited. */
export async function removeFromLimits(
  hub: Basics,
  tx: Tx,
  name: string,
  actor: Actor,
  only?: readonly string[],
): Promise<void> {
  for (const operator of await listIntactOperators(tx, hub.vault)) {
    const { scope: before, role } = operator;
    if (before === undefined || !namesOf(before).includes(name) || only?.includes(operator.name) === false) continue;
    const scope: OperatorScope = {
      pools: before.pools.filter((pool) => POOL_PREFIX + pool !== name),
      secrets: before.secrets.filter((secret) => secret !== name),
    };
    await auditChange(hub, tx, actor, 'operator.changed', operator.name, { role, ...scope });
    await writeOperator(tx, hub.vault, { ...operator, scope });
    await recordGrants(tx, hub.vault, [limitGrant(name, operator.name)]);
  }
}
