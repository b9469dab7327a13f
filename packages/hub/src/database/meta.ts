/** Key-value storage for hub state, such as the epoch, the trust domain and the stored time. */
import { RollcallError } from '@rollcall/core/errors';
import { compileOnce } from './compile-once.ts';
import { isMissingTable } from './failures.ts';
import type { MetaKey } from './meta-keys.ts';
import { type KeyedReader, keyedReader } from './read-ahead.ts';
import type { Db, MetaTable, Tx } from './schema.ts';
import { openRow, sealRow } from './trust-row.ts';
import type { Vault } from './vault.ts';

/** Reads a value that `hub init` has written. Throws `store_unreadable` if it is missing or damaged. */
export async function readMeta(db: Db, vault: Vault, key: MetaKey): Promise<string> {
  const value = await findMeta(db, vault, key);
  if (value === undefined) throw new RollcallError('store_unreadable', { table: 'meta', row: key });
  return value;
}

/** Reads a value that may be missing. */
export const findMeta: KeyedReader<string | undefined, MetaKey> = keyedReader(
  compileOnce((db, keys: readonly string[]) => db.selectFrom('meta').selectAll().where('key', 'in', keys)),
  (row, key) => row.key === key,
  ([row], vault) => row && openRow<MetaTable>(vault, 'meta', row).value,
);

export async function deleteMeta(tx: Tx, key: MetaKey): Promise<void> {
  await tx.deleteFrom('meta').where('key', '=', key).execute();
}

/**
 * The fingerprint of the key-encryption key that this database needs; `undefined` if the database has no hub. It cannot
 * be verified, because the hub reads it before it has a key.
 */
export async function findKekFingerprint(db: Db): Promise<string | undefined> {
  try {
    const row = await db.selectFrom('meta').select('value').where('key', '=', 'kek_fingerprint').executeTakeFirst();
    return row?.value;
  } catch (error) {
    if (isMissingTable((error as { code?: string }).code)) return undefined;
    throw error;
  }
}

const upsertMeta = compileOnce((db, row: MetaTable) =>
  db
    .insertInto('meta')
    .values(row)
    .onConflict((c) => c.column('key').doUpdateSet(row)),
);

export async function writeMeta(db: Db, vault: Vault, key: MetaKey, value: string): Promise<void> {
  await upsertMeta(db, sealRow<MetaTable>(vault, 'meta', { key, value }));
}

/** With the wrong key, the hub could read nothing, and would write rows that the right key cannot read. */
export async function assertKek(db: Db, vault: Vault): Promise<void> {
  const expected = await findKekFingerprint(db);
  if (expected === undefined) throw new RollcallError('hub_missing');
  if (expected !== vault.fingerprint) throw new RollcallError('kek_wrong', { expected, found: vault.fingerprint });
}
