/**
 * Keeps deadlines, overwrites and unproven changes of phase from a secret that stored data needs, or may need. The rule is
 * core's `key-gate.ts`.
 */

import assert from 'node:assert/strict';
import { RollcallError } from '@rollcall/core/errors';
import { mayLoseKey, skipsKeyGate } from '@rollcall/core/internal/uses';
import { isRunning, type Rotation } from '@rollcall/core/rotation';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import type { Db } from '../../database/schema.ts';
import type { Caches, Using } from '../../hub.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';

/** Fails if this change of phase would take a version from programs before they have run `--verify`. */
export function assertKeyGate(hub: Caches, { secret, phase, terms }: Rotation, after: Rotation): void {
  // A key has a deadline only after a restore, if the trust record has one from before its use was declared.
  const isAllowed = terms.deadlineMs !== null || !skipsKeyGate(dataNeedOf(hub, secret), phase, after.phase);
  assert(isAllowed, `${secret} would lose a version from ${phase} to ${after.phase} without --verify`);
}

/** Throws `key_has_no_deadline` if stored data needs the secret. */
export function assertMayHaveDeadline(hub: Caches, secret: string): void {
  if (!mayLoseKey(dataNeedOf(hub, secret), { by: 'deadline' })) throw new RollcallError('key_has_no_deadline');
}

/** Returns the terms on which the rotation may start. */
export async function guardStart(
  hub: Using<'evidence'>,
  db: Db,
  latest: Rotation | null,
  input: StartInput,
): Promise<StartInput> {
  const { secret, reason, overwrite, exclude } = input;
  const need = dataNeedOf(hub, secret);
  assertMayOverwriteKey(hub, secret, overwrite);
  if (!mayLoseKey(need, { by: 'deadline' })) return withoutDeadline(latest, input);
  // After a leak, a rotation overwrites the hosts that are ahead without being told to.
  if (reason === 'leak' && !mayLoseKey(need, { by: 'overwrite' })) {
    assertMayOverwriteKey(hub, secret, (await listHostsAhead(hub)).has(secret));
    await assertMayChange(hub, db, secret, { exclude });
  }
  return input;
}

/**
 * A deadline would take an encryption key from programs whose data still needs it, and nothing from the intruder. So a
 * leak starts an ordinary rotation, which advances by itself.
 */
function withoutDeadline(latest: Rotation | null, input: StartInput): StartInput {
  if (input.reason === 'leak' && latest !== null && isRunning(latest)) {
    const hint = `Stored data needs both versions until the running rotation finishes: see \`rollcall rotation status ${input.secret}\`. Then repeat this command, because the new version may have leaked too.`;
    throw new RollcallError('rotation_running', { hosts: [], hint });
  }
  if (input.reason === 'leak') return { ...input, reason: 'planned', deadlineMs: null, auto: input.auto ?? 'all' };
  if (input.deadlineMs !== null) throw new RollcallError('key_has_no_deadline');
  return input;
}

/** After a restore, hosts may have the only copy of the key that the data needs. */
export function assertMayOverwriteKey(hub: Caches, secret: string, overwrite = false): void {
  const need = dataNeedOf(hub, secret);
  if (!overwrite || mayLoseKey(need, { by: 'overwrite' })) return;
  const hint = `The secret looks like a key, and hosts may have the only copy of its latest version. Recover that version with \`rollcall secret adopt ${secret}\`. If no stored data needs the key, run \`rollcall secret declare ${secret} --use sent\` instead. Then repeat the command.`;
  throw new RollcallError('key_not_overwritten', { secret, ...(need === 'likely' && { hint }) });
}
