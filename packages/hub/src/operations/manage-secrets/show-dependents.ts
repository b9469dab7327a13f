/** Adds the list of dependents to the secrets that operators read. */

import { groupDependents } from '@rollcall/core/internal/faults';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import type { SecretRow } from '@rollcall/protocol';
import type { Using } from '../../hub.ts';
import { listDependents } from '../../secrets/dependents/list-dependents.ts';
import { listFaults } from '../../secrets/dependents/list-faults.ts';
import { withIssuerHealth } from '../../secrets/issued-login/show-login.ts';

export async function withDependents(hub: Using<'evidence'>, secret: SecretRow): Promise<SecretRow> {
  if (!versionRulesOf(secret.name).isShared) return secret;
  const dependents = await listDependents(hub, hub.db, secret.name);
  return { ...withIssuerHealth(secret, dependents), dependents };
}

/** One pass over the hosts serves all secrets. */
export async function withFaults(hub: Using<'evidence'>, secrets: readonly SecretRow[]): Promise<SecretRow[]> {
  const bySecret = Map.groupBy(await listFaults(hub, hub.db), ({ secret }) => secret);
  return secrets.map((secret) => {
    const rows = bySecret.get(secret.name) ?? [];
    const faults = groupDependents(rows).map(({ first: { fault, ...first }, ...group }) => ({
      fault,
      first,
      ...group,
    }));
    return { ...withIssuerHealth(secret, rows), ...(faults.length > 0 && { faults }) };
  });
}
