/**
 * Reads large tables in pages. A single statement for 30,000 rows, and the check of their MACs, would delay every
 * heartbeat by a second.
 */
import { limits } from '@rollcall/core/limits';
import { type SelectQueryBuilder, sql } from 'kysely';
import type { Schema } from './schema.ts';

/**
 * Returns the results of `open` for each row, ordered by `key`. The columns of `key` must be unique together and must
 * never change. `query` must have no order and no limit. Other tasks can run between two pages. Outside of a
 * transaction, a row may therefore be read before or after a concurrent change.
 */
export async function readPages<Table extends keyof Schema, Row, T>(
  query: SelectQueryBuilder<Schema, Table, Row>,
  key: readonly (keyof Row & string)[],
  open: (row: Row) => T,
): Promise<T[]> {
  const opened: T[] = [];
  const columns = key.map((column) => sql.ref(column));
  const page = columns.reduce((ordered, column) => ordered.orderBy(column), query).limit(limits.storeBatchRows);
  let rows = await page.execute();
  while (true) {
    for (const row of rows) opened.push(open(row));
    const last = rows.at(-1);
    if (last === undefined || rows.length < limits.storeBatchRows) return opened;
    const values = key.map((column) => sql.val(last[column]));
    rows = await page.where(sql<boolean>`(${sql.join(columns)}) > (${sql.join(values)})`).execute();
  }
}
