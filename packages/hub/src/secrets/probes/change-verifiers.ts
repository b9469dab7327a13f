/** `rollcall secret verifier`: declares programs without an agent that check a shared token. */

import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { parseVerifierUrl, verifierId } from '@rollcall/core/keys';
import { isRehearsal, type Rotation } from '@rollcall/core/rotation';
import { routes, type VerifierRow, type VerifiersBody } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants, verifierGrant } from '../../continuity/trust-changes/removed-grants.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics, Caches } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { findRunning } from '../rotation/rotations.ts';
import { readSecret } from '../versions/secrets.ts';
import { listVerifiers, redactVerifier, writeVerifiers } from './verifiers.ts';

export async function showVerifiers(hub: Basics, secret: string): Promise<{ verifiers: VerifierRow[] }> {
  await readSecret(hub, hub.db, secret);
  return { verifiers: (await listVerifiers(hub.db, hub.vault, secret)).map(redactVerifier) };
}

/** Adding a verifier again replaces its URL and header. */
export async function changeVerifiers(
  hub: Caches,
  secret: string,
  body: VerifiersBody,
  actor: Actor,
): Promise<{ verifiers: VerifierRow[] }> {
  if (!versionRulesOf(secret).isShared) throw new RollcallError('no_verifiers_of_master');
  if (body.add !== undefined) parseVerifierUrl(body.add.url);
  await commitChange(hub, (tx) => updateVerifiers(hub, tx, secret, body, actor));
  hub.nudgeRotation();
  return showVerifiers(hub, secret);
}

export async function updateVerifiers(
  hub: Basics,
  tx: Tx,
  secret: string,
  { add, remove }: VerifiersBody,
  actor: Actor,
): Promise<void> {
  await readSecret(hub, tx, secret);
  const before = await listVerifiers(tx, hub.vault, secret);
  if (remove !== undefined) {
    if (!before.some(({ name }) => name === remove))
      throw new RollcallError('no_such_participant', { secret, participant: verifierId(remove) });
    // After a restore, the operator must be able to repeat a removal that the database has lost.
    if (hub.trust.problem === null) assertNotAwaited(await findRunning(tx, hub.vault, secret), verifierId(remove));
  }
  const kept = before.filter(({ name }) => name !== remove && name !== add?.name);
  const verifiers = add === undefined ? kept : [...kept, add];
  await writeVerifiers(
    tx,
    hub.vault,
    secret,
    verifiers.sort((a, b) => (a.name < b.name ? -1 : 1)),
  );
  const grantsOf = (rows: readonly VerifierRow[]): string[] => rows.map((row) => verifierGrant(hub.vault, secret, row));
  const granted = new Set(grantsOf(verifiers));
  await recordGrants(tx, hub.vault, grantsOf(before), (grant) => granted.has(grant));
  await auditChange(hub, tx, actor, 'secret.verifiers_changed', secret, {
    added: add?.name ?? null,
    url: add === undefined ? null : redactVerifier(add).url,
    removed: remove ?? null,
  });
}

/**
 * The verifier may still have only the old version, so the operator must record the decision to continue without it. A
 * rehearsal never disables that version.
 */
export function assertNotAwaited(running: Rotation | undefined, id: string): void {
  if (running === undefined || isRehearsal(running) || running.excluded.includes(id)) return;
  const hint = `Exclude the verifier first: \`rollcall rotation exclude ${running.secret} ${id} --reason TEXT\`.`;
  throw new RollcallError('rotation_running', { hint });
}

export function registerVerifierRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.listVerifiers, async ({ name }) => showVerifiers(hub, name));
  on(
    routes.changeVerifiers,
    async ({ name, body, actor }) => {
      if (body.add !== undefined) hub.trust.assertConfirmed();
      return changeVerifiers(hub, name, body, actor);
    },
    { isOpenDuringRestore: true },
  );
}
