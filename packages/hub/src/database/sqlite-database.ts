/**
 * The hub's SQLite backend. It wraps Node's built-in SQLite, and adds a cache of prepared statements, a cache of some
 * query results (see `kept-rows.ts`), SQLite's own error codes such as `SQLITE_FULL`, and a dialect for Kysely.
 */
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import {
  CompiledQuery,
  type DatabaseConnection,
  type Dialect,
  SqliteDialect,
  SqliteDriver,
  type SqliteStatement,
  type TransactionSettings,
} from 'kysely';
import { KeptRows, keptTableOf, listChangedTables } from './kept-rows.ts';

export interface SqliteOptions {
  /** If `true`, opening a missing file fails instead of creating a new database. */
  readonly mustExist?: boolean;
  readonly readOnly?: boolean;
  /** How long a statement waits for a lock of another process. */
  readonly busyTimeoutMs?: number;
}

/** One synchronous connection to an SQLite file. The constructor opens the file. */
export class SqliteDatabase {
  readonly #database: DatabaseSync;
  readonly #prepared = new Map<string, SqliteStatement>();
  readonly #kept = new KeptRows();
  #dataVersion: StatementSync | undefined;

  constructor(file: string, { mustExist = false, readOnly = false, busyTimeoutMs = 5_000 }: SqliteOptions = {}) {
    const location = mustExist && !readOnly ? `${pathToFileURL(file)}?mode=rw` : file;
    this.#database = withSqliteCode(() => new DatabaseSync(location, { readOnly, timeout: busyTimeoutMs }));
  }

  get isTransaction(): boolean {
    return this.#database.isTransaction;
  }

