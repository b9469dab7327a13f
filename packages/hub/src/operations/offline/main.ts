/**
 * The entry points of the hub's maintenance commands, which open the database themselves and need no running hub:
 * backup, restore, migration to PostgreSQL, adding a replica, and replacing or recovering the key-encryption key (KEK),
 * which encrypts the secrets in the database. The commands may run as root, so they check the data directory first and
 * give the files that they write back to its owner.
 */

import { lstatSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { SecretBytes } from '@rollcall/core/keys';
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { exists, replaceSmallFile } from '../../adapters/files.ts';
import { assertNoForeignLinks, giveFile } from '../../adapters/foreign-links.ts';
import { chartPaths, type HubPaths, hubPaths } from '../../adapters/hub-paths.ts';
import { readKek, readKeyFile } from '../../adapters/key-source.ts';
import { asWriteError } from '../../adapters/large-files.ts';
import { fromStandardInput, toStandardOutput } from '../../adapters/standard-streams.ts';
import type { BackupSize } from '../../continuity/backup-file/backup-file.ts';
import { asDatabaseError } from '../../database/failures.ts';
import type { DatabaseOptions } from '../../database/open-database.ts';
import { createVault } from '../../database/vault.ts';
import { backUp, type HubStorage } from '../back-up/back-up.ts';
import { assertSqliteExists, type MigrationResult, migrateDatabase } from '../back-up/migrate-database.ts';
import type { KmsOptions } from '../rekey/prepare-key-file.ts';
import { type RecoveredKek, type RecoverOptions, recoverKek } from '../rekey/recover-kek.ts';
import { type KekRotationResult, rotateKek } from '../rekey/rotate-kek.ts';
import { addReplica } from '../replicate/add-replica.ts';
import { type RestoreResult, restore } from '../restore/restore.ts';

export interface StorageOptions extends DatabaseOptions {
  readonly dir: string;
  readonly kekFile?: string | undefined;
  readonly trustRecord?: string | undefined;
}

export interface BackupResult extends BackupSize {
  readonly file: string;
  readonly kekFile: string;
  /**
   * The KMS that protects the key-encryption key, if any. The offline recovery key can then open the backup without it.
   */
  readonly kms?: string;
}

/** Writes a backup to `file`, or to standard output if `file` is `-`. Throws `file_unwritable` if the file exists. */
export function backUpHub(file: string, options: StorageOptions): Promise<BackupResult> {
  return withStorage(options, async (storage) => {
    const { paths, database } = storage;
    if (database === undefined) assertSqliteExists(paths);
    const isPiped = file === '-';
    const write = (to: string): Promise<BackupSize> => backUp(storage, to);
    if (!isPiped && exists(file)) throw new RollcallError('file_unwritable', { file, reason: 'it already exists' });
    const kms = storage.keyFile?.wrapped?.kms;
    return {
      file: isPiped ? file : resolve(file),
      kekFile: paths.kek,
      ...(kms !== undefined && { kms }),
      ...(await (isPiped ? toStandardOutput(write) : write(file))),
    };
  });
}

/**
 * Restores the database from the backup in `file`, or from standard input if `file` is `-`. Unless `backupOnly` is set,
 * it also uses the hub's automatic checkpoint if that is newer.
 */
export function restoreHub(
  file: string,
  options: StorageOptions & { readonly backupOnly?: boolean; readonly chartFile?: string | undefined },
): Promise<RestoreResult> {
  return changeStorage(options, async (storage) => {
    const read = (from: string): Promise<RestoreResult> => restore(storage, from, options.backupOnly === true);
    const result = await (file === '-' ? fromStandardInput(read) : read(file));
    if (options.chartFile) await replaceSmallFile(chartPaths(storage.paths).restored, new Uint8Array(), 0o600);
    return result;
  });
}

type OnPostgres = StorageOptions & { readonly database: string };

/** Moves the hub's data from SQLite to the PostgreSQL database in `options`. */
export function migrateHubDatabase(options: OnPostgres): Promise<MigrationResult> {
  return changeStorage(options, (storage) => migrateDatabase({ ...storage, database: options.database }));
}

/** Sets up a data directory for another replica of the hub that uses this PostgreSQL database, and returns its path. */
export function addHubReplica(options: OnPostgres): Promise<{ readonly dir: string }> {
  return changeStorage(options, async (storage) => {
    await addReplica(storage);
    return { dir: storage.paths.dir };
  });
}

/** Re-encrypts the database with the key-encryption key in `newKekFile`. See `rotateKek`. */
export function rotateHubKek(
  newKekFile: string,
  options: StorageOptions & KmsOptions,
  confirmExisting?: (file?: string) => Promise<void>,
): Promise<KekRotationResult> {
  const wrapping = { kms: options.kms, recoveryKeyFile: options.recoveryKeyFile && resolve(options.recoveryKeyFile) };
  return changeStorage(options, (storage) => rotateKek(storage, resolve(newKekFile), confirmExisting, wrapping));
}

/** Recovers the key-encryption key with the offline recovery key, and writes it to `options.newKekFile`. */
export function recoverHubKek(file: string, options: RecoverOptions): Promise<RecoveredKek> {
  return recoverKek(file, { ...options, newKekFile: resolve(options.newKekFile) }, systemRandom);
}

/**
 * Returns the paths and keys with which to access the hub's data, without opening the database. Unless `kek` is given,
 * the key file must contain the key itself, and not a key that a KMS has encrypted.
 */
export function openStorage(options: StorageOptions, kek?: SecretBytes<'kek'>): HubStorage {
  const { dir, kekFile, trustRecord, database, databasePasswordFile } = options;
  const paths = hubPaths(dir, kekFile, trustRecord);
  const vault = createVault(kek ?? readKek(paths.kek), systemRandom);
  return { paths, vault, database, databasePasswordFile, random: systemRandom, clock: createSystemClock() };
}

/** Reads the key file, runs `task`, and converts file and database errors to Rollcall's error codes. */
async function withStorage<T>(options: StorageOptions, task: (storage: HubStorage) => Promise<T>): Promise<T> {
  // SQLite takes the mode of a new database from the umask.
  process.umask(0o077);
  setLoginScope({ directory: options.dir });
  const keyFile = await readKeyFile(hubPaths(options.dir, options.kekFile).kek);
  const storage = { ...openStorage(options, keyFile.kek), keyFile };
  try {
    return await task(storage);
  } catch (error) {
    throw asWriteError(options.dir, asDatabaseError(error, options.database ?? storage.paths.database));
  }
}

/**
 * Like `withStorage`, for commands that write to the data directory. The directory may belong to another user, so this
 * rejects unsafe links first, and corrects the files' owners afterwards.
 */
function changeStorage<T>(options: StorageOptions, task: (storage: HubStorage) => Promise<T>): Promise<T> {
  return withStorage(options, async (storage) => {
    await assertSafeForRoot(storage.paths.dir);
    assertNoForeignLinks(sqliteFiles(storage.paths.database), process.getuid?.());
    return task(storage).finally(() => fixOwners(storage.paths));
  });
}

function sqliteFiles(database: string): string[] {
  return ['', '-wal', '-shm', '.lock'].map((suffix) => `${database}${suffix}`);
}

/**
 * When running as root, gives each of the hub's files to the owner of its directory. Under systemd, only root can read
 * the key-encryption key, but the hub runs as the owner of its directories.
 */
function fixOwners({ database, hubRoot, trustRecord, checkpoint }: HubPaths): void {
  if (process.getuid?.() !== 0) return;
  for (const file of [...sqliteFiles(database), hubRoot, trustRecord, checkpoint].filter(exists)) {
    const { uid, gid } = statSync(dirname(file));
    if (uid !== 0 && !lstatSync(file).isSymbolicLink()) giveFile(file, { uid, gid });
  }
}
