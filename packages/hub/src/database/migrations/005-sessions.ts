/** Links and sessions of the dashboard. */
import type { Kysely } from 'kysely';
import { createTrigger } from '../triggers.ts';

export async function up(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('sessions')
    .addColumn('digest', 'text', (c) => c.primaryKey())
    .addColumn('kind', 'text', (c) => c.notNull())
    .addColumn('name', 'text', (c) => c.notNull())
    .addColumn('role', 'text', (c) => c.notNull())
    .addColumn('auth_method', 'text', (c) => c.notNull())
    .addColumn('token_digest', 'blob')
    .addColumn('epoch', 'bigint', (c) => c.notNull())
    .addColumn('expires_at', 'bigint', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();

  // Lets the trust record detect a copy of the database that still has a used link or an ended session.
  await createTrigger(db, {
    name: 'sessions_delete_is_a_change',
    after: 'delete',
    table: 'sessions',
    run: `insert into changes (host, version)
      values ('', (select coalesce(max(version), 0) + 1 from changes))
      on conflict (host) do update set version = excluded.version`,
  });
}
