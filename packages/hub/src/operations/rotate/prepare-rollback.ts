/** What a rollback must check after a restore, and before it removes an encryption key. */

import { keepExclusionsInRollback } from '@rollcall/core/internal/secret-kinds';
import { assertMayOverwrite, type Rotation } from '@rollcall/core/rotation';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import type { Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { listHostsAhead, reserveLostNumbers } from '../../secrets/assignments/hosts-ahead.ts';
import { viewToken } from '../../secrets/shared-tokens/view-token.ts';
import { assertMayOverwriteKey } from '../encryption-key/guard-data.ts';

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
export async function withProgramToVerify(hub: Using<'evidence'>, tx: Tx, rollback: Rotation): Promise<Rotation> {
  if (rollback.excluded.length === 0) return rollback;
  const { participants } = await viewToken(hub, tx, rollback);
  return { ...rollback, excluded: keepExclusionsInRollback(participants, rollback.excluded) };
}
