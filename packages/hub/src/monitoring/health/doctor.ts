/**
 * Collects the facts about a hub that `rollcall doctor` needs, without changing anything: its files, its database and,
 * if the hub is running, its status. `evaluate-hub.ts` turns these facts into findings. SQLite creates files next to a
 * WAL database even for a reader, so the database of a stopped hub is read from a temporary copy.
 */

import { parseHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type HubRootFileJson, type HubStatusAnswer, routes } from '@rollcall/protocol';
import { codeOf, freeBytes, readFileInfo, whyUnwritable } from '@rollcall/protocol/adapters/file-info';
import type { HubDiagnosis, PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { Kysely } from 'kysely';
import { certificateRootPath, type HubPaths, recoveryKeyPath } from '../../adapters/hub-paths.ts';
import { askSocket, exists, readWhole, withCopy } from '../../adapters/inspect-files.ts';
import { locateOfflineKey } from '../../adapters/key-location.ts';
import { hubUserId } from '../../adapters/process.ts';
import { findKekFingerprint } from '../../database/meta.ts';
import { oldestHub, readSchema, schemaVersion } from '../../database/migrate.ts';
import { type DatabaseOptions, openPostgresAt } from '../../database/open-database.ts';
import type { Db, Schema } from '../../database/schema.ts';
import { createSqliteDialect, SqliteDatabase } from '../../database/sqlite-database.ts';
import { whyUnreadable } from './database-contents.ts';
import type { ObservedHub, StoredState } from './evaluate-hub.ts';
import { examineKek, type KekHolder } from './examine-kek.ts';
import { toHubRootJson } from './hub-status.ts';

/**
 * Returns the facts about the hub whose data directory is `dir`. A database that cannot be read is reported in the
 * result, and does not cause a rejection.
 */
export async function observeHub(
  dir: string,
  paths: HubPaths,
  options: DatabaseOptions,
  nowMs: number,
): Promise<ObservedHub> {
  const running = await askSocket<HubStatusAnswer>(
    paths.operatorSocket,
    routes.hubStatus.path,
    limits.headersTimeoutMs,
  );
  const diagnosis = running?.checks.some(({ name }) => name === 'kms')
    ? await askSocket<HubDiagnosis>(paths.operatorSocket, routes.diagnoseHub.path, limits.operatorCallMs)
    : null;
  const { holder, kekProblem, isKekUnchecked, checks = [] } = await examineKek(paths.kek, diagnosis?.wrappedKek);
  const url = options.database;
  const offlineKeyPath = locateOfflineKey(paths);
  const isLocked = exists(dir) && isLockHeld(`${paths.database}.lock`);
  const stored = await (url === undefined
    ? inspectSqlite(paths.database, isLocked, holder)
    : inspectPostgres(url, options, holder)
  ).catch(asUnreadable);
  return {
    dir,
    kekPath: paths.kek,
    offlineKeyPath,
    uid: hubUserId(readFileInfo(dir)),
    directory: readFileInfo(dir),
    directoryUnwritable: whyUnwritable(dir),
    databaseUrl: url ?? null,
    database: readFileInfo(paths.database),
    kek: readFileInfo(paths.kek),
    offlineKey: readFileInfo(offlineKeyPath),
    recoveryKey: readFileInfo(recoveryKeyPath(offlineKeyPath)),
    certificateRoot: readFileInfo(certificateRootPath(offlineKeyPath)),
    socket: readFileInfo(paths.operatorSocket),
    hubRootFile: readFileInfo(paths.hubRoot),
    socketPathBytes: Buffer.byteLength(paths.operatorSocket),
    freeBytes: freeBytes(dir),
    nowMs,
    kekFingerprint: holder?.fingerprint ?? null,
    kekProblem,
    isKekUnchecked,
    hubRoot: readHubRoot(paths.hubRoot),
    isLocked,
    stored,
    running,
    platforms: [...checks, ...(diagnosis?.platforms ?? uncheckedSigningKey(stored))],
  };
}

/** Returns an `unchecked` result for the CA's key if it is in a KMS. Used when no running hub has tested that key. */
function uncheckedSigningKey(stored: DatabaseState): PlatformCheck[] {
  const platform = stored.state === 'read' ? stored.contents?.signingKey : undefined;
  return platform === undefined
    ? []
    : [{ platform, action: 'sign', result: 'unchecked', reason: 'the hub did not run the check' }];
}

function readHubRoot(path: string): HubRootFileJson | null {
  try {
    return toHubRootJson(parseHubRootFile(readWhole(path)));
  } catch {
    return null;
  }
}

/**
 * Returns whether a hub is running. A running hub holds an exclusive lock on this SQLite file, even with PostgreSQL, so
 * that reading the file fails.
 */
function isLockHeld(lock: string): boolean {
  let database: SqliteDatabase | undefined;
  try {
    database = new SqliteDatabase(lock, { readOnly: true, busyTimeoutMs: 0 });
    database.value('select count(*) from sqlite_master');
    return false;
  } catch (error) {
    return codeOf(error) === 'SQLITE_BUSY';
  } finally {
    database?.close();
  }
}

type DatabaseState = ObservedHub['stored'];

async function inspectSqlite(file: string, isLocked: boolean, holder: KekHolder | undefined): Promise<DatabaseState> {
  if (!exists(file)) return { state: 'absent' };
  const read = async (path: string) => {
    const sqlite = new SqliteDatabase(path, { readOnly: true });
    const db: Db = new Kysely<Schema>({ dialect: createSqliteDialect(sqlite) });
    return readStored(db, holder).finally(() => sqlite.close());
  };
  // A running hub has already created SQLite's auxiliary files, so no copy is needed.
  return isLocked ? read(file) : withCopy(file, read);
}

async function inspectPostgres(
  url: string,
  options: DatabaseOptions,
  holder: KekHolder | undefined,
): Promise<DatabaseState> {
  const { db, close } = await openPostgresAt(url, { ...options, lock: false });
  try {
    return await readStored(db, holder);
  } finally {
    await close();
  }
}

function asUnreadable(error: unknown): DatabaseState {
  return { state: 'unreadable', cause: whyUnreadable(error) };
}

/** Reads the schema version and the key's fingerprint. Reads the contents only if both match this program and key. */
async function readStored(db: Db, holder: KekHolder | undefined): Promise<StoredState> {
  const schema = await readSchema(db);
  // A newer schema that is compatible with this program needs no action.
  const version = oldestHub(schema) <= schemaVersion ? Math.min(schema.version, schemaVersion) : schema.version;
  const kekFingerprint = (await findKekFingerprint(db)) ?? null;
  const canRead = version === schemaVersion && holder !== undefined && holder.fingerprint === kekFingerprint;
  const contents = canRead ? await holder.readContents(db) : null;
  return { state: 'read', schema: version, knownSchema: schemaVersion, kekFingerprint, contents };
}
