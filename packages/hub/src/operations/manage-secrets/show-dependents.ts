/** Adds the list of dependents to the secrets that operators read. */

import { describeDependent } from '@rollcall/core/internal/dependents';
import { groupDependents } from '@rollcall/core/internal/faults';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import type { SecretRow } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { Using } from '../../hub.ts';
import { listDependents } from '../../secrets/dependents/list-dependents.ts';
import { listFaults } from '../../secrets/dependents/list-faults.ts';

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

/** The issuer's own report does not show that its host is gone, or that an operator has retired it. */
function withIssuerHealth(secret: SecretRow, dependents: readonly DependentRow[]): SecretRow {
  const { issuer } = secret;
  if (issuer === undefined) return secret;
  const row = dependents.find(({ kind }) => kind === 'issuer');
  if (row === undefined && issuer.problemCode === 'issuer_silent') {
    const { problem: _problem, problemCode: _code, ...retired } = issuer;
    return { ...secret, issuer: retired };
  }
  const words = row?.health === 'orphaned' ? describeDependent(row) : undefined;
  if (words === undefined) return secret;
  return { ...secret, issuer: { ...issuer, problemCode: 'issuer_silent', problem: `${words.sentence} ${words.fix}` } };
}
