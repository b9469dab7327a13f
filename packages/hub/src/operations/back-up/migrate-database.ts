/**
 * Implements `rollcall hub migrate-database`, which moves a stopped hub's data from SQLite to PostgreSQL. It copies and
 * verifies all rows in one transaction, and renames the SQLite file before PostgreSQL commits, so that no crash leaves
 * two databases that a hub would use. Repeating the command completes an interrupted move.
 */
import { createHash } from 'node:crypto';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { exists, moveFile } from '../../adapters/files.ts';
import type { HubPaths } from '../../adapters/hub-paths.ts';
import { auditChange, hubActor, keepAuditTree } from '../../audit/audit.ts';
import { assertKek, findKekFingerprint } from '../../database/meta.ts';
import { schemaVersion } from '../../database/migrate.ts';
import { openPostgresAt } from '../../database/open-database.ts';
import type { Tx } from '../../database/schema.ts';
import { lockAgainstSecondHub, mergeWal } from '../../database/sqlite.ts';
import { listTables, readTables, withSnapshot } from '../../database/table-rows.ts';
import { transact } from '../../database/transaction.ts';
import { insertAll } from '../restore/restore.ts';
import { type HubStorage, readPosition } from './back-up.ts';

export interface MigrationResult {
  readonly database: string;
  /** The new name of the SQLite file. */
  readonly formerFile: string;
}

type Storage = HubStorage & { readonly database: string };

const ACTION = 'hub.database_migrated';

/**
 * Moves the data to PostgreSQL, and keeps the SQLite file under a new name. Throws `database_in_use` if a hub is
 * running, `database_not_empty` if the target already has tables, `schema_newer`, `database_copy_differs`, or an error
 * of `assertSqliteExists`.
 */
export async function migrateDatabase(storage: Storage): Promise<MigrationResult> {
  const { paths, database } = storage;
  if (!exists(paths.migratingDatabase)) assertSqliteExists(paths);
  const lock = lockAgainstSecondHub(paths.database);
  try {
    const { db, close } = await openPostgresAt(database, storage);
    try {
      await transact(db, (target) => move(storage, target));
    } finally {
      await close();
    }
    await moveFile(paths.migratingDatabase, paths.migratedDatabase);
    return { database, formerFile: paths.migratedDatabase };
  } finally {
    lock.close();
  }
}

/**
 * Throws unless the SQLite database exists: `database_migrating` if a move was interrupted, `database_migrated` if it
 * was completed, and otherwise `hub_missing`.
 */
export function assertSqliteExists({ dir, database, migratingDatabase, migratedDatabase }: HubPaths): void {
  if (exists(database)) return;
  if (exists(migratingDatabase)) throw new RollcallError('database_migrating', { dir });
  throw new RollcallError(exists(migratedDatabase) ? 'database_migrated' : 'hub_missing', { dir });
}

async function move(storage: Storage, target: Tx): Promise<void> {
  const { paths, database } = storage;
  const isResumed = !exists(paths.database);
  if (!isResumed) mergeWal(paths.database);
  await withSnapshot(isResumed ? paths.migratingDatabase : paths.database, {}, async (source) => {
    await assertKek(source, storage.vault);
    if ((await listTables(target)).length === 0) return copy(storage, source, target);
    if (isResumed && (await isCopied(storage, source, target))) return;
    throw new RollcallError('database_not_empty', { database, hint: 'Create a new database, and repeat the command.' });
  });
  if (!isResumed) await moveFile(paths.database, paths.migratingDatabase);
}

/**
 * Copies all rows, and verifies the copy. Keeps the epoch and the change numbers, so that hosts and the trust record
 * see only a restart, and not a restore.
 */
async function copy({ vault, clock }: Storage, source: Tx, target: Tx): Promise<void> {
  const position = await readPosition(source, vault);
  if (position.schema > schemaVersion)
    throw new RollcallError('schema_newer', { found: position.schema, known: schemaVersion });
  await insertAll(target, { position, pages: () => readTables(source) });
  const expected = await digestTables(source);
  const found = await digestTables(target);
  const table = (await listTables(target)).find((name) => expected.get(name) !== found.get(name));
  if (table !== undefined) throw new RollcallError('database_copy_differs', { table });
  keepAuditTree(target, vault);
  await auditChange({ clock }, target, hubActor, ACTION, 'hub');
}

/**
 * Returns whether an interrupted run has already committed the copy, judging by its audit record. The rows cannot be
 * compared, because a hub may have used the copy since.
 */
async function isCopied({ vault }: Storage, source: Tx, target: Tx): Promise<boolean> {
  if ((await findKekFingerprint(target)) !== vault.fingerprint) return false;
  const seq = (await readPosition(source, vault)).audit + 1;
  const record = await target.selectFrom('audit').select('action').where('seq', '=', seq).executeTakeFirst();
  return record?.action === ACTION;
}

/**
 * Returns a checksum for each table. It is the sum of the rows' digests, because the two databases return rows in
 * different orders.
 */
async function digestTables(tx: Tx): Promise<ReadonlyMap<string, bigint>> {
  const sums = new Map<string, bigint>();
  for await (const { table, rows } of readTables(tx)) {
    for (const row of rows) {
      const values = Object.values(row).map((value) => (value instanceof Uint8Array ? [encodeHex(value)] : value));
      const digest = createHash('sha256').update(JSON.stringify(values)).digest();
      sums.set(table, (sums.get(table) ?? 0n) + digest.readBigUInt64BE());
    }
  }
  return sums;
}
