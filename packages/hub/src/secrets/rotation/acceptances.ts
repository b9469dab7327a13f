/** Unverified items that operators have accepted for all rotations of a secret. */

import { RollcallError } from '@rollcall/core/errors';
import { decideRisks, risksOf, withoutCalls } from '@rollcall/core/internal/risks';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import type { Acceptance } from '@rollcall/core/rotation';
import type { AcceptedRisk } from '@rollcall/protocol/internal/risks';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { Basics } from '../../hub.ts';

const acceptanceRecords = keyedRecord<readonly Acceptance[]>('accepted');

/** A damaged row accepts nothing, so rotations ask again. An error here would keep a deadline from taking effect. */
export async function listAcceptances(db: Db, vault: Vault, secret: string): Promise<readonly Acceptance[]> {
  const found = await awaitOrUnreadable(acceptanceRecords.find(db, vault, secret));
  return found === undefined || found === 'unreadable' ? [] : found;
}

export function writeAcceptances(tx: Tx, vault: Vault, secret: string, all: readonly Acceptance[]): Promise<void> {
  return acceptanceRecords.write(tx, vault, secret, all);
}

/** Deletes the acceptances of single calls. Call it when a rotation ends. */
export async function forgetAcceptedCalls(tx: Tx, vault: Vault, secret: string): Promise<void> {
  const all = await listAcceptances(tx, vault, secret);
  const hasCalls = all.some(({ items }) => items.some(({ isCall }) => isCall));
  if (hasCalls) await writeAcceptances(tx, vault, secret, withoutCalls(all));
}

/** What is accepted in advance, sorted by code and scope. */
export async function listRisks(db: Db, vault: Vault, secret: string): Promise<AcceptedRisk[]> {
  return risksOf(await listAcceptances(db, vault, secret));
}

/** Replaces what is accepted in advance, and audits each difference. Returns whether there was one. Throws `risk_invalid`. */
export async function setRisks(
  hub: Basics,
  tx: Tx,
  secret: string,
  risks: readonly AcceptedRisk[],
  actor: Actor,
): Promise<boolean> {
  if (risks.length > 0 && !versionRulesOf(secret).isShared)
    throw new RollcallError('risk_invalid', { reason: `rotations of ${secret} have no unverified items` });
  const before = await listAcceptances(tx, hub.vault, secret);
  const { acceptances, added, withdrawn } = decideRisks(before, risks, { by: actor.id, atMs: hub.clock.now() });
  if (added.length + withdrawn.length === 0) return false;
  await writeAcceptances(tx, hub.vault, secret, acceptances);
  for (const { code, for: scope } of withdrawn)
    await auditChange(hub, tx, actor, 'secret.acceptance_withdrawn', secret, { code, items: [scope], inAdvance: true });
  for (const { code, for: scope, reason: because } of added)
    await auditChange(hub, tx, actor, 'secret.unverified_accepted', secret, {
      code,
      items: [scope],
      inAdvance: true,
      because,
    });
  return true;
}
