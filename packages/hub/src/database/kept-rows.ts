/** Lets SQLite answer a repeated query of a table that grows with the history from memory, until that table changes. */
import { type RawBuilder, sql } from 'kysely';

const TABLES = ['secret_versions', 'rotations'] as const;
type Table = (typeof TABLES)[number];

/** The memory cannot see damage to the file, so the rows are read again after this many uses. */
export const MOST_USES = 200;
/** For each table. Operators choose some of the parameters. */
const MOST_RESULTS = 2_000;

/** Ends a query that reads only this table. Its callers share the rows, and must not change them. */
export function keptUntilChanged(table: Table): RawBuilder<unknown> {
  return sql.raw(markOf(table));
}

const markOf = (table: Table): string => `/* kept until ${table} changes */`;

export function keptTableOf(query: string): Table | undefined {
  return TABLES.find((table) => query.endsWith(markOf(table)));
}

/** The tables that a statement may change. No trigger and no foreign key writes to one of them. */
export function listChangedTables(statement: string): readonly Table[] {
  if (/^\s*(?:select|begin|commit)\b/i.test(statement)) return [];
  return /^\s*(?:insert|update|delete)\b/i.test(statement)
    ? TABLES.filter((table) => statement.includes(table))
    : TABLES;
}

/** Of one connection. */
export class KeptRows {
  readonly #byTable = new Map<Table, Map<string, { readonly rows: unknown[]; uses: number }>>();
  #dataVersion: unknown;

  /** `dataVersion` must differ after another connection has committed. */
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

  forget(tables: readonly Table[] = TABLES): void {
    for (const table of tables) this.#byTable.delete(table);
  }
}
