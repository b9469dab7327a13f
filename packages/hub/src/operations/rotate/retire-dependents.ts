/** `secret retire-dependent`: an operator says that something without an agent no longer depends on the secret. */
import { RollcallError } from '@rollcall/core/errors';
import { dependentId, isNamedBy, keyOfOrphan } from '@rollcall/core/internal/dependents';
import { limits } from '@rollcall/core/limits';
import type { DependentRow, RetireDependentsBody } from '@rollcall/protocol/internal/dependents';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Db } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Using } from '../../hub.ts';
import { listDependents } from '../../secrets/dependents/list-dependents.ts';
import { reportedStores } from '../../secrets/dependents/reported.ts';
import { changeOrphans } from '../../secrets/evidence/orphan-records.ts';
import { retireIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readSecret } from '../../secrets/versions/secrets.ts';

type Deps = Using<'evidence'>;

/** Throws `dependent_unknown` or `dependent_attended`, and then retires nothing. */
export async function retireDependents(
  hub: Deps,
  secret: string,
  { dependents: names, reason }: RetireDependentsBody,
  actor: Actor,
): Promise<{ retired: DependentRow[] }> {
  // A writing transaction first reads what other replicas have changed.
  const found = await transact(hub.db, (tx) => choose(hub, tx, secret, names));
  await moveStoresToRecord(hub, secret, found);
  const keys = new Set(found.map(keyOfOrphan));
  const retired = await transact(hub.db, async (tx) => {
    // An agent may have taken one over meanwhile.
    const chosen = (await choose(hub, tx, secret, found.map(exactName))).filter((one) => keys.has(keyOfOrphan(one)));
    await changeOrphans(tx, hub.vault, secret, (before) => before.filter((one) => !keys.has(keyOfOrphan(one))));
    if (chosen.some(({ kind }) => kind === 'issuer')) await retireIssuer(hub, tx, secret);
    const dependents = chosen.map(exactName);
    await auditChange(hub, tx, actor, 'secret.dependents_retired', secret, { dependents, because: reason });
    return chosen;
  });
  hub.nudgeRotation();
  return { retired };
}

function exactName(dependent: DependentRow): string {
  return dependent.uri ?? dependentId(dependent);
}

async function choose(hub: Deps, db: Db, secret: string, names: readonly string[]): Promise<DependentRow[]> {
  await readSecret(hub, db, secret);
  const all = await listDependents(hub, db, secret);
  const orphans = all.filter(({ health }) => health === 'orphaned');
  const missing = names.find((name) => !orphans.some((one) => isNamedBy(one, name)));
  if (missing === undefined) return orphans.filter((one) => names.some((name) => isNamedBy(one, name)));
  if (all.some((one) => isNamedBy(one, missing))) throw new RollcallError('dependent_attended');
  throw new RollcallError('dependent_unknown', { choices: orphans.slice(0, limits.namesInSentence).map(dependentId) });
}

/** The report of an evicted or unassigned host would list its store again. Writing it without moves the store to the record. */
async function moveStoresToRecord(hub: Deps, secret: string, chosen: readonly DependentRow[]): Promise<void> {
  const uris = new Set<string | undefined>(chosen.flatMap(({ uri }) => uri ?? []));
  if (uris.size === 0) return;
  const holders = hub.registry
    .entries()
    .filter((entry) =>
      reportedStores(hub, entry, secret).some(({ uri, health }) => uris.has(uri) && health === 'orphaned'),
    );
  for (const { id } of holders) {
    const last = hub.reports.last(id);
    if (last === undefined) continue;
    const tokenFiles = last.report.tokenFiles.filter((file) => file.secret !== secret || !uris.has(file.store?.uri));
    await hub.reports.write(id, last.incarnation, { ...last.report, tokenFiles });
  }
}
