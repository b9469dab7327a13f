/**
 * Reads and writes whole tables, in pages, to copy the hub's database (for example, into or out of a backup). It does
 * not need to know the columns, so it works with every schema version, on both SQLite and PostgreSQL.
 */

import { subtreesOf } from '@rollcall/core/audit';
import { limits } from '@rollcall/core/limits';
import { Kysely, PostgresAdapter, sql } from 'kysely';
import { blockOf } from './audit-blocks.ts';
import { type DatabaseOptions, openPostgresAt } from './open-database.ts';
import type { Db, Schema, Tx } from './schema.ts';
import { createSqliteDialect, SqliteDatabase } from './sqlite-database.ts';
import { readSnapshot } from './transaction.ts';

export type Row = Readonly<Record<string, string | number | null | Uint8Array>>;

export interface Page {
  readonly table: string;
  readonly rows: readonly Row[];
}

/**
 * Runs `read` on a consistent snapshot, and returns its result. Reads the PostgreSQL database in `options` if there is
 * one, and otherwise the SQLite `file`. Uses a separate connection, so that a running hub does not have to wait.
 */
export async function withSnapshot<T>(
  file: string,
  options: DatabaseOptions,
  read: (tx: Tx) => Promise<T>,
): Promise<T> {
  const { database, databasePasswordFile } = options;
  const db =
    database === undefined
      ? new Kysely<Schema>({ dialect: createSqliteDialect(new SqliteDatabase(file, { readOnly: true })) })
      : (await openPostgresAt(database, { databasePasswordFile, lock: false })).db;
  try {
    return await readSnapshot(db, read);
  } finally {
    await db.destroy();
  }
}

/**
 * The order in which to fill tables; the default is 0. Foreign keys point to the first three, so they come first.
 * `changes` comes last, because triggers write to it while other tables are filled.
 */
const insertOrder: Readonly<Record<string, number>> = { hosts: -1, secrets: -1, releases: -1, changes: 1 };

/** Returns the names of all tables except `schema_version`, in an order in which they can be filled. */
export async function listTables(db: Db): Promise<readonly string[]> {
  const query = isPostgres(db)
    ? sql<{ name: string }>`select tablename as name from pg_tables where schemaname = current_schema() order by 1`
    : sql<{ name: string }>`select name from sqlite_schema where type = 'table' and name not like 'sqlite%' order by 1`;
  return (await query.execute(db)).rows
    .map(({ name }) => name)
    .filter((name) => name !== 'schema_version')
    .sort((a, b) => (insertOrder[a] ?? 0) - (insertOrder[b] ?? 0));
}

/** The page size for `release_pieces`, whose rows are about a thousand times larger than other rows. */
const PIECES_PER_PAGE = 8;

/**
 * Yields the rows of all tables in pages. Skips the `omitted` tables, the table `replicas` (which lists running
 * processes), and the audit records up to the number `auditAfter`. A few of those audit records are included anyway,
 * because proofs for later records need their hashes.
 */
export async function* readTables(tx: Tx, auditAfter = 0, omitted: readonly string[] = []): AsyncGenerator<Page> {
  const hashed = [0, ...subtreesOf(0, auditAfter).map(({ end }) => end)];
  const isKept = (seqs: readonly number[]) =>
    sql<boolean>`seq > ${sql.lit(auditAfter)} or seq in (${sql.join(seqs.map((seq) => sql.lit(seq)))})`;
  const filters = new Map([
    ['audit', isKept(hashed)],
    ['audit_blocks', isKept(hashed.map(blockOf))],
  ]);
  for (const table of await listTables(tx)) {
    if (table === 'replicas' || omitted.includes(table)) continue;
    const size = table === 'release_pieces' ? PIECES_PER_PAGE : limits.storeBatchRows;
    const all = tx.selectFrom(table as 'audit').selectAll();
    const filter = filters.get(table);
    const query = filter === undefined ? all : all.where(filter).orderBy('seq');
    const pages = isPostgres(tx) ? fetchPages(tx, query.compile().sql, size) : inPages(query.stream(), size);
    for await (const rows of pages) yield { table, rows };
  }
}

/** Inserts a page that `readTables` has produced. */
export async function insertPage(tx: Tx, { table, rows }: Page): Promise<void> {
  if (rows.length > 0)
    await tx
      .insertInto(table as keyof Schema)
      .values(rows as never)
      .execute();
}

async function* fetchPages(tx: Tx, select: string, size: number): AsyncGenerator<Row[]> {
  await sql`declare pages no scroll cursor for ${sql.raw(select)}`.execute(tx);
  while (true) {
    const { rows } = await sql<Row>`fetch ${sql.lit(size)} from pages`.execute(tx);
    if (rows.length === 0) break;
    yield rows;
  }
  await sql`close pages`.execute(tx);
}

async function* inPages(rows: AsyncIterable<Row>, size: number): AsyncGenerator<Row[]> {
  const page: Row[] = [];
  for await (const row of rows) {
    if (page.push(row) === size) yield page.splice(0);
  }
  if (page.length > 0) yield page;
}

function isPostgres(db: Db): boolean {
  return db.getExecutor().adapter instanceof PostgresAdapter;
}
