/**
 * Implements `hub rotate-kek`, which replaces the key-encryption key (KEK), the key that encrypts the secrets in the
 * hub's database. All replicas must be stopped. The command writes the new key file, and converts three things to the
 * new key: the database, the trust record (a file that records evictions and other trust changes), and the checkpoint
 * (the hub's automatic copy of the database).
 *
 * Each step is atomic and skips what already uses the new key. Repeating the command therefore completes it, also on
 * another replica.
 */

import { equalBytes } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { sql } from 'kysely';
import { createTrustStorage, exists, listOldCopies, removeFile } from '../../adapters/files.ts';
import { findGitWorkTree } from '../../adapters/key-location.ts';
import { encodeKeyFile, type KeyFile, readKeyFile, writeNextKek } from '../../adapters/key-source.ts';
import { asWriteError } from '../../adapters/large-files.ts';
import { auditChange, hubActor, keepAuditTree } from '../../audit/audit.ts';
import { readBackupFile, writeBackupFile } from '../../continuity/backup-file/backup-file.ts';
import { decodeIfValid } from '../../continuity/trust-record/trust-record-file.ts';
import { assertKek, findKekFingerprint } from '../../database/meta.ts';
import { readSchemaVersion, schemaVersion } from '../../database/migrate.ts';
import { openDatabase } from '../../database/open-database.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { createNextKek, createVault, type KeyChange } from '../../database/vault.ts';
import type { HubStorage } from '../back-up/back-up.ts';
import { assertSqliteExists } from '../back-up/migrate-database.ts';
import { type KmsOptions, NO_KMS, type PreparedKeyFile, prepareKeyFile } from './prepare-key-file.ts';
import { rekeyRow, rekeyTables, rekeyTrustRecord } from './rekey-rows.ts';

export interface KekRotationResult {
  readonly kekFile: string;
  readonly newKekFile: string;
  /** Whether the new key file already existed, so that the command did not create the key. */
  readonly usedExistingKey: boolean;
  /** The number of converted rows, or `null` if the database already used the new key. */
  readonly rows: number | null;
  /** Earlier copies of the database in the data directory. The command does not change them. */
  readonly oldCopies: readonly string[];
  /** The KMS key that wraps the new key, if any. */
  readonly kms?: string;
  /** Present if this run created a recovery key. */
  readonly recoveryKeyFile?: string;
}

const ACTION = 'hub.kek_rotated';

/**
 * Converts the hub's data to the key in `newKekFile`, and creates that file if it does not exist. Throws
 * `kek_rotation_refused`, `key_in_git_work_tree`, `hub_missing`, or `database_in_use` if a replica is running.
 *
 * `confirmExisting` is called before the database is converted to a key that this run did not create, or with the file
 * name before an existing recovery key is used. It throws to refuse.
 */
export async function rotateKek(
  storage: HubStorage,
  newKekFile: string,
  confirmExisting?: (file?: string) => Promise<void>,
  options: KmsOptions = {},
): Promise<KekRotationResult> {
  const { paths, random, database } = storage;
  if (database === undefined) assertSqliteExists(paths);
  const { db, close } = await openDatabase(paths.database, { ...storage, create: false });
  try {
    if ((await findKekFingerprint(db)) === undefined) throw new RollcallError('hub_missing');
    const isNew = !exists(newKekFile);
    const next: PreparedKeyFile = await (isNew
      ? createNext(storage, newKekFile, options)
      : readNext(newKekFile, options));
    const keys = { from: storage.vault, to: createVault(next.kek, random) };
    assertNewKey(storage, keys, newKekFile);
    const record = await prepareTrustRecord(keys, paths.trustRecord);
    // Ask first, because anyone who had the old key can plant a valid new key file.
    if (!isNew && (await findKekFingerprint(db)) !== keys.to.fingerprint) await confirmExisting?.();
    const { recoveryKeyFile } = options;
    if (isNew && recoveryKeyFile !== undefined && !next.writeRecoveryKey) await confirmExisting?.(recoveryKeyFile);
    const rows = await transact(db, async (tx) => {
      if ((await findKekFingerprint(tx)) === keys.to.fingerprint) return null;
      const count = await rotateDatabase(storage, tx, keys, next);
      await next.writeRecoveryKey?.();
      // The key is on the disk before the commit. A rerun writes it again, in case the first run did not sync it.
      await writeNextKek(newKekFile, encodeKeyFile(next), paths.kek);
      return count;
    });
    if (record !== undefined) await createTrustStorage(paths.trustRecord).write(record);
    await rekeyCheckpoint(storage, keys, next);
    if (database === undefined) {
      // The copy that `vacuum` makes may not fit into memory.
      await sql`pragma temp_store = FILE`.execute(db);
      // Free pages and the WAL still contain values that the old key decrypts.
      await sql`vacuum`.execute(db);
      await sql`pragma wal_checkpoint(truncate)`.execute(db);
    }
    return {
      kekFile: paths.kek,
      newKekFile,
      usedExistingKey: !isNew,
      rows,
      oldCopies: listOldCopies(paths.dir),
      ...(next.wrapped && { kms: next.wrapped.kms }),
      ...(next.writeRecoveryKey && recoveryKeyFile !== undefined && { recoveryKeyFile }),
    };
  } finally {
    await close();
  }
}

