/**
 * A query result cache for the SQLite backend. It covers the two tables that grow with the history of rotations. A
 * query opts in by ending with `keptUntilChanged(table)`, and `SqliteDatabase` then answers repetitions of that query
 * from memory until the table may have changed.
 */
import { type RawBuilder, sql } from 'kysely';

const TABLES = ['secret_versions', 'rotations'] as const;
type Table = (typeof TABLES)[number];

/** A cached result is read again after this many uses, because the cache would otherwise hide damage to the file. */
export const MOST_USES = 200;
/** The maximum number of cached results per table. A limit is needed because operators choose some query parameters. */
const MOST_RESULTS = 2_000;

/**
 * Returns an SQL comment that marks a query as cacheable. Append it to a query that reads only `table`. All callers of
 * that query share the same row objects, and must not modify them.
 */
export function keptUntilChanged(table: Table): RawBuilder<unknown> {
  return sql.raw(markOf(table));
}

const markOf = (table: Table): string => `/* kept until ${table} changes */`;

/** Returns the table that `keptUntilChanged` has marked in this query, or `undefined` if the query is not cacheable. */
export function keptTableOf(query: string): Table | undefined {
  return TABLES.find((table) => query.endsWith(markOf(table)));
}

/**
 * Returns the cached tables that a statement may change. Searching the statement for their names is enough, because no
 * trigger or foreign key writes to these tables.
 */
export function listChangedTables(statement: string): readonly Table[] {
  if (/^\s*(?:select|begin|commit)\b/i.test(statement)) return [];
  return /^\s*(?:insert|update|delete)\b/i.test(statement)
    ? TABLES.filter((table) => statement.includes(table))
    : TABLES;
}

/** The cached query results of one SQLite connection. */
export class KeptRows {
  readonly #byTable = new Map<Table, Map<string, { readonly rows: unknown[]; uses: number }>>();
  #dataVersion: unknown;

  /**
   * Returns the cached rows for `key`, or calls `select` and caches its result. `dataVersion` must change whenever
   * another connection has committed, which clears the whole cache.
   */
  read(table: Table, key: string, dataVersion: unknown, select: () => unknown[]): unknown[] {
    if (dataVersion !== this.#dataVersion) this.forget();
    this.#dataVersion = dataVersion;
    const results = this.#byTable.get(table) ?? new Map<string, { readonly rows: unknown[]; uses: number }>();
    const known = results.get(key);
    if (known !== undefined && known.uses < MOST_USES) {
      known.uses += 1;
      return known.rows;
    }
    const rows = select();
    if (results.size >= MOST_RESULTS) results.clear();
    this.#byTable.set(table, results.set(key, { rows, uses: 1 }));
    return rows;
  }

  /** Drops the cached results of `tables`, by default of all tables. */
  forget(tables: readonly Table[] = TABLES): void {
    for (const table of tables) this.#byTable.delete(table);
  }
}
