/**
 * Migrates the hub's database to the current schema, and checks whether this release may use a newer schema. Each
 * migration runs once, in order, and in its own transaction, so several replicas can migrate at the same time.
 */

import { RollcallError } from '@rollcall/core/errors';
import { type Kysely, sql } from 'kysely';
import { isOfFirstRelease } from '../legacy/first-schema.ts';
import { up as firstSchema } from './migrations/001-first-schema.ts';
import { up as inventory } from './migrations/002-inventory.ts';
import { up as leases } from './migrations/003-leases.ts';
import { up as indexes } from './migrations/004-indexes.ts';
import { up as liveness } from './migrations/004-liveness.ts';
import { up as replicas } from './migrations/004-replicas.ts';
import { up as rollouts } from './migrations/004-rollouts.ts';
import { up as sessions } from './migrations/005-sessions.ts';
import { up as auditTree } from './migrations/006-audit-tree.ts';
import { up as auditBlocks } from './migrations/007-audit-blocks.ts';
import { up as names } from './migrations/007-names.ts';
import { up as pools } from './migrations/007-pools.ts';
import type { Db } from './schema.ts';
import { transact } from './transaction.ts';

export interface Migration {
  (db: Kysely<unknown>): Promise<void>;
  /**
   * The oldest schema version that a hub may know and still run after this migration. By default, no older hub may run.
   */
  readonly compatibleWith?: number;
}

/** The row of `schema_version`. The first migration that declares `compatibleWith` adds the second column. */
export interface StoredSchema {
  readonly version: number;
  readonly compatible_with?: number | null;
}

const severalHubs: Migration = async (db) => {
  await indexes(db);
  await replicas(db);
  await rollouts(db);
  await liveness(db);
};

const dashboardSessions: Migration = Object.assign(sessions, { compatibleWith: 4 });
const auditHashes: Migration = Object.assign(auditTree, { compatibleWith: 4 });

const seventhParts: readonly Migration[] = [
  pools,
  // One file for each subject.
  names,
  auditBlocks,
];
const seventh: Migration = async (db) => {
  for (const part of seventhParts) await part(db);
};

/** Append only: the version of a schema is the number of migrations that it has run. */
export const migrations: readonly Migration[] = [
  firstSchema,
  inventory,
  leases,
  severalHubs,
  dashboardSessions,
  auditHashes,
  seventh,
];

/** The schema version of this program. */
export const schemaVersion: number = migrations.length;

/**
 * Brings the schema up to date, and returns how many migrations ran. Throws `schema_newer` if a newer release has
 * migrated the database to a schema that this release may not use.
 */
export async function migrate(db: Db, known: readonly Migration[] = migrations): Promise<number> {
  let count = 0;
  // Read first, so that a hub can start on a database that accepts no writes, such as one on a full disk.
  const found = db.isTransaction ? undefined : await readSchema(db).catch(() => undefined);
  if (found !== undefined && found.version >= known.length) assertCompatible(found, known.length);
  else while (await transact(db, (tx) => applyNext(tx, known))) count += 1;
  return count;
}

/** Runs the next migration and returns `true`, or returns `false` if no migration is left. */
async function applyNext(tx: Db, known: readonly Migration[]): Promise<boolean> {
  await sql`create table if not exists schema_version (version bigint not null)`.execute(tx);
  const before = await readSchema(tx);
  assertCompatible(before, known.length);
  const up = known[before.version];
  if (up === undefined) return false;
  await up(tx as unknown as Kysely<unknown>);
  await sql`delete from schema_version`.execute(tx);
  await sql`insert into schema_version (version) values (${before.version + 1})`.execute(tx);
  if (up.compatibleWith === undefined) return true;
  if (before.compatible_with === undefined)
    await sql`alter table schema_version add compatible_with bigint`.execute(tx);
  await sql`update schema_version set compatible_with = ${Math.max(up.compatibleWith, oldestHub(before))}`.execute(tx);
  return true;
}

/** Returns the lowest schema version that a hub must know to use this database. */
export function oldestHub(schema: StoredSchema): number {
  return schema.compatible_with ?? schema.version;
}

/** Throws `schema_newer` if a hub that knows only the schema versions up to `known` may not use this database. */
export function assertCompatible(schema: StoredSchema, known: number = schemaVersion): void {
  if (oldestHub(schema) > known) throw new RollcallError('schema_newer', { found: schema.version, known });
}

/**
 * Returns the stored schema version. A database of the first release has version 0, because it has run none of
 * `migrations`. Rejects if the table `schema_version` does not exist.
 */
export async function readSchema(db: Db): Promise<StoredSchema> {
  const { rows } = await sql<StoredSchema>`select * from schema_version`.execute(db);
  return rows.find((row) => !isOfFirstRelease(row)) ?? { version: 0 };
}

/** Like `readSchema`, but returns only the version number. */
export async function readSchemaVersion(db: Db): Promise<number> {
  return (await readSchema(db)).version;
}