async function createNext(storage: HubStorage, newKekFile: string, options: KmsOptions): Promise<PreparedKeyFile> {
  const { paths, random } = storage;
  const { kek, wrapped } = storage.keyFile ?? (await readKeyFile(paths.kek));
  const { kms = wrapped?.kms ?? NO_KMS, recoveryKeyFile } = options;
  if (recoveryKeyFile !== undefined) {
    if (kms === NO_KMS) throw refused('only a key in a KMS has a recovery key', 'Add --kms URI.');
    const hint = 'Pass --recovery-key-file with a path of its own, outside the data directory.';
    if (recoveryKeyFile === newKekFile) throw refused('both keys would be in the same file', hint);
    assertSafeLocation(storage, recoveryKeyFile, hint);
  }
  return prepareKeyFile(createNextKek(kek, random), options, random, wrapped);
}

/** Reads an existing new key file. Throws `kek_rotation_refused` if it does not match `--kms`. */
async function readNext(file: string, { kms }: KmsOptions): Promise<KeyFile> {
  const next = await readKeyFile(file);
  if (kms === undefined || kms === (next.wrapped?.kms ?? NO_KMS)) return next;
  throw refused('the existing key file does not match --kms', 'Pass --new-kek-file with a path that does not exist.');
}

function assertSafeLocation({ paths }: HubStorage, file: string, hint: string): void {
  const repository = findGitWorkTree(file);
  if (repository !== undefined) throw new RollcallError('key_in_git_work_tree', { file, repository, hint });
  if (file.startsWith(`${paths.dir}/`)) throw refused('the new key would be in the data directory', hint);
}

function assertNewKey(storage: HubStorage, { from, to }: KeyChange, file: string): void {
  const hint = 'Pass --new-kek-file with a path that does not exist, outside the data directory.';
  assertSafeLocation(storage, file, hint);
  if (from.fingerprint === to.fingerprint) throw refused('both files contain the same key', hint);
  const sample = new Uint8Array();
  if (!equalBytes(from.digest(sample), to.digest(sample)))
    throw refused('the new key file was not created by `rollcall hub rotate-kek` for this hub', hint);
}

async function rotateDatabase(
  { database, clock }: HubStorage,
  tx: Tx,
  keys: KeyChange,
  { wrapped }: KeyFile,
): Promise<number> {
  await assertKek(tx, keys.from);
  if ((await readSchemaVersion(tx)) !== schemaVersion)
    throw refused(
      'the database has the schema of a different Rollcall version',
      'Start and stop the hub with this version first.',
    );
  if (database !== undefined) await assertNoReplica(tx, database);
  const earlier = await tx.selectFrom('audit').select('details').where('action', '=', ACTION).execute();
  if (earlier.some(({ details }) => details.includes(keys.to.fingerprint)))
    throw refused('the hub has used the new key before', 'Pass --new-kek-file with a path that does not exist.');
  const rows = await rekeyTables(tx, keys);
  keepAuditTree(tx, keys.to);
  const details = { from: keys.from.fingerprint, to: keys.to.fingerprint, rows, ...(wrapped && { kms: wrapped.kms }) };
  await auditChange({ clock }, tx, hubActor, ACTION, 'hub', details);
  return rows;
}

/**
 * Throws `database_in_use` if any replica has a row. A replica deletes its row when it stops. The row of a crashed
 * replica counts too, because it looks like that of a paused one.
 */
async function assertNoReplica(tx: Tx, database: string): Promise<void> {
  const rows = await tx.selectFrom('replicas').select('name').orderBy('name').execute();
  if (rows.length === 0) return;
  const hint =
    'Stop every replica. A replica that has crashed still counts as running. To clear its record, run any replica for a minute, and then stop it.';
  throw new RollcallError('database_in_use', { database, replicas: rows.map(({ name }) => name).join(', '), hint });
}

/**
 * Returns the trust record under the new key, or `undefined` if the file already uses that key. Throws
 * `kek_rotation_refused` if the file is missing or neither key verifies it.
 */
async function prepareTrustRecord(keys: KeyChange, file: string): Promise<Uint8Array | undefined> {
  const bytes = await createTrustStorage(file).read();
  if (bytes !== undefined && decodeIfValid(keys.to, bytes)) return undefined;
  if (bytes !== undefined && decodeIfValid(keys.from, bytes)) return rekeyTrustRecord(keys, bytes);
  throw refused(
    `the trust record ${file} is missing, damaged, or protected by a different key`,
    'Check --kek-file and --trust-record. If the record is lost, start the hub and run `rollcall hub accept-restore`.',
  );
}

/**
 * Converts the checkpoint to the new key, or deletes it if it is damaged. The file is converted instead of being
 * written anew, because it may be newer than a restored database.
 */
async function rekeyCheckpoint({ paths, random }: HubStorage, keys: KeyChange, keyFile: KeyFile): Promise<void> {
  const file = paths.checkpoint;
  try {
    removeFile(`${file}.partial`);
    if (!exists(file)) return;
    const old = await readBackupFile(file, { vault: keys.from, random });
    async function* pages() {
      for await (const { table, rows } of old.pages())
        yield { table, rows: rows.map((row) => rekeyRow(keys, table, row)) };
    }
    await writeBackupFile(file, { vault: keys.to, random, keyFile }, { ...old, pages });
  } catch (error) {
    if (isRollcallError(error, 'kek_wrong')) return;
    if (!isRollcallError(error, 'backup_corrupt') && !isRollcallError(error, 'store_unreadable'))
      throw asWriteError(file, error);
    // Delete a damaged checkpoint, because the old key still decrypts parts of it. The hub writes a new one when it
    // starts.
    removeFile(file);
  }
}

function refused(reason: string, hint: string): RollcallError {
  return new RollcallError('kek_rotation_refused', { reason, hint });
}