  /** Runs one or more statements that return no rows, and clears both caches. */
  exec(sql: string): void {
    this.#prepared.clear();
    this.#kept.forget();
    withSqliteCode(() => this.#database.exec(sql));
  }

  /** Runs a query and returns the first column of its first row, or `undefined` if there are no rows. */
  value(sql: string): unknown {
    return Object.values(this.prepare(sql).all([])[0] ?? {})[0];
  }

  /** Returns the prepared statement for `sql`, from the cache if possible. */
  prepare(sql: string): SqliteStatement {
    // Prepared statements cache the names of their columns, which a schema change can make outdated.
    if (SCHEMA_CHANGE.test(sql)) this.#prepared.clear();
    const known = this.#prepared.get(sql);
    if (known !== undefined) return known;
    // Bulk statements differ by row count, so the cache could otherwise grow without limit.
    if (this.#prepared.size >= MAX_PREPARED) this.#prepared.clear();
    const statement = this.#withKeptRows(sql, toStatement(withSqliteCode(() => this.#database.prepare(sql))));
    this.#prepared.set(sql, statement);
    return statement;
  }

  /**
   * Wraps a statement so that it uses the result cache if it is marked as cacheable, and invalidates it if it writes.
   */
  #withKeptRows(sql: string, statement: SqliteStatement): SqliteStatement {
    const cachedTable = keptTableOf(sql);
    const changed = listChangedTables(sql);
    const execute = <Result>(act: () => Result): Result => {
      this.#kept.forget(changed);
      try {
        return act();
      } catch (error) {
        // SQLite may have rolled back by itself.
        this.#kept.forget();
        throw error;
      }
    };
    const all = (parameters: readonly unknown[]): unknown[] => {
      if (cachedTable === undefined) return statement.all(parameters);
      this.#dataVersion ??= withSqliteCode(() => this.#database.prepare('pragma data_version'));
      const version = withSqliteCode(() => this.#dataVersion?.get()?.['data_version']);
      return this.#kept.read(cachedTable, JSON.stringify(parameters) + sql, version, () => statement.all(parameters));
    };
    return {
      reader: statement.reader,
      all: (parameters) => execute(() => all(parameters)),
      run: (parameters) => execute(() => statement.run(parameters)),
      iterate: (parameters) => execute(() => statement.iterate(parameters)),
    };
  }

  /** Returns the whole database in the format of its file. */
  serialize(): Uint8Array {
    return this.#database.serialize();
  }

  /** Replaces the whole database with `image`, which is in the format that `serialize` returns. */
  deserialize(image: Uint8Array): void {
    this.#prepared.clear();
    this.#kept.forget();
    this.#dataVersion = undefined;
    withSqliteCode(() => this.#database.deserialize(image));
  }

  close(): void {
    this.#database.close();
  }
}

/**
 * Returns a Kysely dialect for `database`. Its transactions take the write lock when they begin, unless they are
 * read-only.
 */
export function createSqliteDialect(database: SqliteDatabase): Dialect {
  const dialect = new SqliteDialect({ database });
  return {
    createAdapter: () => dialect.createAdapter(),
    createQueryCompiler: () => dialect.createQueryCompiler(),
    createIntrospector: (db) => dialect.createIntrospector(db),
    createDriver: () => new Driver(database),
  };
}

/**
 * Kysely's SQLite driver, with `begin immediate` for write transactions, and without a redundant rollback. On a full
 * disk, SQLite rolls back by itself. A second rollback would fail with "no transaction is active", and Kysely would
 * report that error instead of `SQLITE_FULL`.
 */
class Driver extends SqliteDriver {
  readonly #database: SqliteDatabase;

  constructor(database: SqliteDatabase) {
    super({ database });
    this.#database = database;
  }

  override async beginTransaction(connection: DatabaseConnection, settings?: TransactionSettings): Promise<void> {
    await connection.executeQuery(
      CompiledQuery.raw(settings?.accessMode === 'read only' ? 'begin' : 'begin immediate'),
    );
  }

  override async rollbackTransaction(connection: DatabaseConnection): Promise<void> {
    if (this.#database.isTransaction) await super.rollbackTransaction(connection);
  }
}

const MAX_PREPARED = 500;
const SCHEMA_CHANGE = /^\s*(?:alter|drop) /i;

type NamesOf = (columns: number) => readonly string[];

function toStatement(statement: StatementSync): SqliteStatement {
  const bind = (parameters: readonly unknown[]) => parameters as SQLInputValue[];
  const readNames = (): string[] => statement.columns().map(({ name }) => name);
  let names = readNames();
  const namesOf: NamesOf = (count) => {
    // A rollback or another process can add or remove a column.
    if (count !== names.length) names = readNames();
    return names;
  };
  return {
    reader: names.length > 0,
    all: (parameters) => withSqliteCode(() => readAll(statement, bind(parameters), namesOf)),
    run: (parameters) => withSqliteCode(() => statement.run(...bind(parameters))),
    iterate: (parameters) => iterateRows(statement, bind(parameters)),
  };
}

function* iterateRows(statement: StatementSync, parameters: SQLInputValue[]): IterableIterator<unknown> {
  try {
    yield* statement.iterate(...parameters);
  } catch (error) {
    throw setSqliteCode(error);
  }
}

/**
 * Returns all rows of the query. An integer that is too large for JavaScript becomes NaN, so that only the MAC of its
 * row is invalid, and the other rows can still be read.
 */
function readAll(statement: StatementSync, parameters: SQLInputValue[], namesOf: NamesOf): unknown[] {
  try {
    return readRows(statement, parameters, namesOf);
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_OUT_OF_RANGE') throw error;
  }
  statement.setReadBigInts(true);
  try {
    return statement.all(...parameters).map((row) => {
      return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, toNumber(value)]));
    });
  } finally {
    statement.setReadBigInts(false);
  }
}

/**
 * Reads the rows as arrays and builds plain objects from them. Node's own row objects are hash tables, which take twice
 * as long to create and are slow to read.
 */
function readRows(statement: StatementSync, parameters: SQLInputValue[], namesOf: NamesOf): unknown[] {
  statement.setReturnArrays(true);
  try {
    const rows = statement.all(...parameters) as unknown as unknown[][];
    const names = rows[0] === undefined ? [] : namesOf(rows[0].length);
    return rows.map((values) => {
      const row: Record<string, unknown> = {};
      for (let index = 0; index < names.length; index += 1) row[names[index] as string] = values[index];
      return row;
    });
  } finally {
    statement.setReturnArrays(false);
  }
}

function toNumber(value: unknown): unknown {
  if (typeof value !== 'bigint') return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : Number.NaN;
}

/** The result codes that callers check, by their number in sqlite3.h. */
const resultCodes: ReadonlyMap<number, string> = new Map([
  [1, 'SQLITE_ERROR'],
  [5, 'SQLITE_BUSY'],
  [6, 'SQLITE_LOCKED'],
  [8, 'SQLITE_READONLY'],
  [10, 'SQLITE_IOERR'],
  [11, 'SQLITE_CORRUPT'],
  [13, 'SQLITE_FULL'],
  [14, 'SQLITE_CANTOPEN'],
  [19, 'SQLITE_CONSTRAINT'],
  [26, 'SQLITE_NOTADB'],
]);

function withSqliteCode<T>(act: () => T): T {
  try {
    return act();
  } catch (error) {
    throw setSqliteCode(error);
  }
}

/** Sets the error's `code` to the name of SQLite's result code, because Node uses one code for all SQLite errors. */
function setSqliteCode(error: unknown): unknown {
  const { errcode } = error as { errcode?: number };
  if (errcode === undefined) return error;
  // The low byte is the result code. The other bits contain details.
  return Object.assign(error as Error, { code: resultCodes.get(errcode & 0xff) ?? 'SQLITE_OTHER' });
}
