/**
 * The SQLite backend. It requires WAL, `synchronous=FULL` and a SQLite version without the WAL-reset bug. An exclusive
 * transaction on a second file locks out other hubs. The OS releases that lock when the process exits, even on `kill
 * -9`.
 */
import { RollcallError } from '@rollcall/core/errors';
import { Kysely, type LogEvent } from 'kysely';
import type { Db, Schema } from './schema.ts';
import { createSqliteDialect, SqliteDatabase } from './sqlite-database.ts';

export interface OpenDatabase {
  readonly db: Db;
  /** Whether a query has found a damaged page. Other queries may still succeed. Absent with PostgreSQL. */
  readonly isCorrupt?: () => boolean;
  close(): Promise<void>;
}

const MIN_VERSION = [3, 51, 3];

export async function openSqlite(file: string, options: { readonly create: boolean }): Promise<OpenDatabase> {
  const lock = lockAgainstSecondHub(file);
  try {
    const sqlite = new SqliteDatabase(file, { mustExist: !options.create });
    sqlite.exec('pragma journal_mode = WAL; pragma synchronous = FULL');
    // Otherwise, a statement that writes many rows creates a temporary file for its own rollback.
    sqlite.exec('pragma temp_store = MEMORY');
    // In KiB. With the default of 2 MiB, the keys of 1,000 hosts displace all indexes.
    sqlite.exec('pragma cache_size = -32768');
    // In pages, 16 MB. Each certificate changes several, so the default of 1,000 would copy them back a few times a second.
    sqlite.exec('pragma wal_autocheckpoint = 4000');
    assertDurable(sqlite);
    let isCorrupt = false;
    const log = (event: LogEvent) => {
      isCorrupt ||= event.level === 'error' && (event.error as { code?: string }).code === 'SQLITE_CORRUPT';
    };
    const db: Db = new Kysely<Schema>({ dialect: createSqliteDialect(sqlite), log });
    return {
      db,
      isCorrupt: () => isCorrupt,
      close: async () => {
        await db.destroy();
        lock.close();
      },
    };
  } catch (error) {
    lock.close();
    throw error instanceof RollcallError ? error : new RollcallError('database_unreadable', { file }, { cause: error });
  }
}

/** Throws `database_not_durable` unless committed transactions survive a power failure. */
export function assertDurable(sqlite: SqliteDatabase): void {
  const version = String(sqlite.value('select sqlite_version()'));
  const journal = String(sqlite.value('pragma journal_mode'));
  const synchronous = Number(sqlite.value('pragma synchronous'));
  if (!isAtLeast(version, MIN_VERSION) || journal !== 'wal' || synchronous !== 2) {
    throw new RollcallError('database_not_durable', { version, journal, synchronous });
  }
}

/** Moves all commits into the main file, so that it can be renamed. Fails if another process has it open. */
export function mergeWal(file: string): void {
  const sqlite = new SqliteDatabase(file, { mustExist: true });
  try {
    sqlite.exec('pragma synchronous = FULL; pragma journal_mode = DELETE');
  } catch (cause) {
    if ((cause as { code?: string }).code !== 'SQLITE_BUSY') throw cause;
    const hint =
      'Another program, such as a backup, has the file open. Repeat the command when that program has finished.';
    throw new RollcallError('database_in_use', { file, hint }, { cause });
  } finally {
    sqlite.close();
  }
}

export function lockAgainstSecondHub(database: string): SqliteDatabase {
  const file = `${database}.lock`;
  let lock: SqliteDatabase | undefined;
  try {
    lock = new SqliteDatabase(file, { busyTimeoutMs: 0 });
    lock.exec('begin exclusive');
    return lock;
  } catch (error) {
    lock?.close();
    const busy = (error as { code?: string }).code === 'SQLITE_BUSY';
    throw new RollcallError(busy ? 'database_in_use' : 'database_unreadable', { file }, { cause: error });
  }
}

function isAtLeast(version: string, wanted: readonly number[]): boolean {
  const parts = version.split('.').map(Number);
  for (const [index, want] of wanted.entries()) {
    const have = parts[index] ?? 0;
    if (have !== want) return have > want;
  }
  return true;
}
