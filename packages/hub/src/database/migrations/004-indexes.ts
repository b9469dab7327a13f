/**
 * Without these indexes, adding a host and reading its history scan whole tables. The partial indexes of the first schema
 * omit some rows.
 */
import type { Kysely } from 'kysely';

export async function up(db: Kysely<unknown>): Promise<void> {
  await db.schema.createIndex('hosts_ignoring_case').on('hosts').column('lowercase_id').execute();
  await db.schema.createIndex('join_tokens_of_host').on('join_tokens').column('host').execute();
  await db.schema.createIndex('audit_of_target').on('audit').columns(['target', 'seq']).execute();
}
