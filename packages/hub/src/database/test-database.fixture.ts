/** For tests: a new database with the current schema. Uses SQLite unless the test file selects another backend. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kysely, sql } from 'kysely';
import { onTestFinished } from 'vitest';
import { migrate } from './migrate.ts';
import type { Db, Schema } from './schema.ts';
import { type OpenDatabase, openSqlite } from './sqlite.ts';
import { createSqliteDialect, SqliteDatabase } from './sqlite-database.ts';

export interface TestDatabase extends OpenDatabase {
  /** The path of the SQLite file; empty on PostgreSQL. */
  readonly file: string;
  /** Opens the same database again, after `close`. */
  reopen(): Promise<OpenDatabase>;
  /** Opens another connection, like an attacker who can write to the database. It does not check foreign keys. */
  openSecondConnection(): Promise<Db>;
}

/** The code of a violated constraint. */
export const CONSTRAINT: RegExp = /^(?:SQLITE_CONSTRAINT|POSTGRES_23)/;

let create = createOnSqlite;
/** The content of an empty database. Copying it is much faster than running the migrations for each test. */
let migrated: Promise<Uint8Array> | undefined;

/** Selects the database factory for the calling test file. */
export function createTestDatabasesWith(other: () => Promise<TestDatabase>): void {
  create = other;
}

/** The database is deleted after the test. */
export function createTestDatabase(): Promise<TestDatabase> {
  return create();
}

async function createOnSqlite(): Promise<TestDatabase> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-hub-'));
  const file = join(dir, 'hub.db');
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  migrated ??= createMigratedFile(join(dir, 'template.db'));
  writeFileSync(file, await migrated);
  const open = async () => {
    const opened = closeWithTest(await openSqlite(file, { create: false }));
    // These tests never cut the power, and waiting for the disk is a tenth of their time.
    await sql`pragma synchronous = off`.execute(opened.db);
    return opened;
  };
  const openSecondConnection = async () => {
    const sqlite = new SqliteDatabase(file);
    sqlite.exec('pragma foreign_keys = off');
    const otherDb: Db = new Kysely<Schema>({ dialect: createSqliteDialect(sqlite) });
    onTestFinished(() => sqlite.close());
    return otherDb;
  };
  return { ...(await open()), file, reopen: open, openSecondConnection };
}

async function createMigratedFile(file: string): Promise<Uint8Array> {
  const { db, close } = await openSqlite(file, { create: true });
  await migrate(db);
  await close();
  return readFileSync(file);
}

/** Closes the database after the test, unless the test has closed it. */
export function closeWithTest({ db, close }: OpenDatabase): OpenDatabase {
  let closing: Promise<void> | undefined;
  const closeOnce = () => {
    closing ??= close();
    return closing;
  };
  onTestFinished(closeOnce);
  return { db, close: closeOnce };
}
