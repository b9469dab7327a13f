/**
 * Opens the hub's database on PostgreSQL, and makes column types and values behave as they do on SQLite. Each replica
 * (hub process) uses a single connection, so that it sees commits in order (docs/design/replicas.md#writes).
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { Kysely, PostgresAdapter, PostgresIntrospector, PostgresQueryCompiler, sql } from 'kysely';
import pg from 'pg';
import { connectToFirst } from '../adapters/postgres-connect.ts';
import { createPostgresPool } from '../adapters/postgres-pool.ts';
import { parsePostgresUrl } from '../adapters/postgres-url.ts';
import type { StoredSchema } from './migrate.ts';
import { createPostgresDriver } from './postgres-driver.ts';
import { assertPrimary, createServerCheck } from './postgres-server.ts';
import type { Db, Schema } from './schema.ts';
import type { OpenDatabase } from './sqlite.ts';

export interface PostgresOptions {
  /** Must not contain a password, because errors contain the URL. */
  readonly url: string;
  /**
   * Called for each connection, so that a new password needs no restart. Without it, the driver uses PGPASSWORD and
   * PGPASSFILE.
   */
  readonly readPassword?: (() => string) | undefined;
  /**
   * Set it to `false` if the caller only reads. The server may then be a standby (unless the URL lists several hosts),
   * and a hub of version 0.1.0 may be using the database.
   */
  readonly lock?: boolean | undefined;
  /**
   * Called when a standby has taken over. It may lack commits that the caller has seen, so all later queries fail and
   * the caller must open the database again.
   */
  readonly onFailover?: (() => void) | undefined;
  /** Runs before each write, because another replica may have migrated the schema. */
  readonly assertSchema?: ((schema: StoredSchema) => void) | undefined;
  /**
   * The fingerprint of this replica's key-encryption key. Writes fail with `kek_wrong` once the database records
   * another key, which happens if this replica has missed `hub rotate-kek`.
   */
  readonly kekFingerprint?: string | undefined;
  /** How long the server may take to answer. */
  readonly answerMs?: number;
}

/** The id of the advisory lock that a hub of version 0.1.0 holds on its database. */
const HUB_LOCK = 0x726f6c6c;

/**
 * Connects to the first usable host in the URL, and returns the open database. Throws `database_in_use` if a hub of
 * version 0.1.0 is using the database (unless `lock` is `false`), and `database_unreadable`, with a hint, if the
 * connection fails.
 */
export async function openPostgres({
  url,
  readPassword,
  lock = true,
  onFailover,
  assertSchema,
  kekFingerprint,
  answerMs = limits.databaseAnswerMs,
}: PostgresOptions): Promise<OpenDatabase> {
  const server = lock ? createServerCheck(onFailover) : undefined;
  const hosts = parsePostgresUrl(url).map((host, _index, all) => ({
    ...host,
    config: {
      application_name: 'rollcall hub',
      ...host.config,
      password: readPassword,
      types: { getTypeParser },
      // A host that never answers must leave time for the others.
      connectionTimeoutMillis: answerMs / all.length,
      // In a transaction, the server reports its own timeout first.
      query_timeout: 2 * answerMs,
      keepAlive: true,
    },
  }));
  const check = async (client: pg.Client) => {
    if (server !== undefined) await server.checkConnection(client);
    // A backup must not come from a standby that happens to be listed first.
    else if (hosts.length > 1) await assertPrimary(client);
  };
  const pool = createPostgresPool(() => connectToFirst(hosts, check), answerMs);
  const db = new Kysely<Schema>({
    dialect: {
      createAdapter: () => new PostgresAdapter(),
      createDriver: () => createPostgresDriver(pool, { answerMs, server, assertSchema, kekFingerprint }),
      createIntrospector: (of) => new PostgresIntrospector(of),
      createQueryCompiler: () => new Compiler(),
    },
  });
  try {
    // Version 0.1.0 assumes that it is the only writer.
    if ((await isLocked(db)) && lock) throw new RollcallError('database_in_use', { database: url, hint: STOP_OLD_HUB });
    return { db, close: () => db.destroy() };
  } catch (error) {
    await db.destroy();
    if (isRollcallError(error)) throw error;
    const { message, code = '' } = error as NodeJS.ErrnoException;
    const reason = message || code;
    const hint = hints.find(([cause]) => cause.test(reason))?.[1] ?? CHECK_SERVER;
    throw new RollcallError('database_unreadable', { database: url, reason, hint }, { cause: error });
  }
}

const hints: readonly (readonly [reason: RegExp, hint: string])[] = [
  [
    /does not match certificate/,
    'Use a host name from the server’s certificate. To verify only its CA, add sslmode=verify-ca&uselibpqcompat=true to the URL.',
  ],
  [
    /self.signed certificate|unable to (?:verify|get)/,
    'The hub verifies the server’s certificate, even with sslmode=require. Add its CA to the URL: sslrootcert=/path/to/ca.crt',
  ],
  [
    /channel binding/,
    'channel_binding=require needs TLS, and scram-sha-256 in pg_hba.conf. A pooler must support it too.',
  ],
  [/does not support SSL/, 'Turn on `ssl` at the server, or remove the TLS parameters from the URL.'],
];

const STOP_OLD_HUB = 'Stop the hub of version 0.1.0 first. That version cannot run beside another hub.';
const CHECK_SERVER =
  'Check that the server is running and that the address, user, password and database name are correct.';

/** Returns whether a hub of version 0.1.0 holds its advisory lock on this database. */
async function isLocked(db: Db): Promise<boolean> {
  const { rows } = await sql`
    select 1 from pg_locks join pg_database on pg_database.oid = database and datname = current_database()
    where locktype = 'advisory' and objid = ${HUB_LOCK} and granted`.execute(db);
  return rows.length > 0;
}

/** Translates the SQLite column types that the migrations use into PostgreSQL types. */
class Compiler extends PostgresQueryCompiler {
  protected override visitDataType(node: Parameters<PostgresQueryCompiler['visitDataType']>[0]): void {
    if (node.dataType === 'blob') this.append('bytea');
    // Compares bytes, so that the order does not depend on the locale of the server.
    else if (node.dataType === 'text') this.append('text collate "C"');
    else super.visitDataType(node);
  }
}

/** Returns parsers that produce the same types as SQLite: integers as numbers, and bytes as `Uint8Array`. */
function getTypeParser(type: number, format?: 'text' | 'binary'): (value: string) => unknown {
  if (type === pg.types.builtins.INT8) return parseWhole;
  if (type === pg.types.builtins.BYTEA) return parseBytes;
  return pg.types.getTypeParser(type, format);
}

/** Parses a `bytea` in either format of `bytea_output`, because behind a pooler the hub cannot choose the format. */
function parseBytes(text: string): Uint8Array {
  return Uint8Array.from(pg.types.getTypeParser(pg.types.builtins.BYTEA)(text) as Buffer);
}

/**
 * Parses a `bigint`, and returns NaN if it is not a safe integer. NaN invalidates only the MAC of the damaged row,
 * whereas an exception would fail the query for all rows.
 */
function parseWhole(text: string): number {
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}
