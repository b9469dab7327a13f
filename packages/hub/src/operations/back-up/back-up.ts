/**
 * Writes encrypted backups of the hub's database. It is used by `rollcall hub backup`, before a schema migration, and
 * for the checkpoint, which is a recent copy that the hub writes automatically.
 */
import { dirname, join } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { parseHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import { exists, existsAsync } from '../../adapters/files.ts';
import type { HubPaths } from '../../adapters/hub-paths.ts';
import { readRange } from '../../adapters/large-files.ts';
import {
  type BackupKeys,
  type BackupSize,
  type Position,
  readBackupFile,
  writeBackupFile,
} from '../../continuity/backup-file/backup-file.ts';
import { readChangeMark } from '../../database/changes.ts';
import { assertKek, readMeta } from '../../database/meta.ts';
import { type Migration, migrate, migrations, readSchemaVersion } from '../../database/migrate.ts';
import type { DatabaseOptions } from '../../database/open-database.ts';
import type { Db } from '../../database/schema.ts';
import { readTables, withSnapshot } from '../../database/table-rows.ts';
import { transact } from '../../database/transaction.ts';
import type { Vault } from '../../database/vault.ts';
import { convertDatabase } from '../../legacy/convert-database.ts';
import { FIRST_STRICT_SCHEMA, listUpgradedSecrets, markUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';

/** The location of the hub's data, and the keys to read it. */
export interface HubStorage extends BackupKeys, DatabaseOptions {
  readonly paths: HubPaths;
  readonly clock: Clock;
}

/**
 * The tables that backups omit. Uploaded agent releases would make every checkpoint large, and the operator can upload
 * them again.
 */
const RELEASES = ['releases', 'release_pieces'];

/**
 * Writes a backup of a consistent snapshot to `file`, and returns its size. Includes only the newest `auditRecords`
 * audit records. Throws if the key-encryption key does not belong to the database.
 */
export async function backUp(storage: HubStorage, file: string, auditRecords = Infinity): Promise<BackupSize> {
  const { paths, vault, clock } = storage;
  const hubRoot = await readHubRoot(paths.hubRoot);
  return withSnapshot(paths.database, storage, async (tx) => {
    await assertKek(tx, vault);
    const position = await readPosition(tx, vault);
    const auditAfter = Math.max(0, position.audit - auditRecords);
    const header = { createdAtMs: clock.now(), position, auditAfter, hubRoot };
    return writeBackupFile(file, storage, { ...header, pages: () => readTables(tx, auditAfter, RELEASES) });
  });
}

/**
 * Returns the content of the hub-root file, or `null` if the file is missing or invalid. Invalid content is omitted
 * because a backup may run as root, and the hub's user could link this file to one of root's secrets.
 */
async function readHubRoot(file: string): Promise<string | null> {
  if (!(await existsAsync(file))) return null;
  const text = String(await readRange(file, 0, limits.configFileMaxBytes));
  try {
    parseHubRootFile(text);
    return text;
  } catch {
    return null;
  }
}

/**
 * Brings the database schema up to date, and first saves a copy of the data if a migration is needed. If that fails,
 * the function throws and leaves the schema unchanged.
 */
export async function backUpAndMigrate(
  storage: HubStorage,
  db: Db,
  log: Log,
  known: readonly Migration[] = migrations,
): Promise<void> {
  const from = await readSchemaVersion(db);
  if (from === 0 && storage.database === undefined)
    await convertDatabase(db, storage.paths.database, {
      ...storage,
      log,
      isFirstUpgrade: !exists(storage.paths.checkpoint),
    });
  else if (from < known.length) {
    const backup = join(dirname(storage.paths.database), `before-schema-${from + 1}.backup`);
    await backUp(storage, backup);
    log.info('migrating the database schema', { from, to: known.length, backup });
    if (from < FIRST_STRICT_SCHEMA) await keepWarnings(storage, db, log);
  }
  await migrate(db, known);
}

/**
 * Marks the existing secrets as coming from a release in which unverified items only warn, so that the upgrade does not
 * stop their rotations. It does so only if the checkpoint confirms the old schema version. An attacker who can edit the
 * database can lower its schema version, but not the version in the checkpoint.
 */
async function keepWarnings(storage: HubStorage, db: Db, log: Log): Promise<void> {
  const { paths, vault } = storage;
  const checkpoint = await readBackupFile(paths.checkpoint, storage).catch(() => undefined);
  await transact(db, async (tx) => {
    // Another replica may have migrated the database meanwhile.
    if ((await readSchemaVersion(tx)) >= FIRST_STRICT_SCHEMA) return;
    if (checkpoint !== undefined && checkpoint.position.schema < FIRST_STRICT_SCHEMA)
      await markUpgradedSecrets(tx, vault);
    else if ((await listUpgradedSecrets(tx, vault)).length === 0)
      log.warn(
        'no checkpoint confirms that this database comes from an earlier release, so unverified items stop rotations; see the setting `unverified`',
      );
  });
}

/**
 * Returns how far the database has advanced: its schema version, its epoch (which increases after a restore), and its
 * latest audit and change numbers. Throws `database_not_converted` if the database has no schema version.
 */
export async function readPosition(db: Db, vault: Vault): Promise<Position> {
  const schema = await readSchemaVersion(db);
  if (schema === 0) throw new RollcallError('database_not_converted');
  const { audit, changes } = await readChangeMark(db);
  return {
    schema,
    epoch: Number(await readMeta(db, vault, 'epoch')),
    audit,
    changes,
  };
}
