/** `secret import --replace`: exchanges a mistaken import for another one in a single transaction. */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { isOwnToken } from '@rollcall/core/internal/declaring';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Using } from '../../hub.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { deleteSecretRows, listVersions, MASTER, readSecret } from '../../secrets/versions/secrets.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { eraseSecret, forgetSecret } from './delete-secret.ts';

const ROLLBACK = new Error('the trial of an import is always rolled back');

/**
 * Deletes the secret, and calls `store` to write its successor. If this throws, nothing has changed. It throws
 * `secret_received` only if the successor is valid, so that a client unassigns no host for an import that would fail.
 */
export async function replaceImport(
  hub: Using<'evidence'>,
  name: string,
  actor: Actor,
  store: (tx: Tx) => Promise<void>,
): Promise<void> {
  await catchUp(hub);
  // `eraseSecret` also changes memory, which no rollback restores. So the successor is tested first.
  await transact(hub.db, async (tx) => {
    await assertReplaceable(hub, tx, name);
    await deleteSecretRows(tx, name);
    await store(tx);
    throw ROLLBACK;
  }).catch((error: unknown) => {
    if (error !== ROLLBACK) throw error;
  });
  await transact(hub.db, async (tx) => {
    await assertReplaceable(hub, tx, name);
    await eraseSecret(hub, tx, name, actor);
    await store(tx);
  });
  await forgetSecret(hub, name);
}

async function assertReplaceable(hub: Using<'evidence'>, tx: Tx, name: string): Promise<void> {
  await readSecret(hub, tx, name);
  const reason = await findReasonToKeep(hub, tx, name);
  if (reason === undefined) return;
  const hint = `Nothing was changed. Import this value under another name. If nothing needs the current value, remove it with \`rollcall secret delete ${name}\`.`;
  throw new RollcallError('secret_exists', { secret: name, reason, hint });
}

async function findReasonToKeep(hub: Using<'evidence'>, tx: Tx, name: string): Promise<string | undefined> {
  if (name === MASTER) return 'it is the master key';
  const [only, other] = await listVersions(tx, hub.vault, name);
  if (only?.version !== 1 || other !== undefined) return 'it has been rotated';
  const text = (only.value && decodeUtf8(only.value.reveal())) ?? '';
  const isGenerated = isOwnToken(text) || hub.secrets.declaration(name).generated?.includes(only.version);
  if (isGenerated) return 'Rollcall generated its value, so the hub may have the only copy';
  return dataNeedOf(hub, name) === 'none' ? undefined : 'stored data may need its value';
}
