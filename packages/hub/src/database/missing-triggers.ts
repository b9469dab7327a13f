/** Finds dropped triggers. It compares only names, so it does not notice a trigger that was replaced. */
import { PostgresAdapter, sql } from 'kysely';
import { cachedTables } from './migrations/001-first-schema.ts';
import type { Db } from './schema.ts';

const expected = [...cachedTables.map(([table]) => table), 'ceilings']
  .flatMap((table) => [`${table}_insert`, `${table}_update`, `${table}_delete`])
  .concat('leases_update', 'sessions_delete')
  .map((event) => `${event}_is_a_change`);

export async function listMissingTriggers(db: Db): Promise<string[]> {
  const query =
    db.getExecutor().adapter instanceof PostgresAdapter
      ? sql<{ name: string }>`select tgname::text as name from pg_trigger
          where tgenabled in ('O', 'A') and pg_table_is_visible(tgrelid)`
      : sql<{ name: string }>`select name from sqlite_master where type = 'trigger'`;
  const found = new Set((await query.execute(db)).rows.map(({ name }) => name));
  return expected.filter((name) => !found.has(name));
}
