/** `rotation accept`: stops asking about unverified items in all rotations of a secret, or starts asking again. */

import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { predictUnverifiedOf } from '@rollcall/core/internal/unverified';
import { type Acceptance, AUTHORITY, decideAccept, type Unverified } from '@rollcall/core/rotation';
import type { AcceptBody } from '@rollcall/protocol';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Using } from '../../hub.ts';
import { listAcceptances, listRisks, setRisks, writeAcceptances } from '../../secrets/rotation/acceptances.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { listVanishing } from '../../secrets/shared-tokens/departed-evidence.ts';
import { readEvidence } from '../../secrets/shared-tokens/view-token.ts';
import { readSecret } from '../../secrets/versions/secrets.ts';
import { predictAuthority } from './authority-rotator.ts';
import { imagine } from './plan.ts';

export async function acceptUnverified(
  hub: Using<'evidence'>,
  secret: string,
  body: AcceptBody,
  actor: Actor,
): Promise<void> {
  const { code, reason, who = [], undo = false } = body;
  await transact(hub.db, async (tx) => {
    if (secret !== AUTHORITY) await readSecret(hub, tx, secret);
    if (body.inAdvance === true && !undo) {
      if (who.length === 0) throw new RollcallError('risk_invalid', { reason: 'no scope is specified' });
      const added = who.map((scope) => ({ code, for: scope, reason }));
      await setRisks(hub, tx, secret, [...(await listRisks(tx, hub.vault, secret)), ...added], actor);
      return;
    }
    const atMs = hub.clock.now();
    const { before, current } = await readItems(hub, tx, secret);
    const request = { code, who, undo, reason, by: actor.id, atMs };
    const { acceptances, items } = decideAccept(before, current, request);
    await writeAcceptances(tx, hub.vault, secret, acceptances);
    await appendAudit(tx, {
      at: atMs,
      actor,
      action: undo ? 'secret.acceptance_withdrawn' : 'secret.unverified_accepted',
      target: secret,
      outcome: 'done',
      details: { code, items: items.map((item) => `${item.who} ${item.detail}`.trim()), because: reason },
    });
  });
  hub.nudgeRotation();
}

async function readItems(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
): Promise<{ readonly before: readonly Acceptance[]; readonly current: readonly Unverified[] }> {
  if (secret === AUTHORITY) {
    const { unverified } = await predictAuthority(hub, imagine(hub, secret), tx);
    return { before: await listAcceptances(tx, hub.vault, secret), current: unverified };
  }
  const evidence = await readEvidence(hub, tx, secret, (await findRunning(tx, hub.vault, secret)) ?? null);
  const vanished = await listVanishing(hub, tx, secret);
  const current = versionRulesOf(secret).isShared
    ? predictUnverifiedOf(evidence.kind, secret, { ...evidence, vanished }, hub.clock.now())
    : [];
  return { before: evidence.acceptances, current };
}
