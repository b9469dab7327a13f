/** The PostgreSQL backend. Each replica has one connection, so it sees commits in order (docs/decisions/050). */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { Kysely, PostgresAdapter, PostgresIntrospector, PostgresQueryCompiler, sql } from 'kysely';
import pg from 'pg';
import { parseIntoClientConfig } from 'pg-connection-string';
import type { StoredSchema } from './migrate.ts';
import { createPostgresDriver, READ_ONLY, type ServerCheck } from './postgres-driver.ts';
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
  /** Set to `false` for reading only. Then the server may be a standby, and a hub of version 0.1.0 may be using it. */
  readonly lock?: boolean | undefined;
  /**
   * Called when a standby has taken over. It may lack commits that the caller has seen, so all later queries fail and
   * the caller must open the database again.
   */
  readonly onFailover?: (() => void) | undefined;
  /** Runs before each write, because another replica may have migrated the schema. */
  readonly assertSchema?: ((schema: StoredSchema) => void) | undefined;
  /** Writes fail once the database needs another key, because this replica may have missed `hub rotate-kek`. */
  readonly kekFingerprint?: string | undefined;
  /** How long the server may take to answer. */
  readonly answerMs?: number;
}

/** The id of the advisory lock that a hub of version 0.1.0 holds on its database. */
const HUB_LOCK = 0x726f6c6c;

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
  const connect = async (client: pg.ClientBase) => {
    client.on('error', () => undefined);
    if (server !== undefined) for (const row of (await client.query<never>(server.query)).rows) server.assert(row);
  };
  const pool = new pg.Pool({
    application_name: 'rollcall hub',
    ...parseIntoClientConfig(url),
    password: readPassword,
    types: { getTypeParser },
    Client,
    max: 1,
    idleTimeoutMillis: 0,
    connectionTimeoutMillis: answerMs,
    // In a transaction, the server reports its own timeout first.
    query_timeout: 2 * answerMs,
    keepAlive: true,
    // The pool waits for the promise, though its type does not say so.
    onConnect: connect as (client: pg.ClientBase) => void,
  });
  // Nothing to do, because the next query connects again. Without this listener, Node would end the process.
  pool.on('error', () => undefined);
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
    const { message: reason } = error as Error;
    throw new RollcallError('database_unreadable', { database: url, reason, hint: CHECK_SERVER }, { cause: error });
  }
}

class Client extends pg.Client {
  constructor(config?: pg.ClientConfig) {
    super(config);
    // If the server requires a password and there is none, the driver leaves the connection open. That would keep the
    // process alive for a minute.
    this.connection.on('error', () => this.connection.stream.destroy());
  }
}

const STOP_OLD_HUB = 'Stop the hub of version 0.1.0 first. That version cannot run beside another hub.';
const CHECK_SERVER =
  'Check that the server is running and that the address, user, password and database name are correct.';

async function isLocked(db: Db): Promise<boolean> {
  const { rows } = await sql`
    select 1 from pg_locks join pg_database on pg_database.oid = database and datname = current_database()
    where locktype = 'advisory' and objid = ${HUB_LOCK} and granted`.execute(db);
  return rows.length > 0;
}

/** A promoted standby begins a new timeline, and a restarted server does not. The name of a WAL file starts with it. */
function createServerCheck(onFailover: (() => void) | undefined): ServerCheck {
  let firstTimeline: string | undefined;
  let hasFailedOver = false;
  return {
    query: `select pg_is_in_recovery() as is_standby, current_setting('fsync') as fsync,
      current_setting('full_page_writes') as full_page_writes,
      current_setting('synchronous_commit') as synchronous_commit,
      case when not pg_is_in_recovery() then left(pg_walfile_name(pg_current_wal_lsn()), 8) end as timeline`,
    assert: ({ timeline, ...settings }: ServerSettings & { readonly timeline: string }) => {
      assertUsable(settings);
      firstTimeline ??= timeline;
      hasFailedOver ||= timeline !== firstTimeline;
      if (!hasFailedOver) return;
      onFailover?.();
      throw Object.assign(new Error('another server has taken over'), { code: 'FAILOVER' });
    },
  };
}

export interface ServerSettings {
  readonly is_standby: boolean;
  readonly fsync: string;
  readonly full_page_writes: string;
  readonly synchronous_commit: string;
}

/** Throws for a standby, which may lack the latest bans, and for settings that can lose a commit on power failure. */
export function assertUsable({ is_standby: isStandby, ...settings }: ServerSettings): void {
  if (isStandby) throw Object.assign(new Error('the server is a standby'), { code: READ_ONLY });
  if (Object.values(settings).includes('off')) throw new RollcallError('database_not_durable', settings);
}

/** Translates the column types of migrations, which are those of SQLite. */
class Compiler extends PostgresQueryCompiler {
  protected override visitDataType(node: Parameters<PostgresQueryCompiler['visitDataType']>[0]): void {
    if (node.dataType === 'blob') this.append('bytea');
    // Compares bytes, so that the order does not depend on the locale of the server.
    else if (node.dataType === 'text') this.append('text collate "C"');
    else super.visitDataType(node);
  }
}

/** Returns the same types as SQLite: integers as numbers, bytes as `Uint8Array`. */
function getTypeParser(type: number, format?: 'text' | 'binary'): (value: string) => unknown {
  if (type === pg.types.builtins.INT8) return parseWhole;
  if (type === pg.types.builtins.BYTEA) return (text) => Uint8Array.from(Buffer.from(text.slice(2), 'hex'));
  return pg.types.getTypeParser(type, format);
}

/** NaN makes the MAC of a damaged row invalid, instead of failing the query for all rows. */
function parseWhole(text: string): number {
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}
