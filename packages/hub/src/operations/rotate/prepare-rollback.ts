/** Begins the rollback of a stored secret, with the checks that it needs after a restore, and before it removes an encryption key. */

import { RollcallError } from '@rollcall/core/errors';
import { keepExclusionsInRollback } from '@rollcall/core/internal/secret-kinds';
import { assertMayOverwrite, assertMayReturnTo, decideRollback, type Rotation } from '@rollcall/core/rotation';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import type { Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { describeAhead, listHostsAhead, reserveLostNumbers } from '../../secrets/assignments/hosts-ahead.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import type { RollbackInput, Rotator } from '../../secrets/rotation/rotator.ts';
import { cancelRotation } from '../../secrets/shared-tokens/cancel-rotation.ts';
import { type TokenView, viewToken } from '../../secrets/shared-tokens/view-token.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { assertMayOverwriteKey } from '../encryption-key/guard-data.ts';

/** Rolls back a running rotation, or cancels one that has no value yet. Throws `version_revoked` if the old version cannot work. */
export async function rollBackSecret(
  hub: Using<'evidence'>,
  tx: Tx,
  rotator: Rotator<TokenView>,
  view: TokenView,
  { because, actor, overwrite }: RollbackInput,
): Promise<void> {
  const { rotation, issuer } = view;
  const need = dataNeedOf(hub, rotation.secret);
  const decided = decideRollback(rotation, hub.clock.now(), need);
  const after = need === 'declared' ? await withProgramToVerify(hub, tx, decided) : decided;
  if (after.lacksValue) return cancelRotation(hub, tx, rotation, actor, because);
  assertMayReturnTo(after.from, hub.secrets.refused(after.secret));
  // After a restore, an issuer that holds a later version has probably ended the old one.
  if (!overwrite && issuer?.evidence?.unknown?.some(({ isHeld }) => isHeld))
    throw new RollcallError('version_revoked', { version: rotation.from });
  const ahead = await prepareRollback(hub, tx, after, overwrite);
  const details = describeAhead(ahead);
  await enterPhase(hub, tx, { rotator, view, after, actor, because, action: 'rotation.rolled_back', details });
  // A host stays ahead until it gets a new revision, even if the hub's assignment for it does not change.
  if (ahead.length > 0) await issueAssignments(hub, tx, after.secret, ahead, { always: true });
}

/**
 * Returns the hosts that are ahead of the hub, and reserves the version numbers that they may have. Throws `hosts_ahead`
 * or `hosts_unreported` unless `overwrite` is set, and `key_not_overwritten` if it is set for a key.
 */
export async function prepareRollback(
  hub: Using<'evidence'>,
  tx: Tx,
  { secret, reason, excluded }: Rotation,
  overwrite: boolean,
): Promise<readonly string[]> {
  const ahead = (await listHostsAhead(hub)).get(secret) ?? [];
  assertMayOverwriteKey(hub, secret, overwrite);
  assertMayOverwrite(ahead, { reason, overwrite });
  await assertMayChange(hub, tx, secret, { exclude: excluded, overwrite });
  await reserveLostNumbers(hub, tx, secret);
  return ahead;
}

/** Returns the rollback of an encryption key without the exclusions that would leave no program to run `--verify`. */
async function withProgramToVerify(hub: Using<'evidence'>, tx: Tx, rollback: Rotation): Promise<Rotation> {
  if (rollback.excluded.length === 0) return rollback;
  const { participants } = await viewToken(hub, tx, rollback);
  return { ...rollback, excluded: keepExclusionsInRollback(participants, rollback.excluded) };
}
