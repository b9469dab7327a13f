/** The hashes of the audit log's Merkle tree. An older hub leaves the column empty, and a newer one fills it. */
import type { Kysely } from 'kysely';

export async function up(db: Kysely<unknown>): Promise<void> {
  await db.schema.alterTable('audit').addColumn('hashes', 'blob').execute();
}
