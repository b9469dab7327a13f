/**
 * The Kysely driver that sends the hub's queries to PostgreSQL. Every write transaction first takes an exclusive lock
 * on the table `schema_version`, so the writes of all replicas (hub processes) run one at a time. A write outside a
 * transaction gets a transaction of its own. Locks and settings last only for their transaction, so the driver works
 * with PgBouncer in transaction mode.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { CompiledQuery, DatabaseConnection, Driver, QueryResult } from 'kysely';
import pg from 'pg';
import type { LentClient, PostgresPool } from '../adapters/postgres-pool.ts';

/**
 * Checks that the server is safe to use. The check runs on each new connection, and also in each transaction (`query`
 * and `assert`), because a pooler can switch servers unnoticed.
 */
export interface ServerCheck {
  checkConnection(client: pg.Client): Promise<void>;
  query(): string;
  assert(row: never): void;
}

export interface DriverOptions {
  /** The statement timeout. A write transaction that is idle for 80% of this time is aborted by the server. */
  readonly answerMs: number;
  readonly server: ServerCheck | undefined;
  /** Called with the row of `schema_version` before each write. It throws to prevent the write. */
  readonly assertSchema: ((row: never) => void) | undefined;
  /** If set, writes throw `kek_wrong` when the database records another key-encryption key. */
  readonly kekFingerprint?: string | undefined;
}

/** The SQLSTATE `read_only_sql_transaction`. */
export const READ_ONLY = '25006';

/**
 * Returns a driver that takes its connections from `pool`. Errors from the server or the socket get the code
 * `POSTGRES_` plus the original code. A missing privilege throws `database_unreadable` instead.
 */
export function createPostgresDriver(pool: PostgresPool, options: DriverOptions): Driver {
  return {
    init: async () => undefined,
    acquireConnection: async () => new Connection(await pool.acquire().catch(throwWithCode), options),
    beginTransaction: (connection: Connection, { accessMode }) => connection.begin(accessMode !== 'read only'),
    commitTransaction: (connection: Connection) => connection.commit(),
    rollbackTransaction: (connection: Connection) => connection.rollBack(),
    releaseConnection: async (connection: Connection) => connection.release(),
    destroy: () => pool.end(),
  };
}

const WRITES: readonly string[] = ['InsertQueryNode', 'UpdateQueryNode', 'DeleteQueryNode'];

class Connection implements DatabaseConnection {
  readonly #lent: LentClient;
  readonly #options: DriverOptions;
  #isInTransaction = false;
  #isBroken = false;

  constructor(lent: LentClient, options: DriverOptions) {
    this.#lent = lent;
    this.#options = options;
  }

  async executeQuery<R>(compiled: CompiledQuery): Promise<QueryResult<R>> {
    if (!this.#isInTransaction && WRITES.includes(compiled.query.kind)) return this.#writeAlone(compiled);
    const { rows, rowCount } = await this.#send(compiled.sql, compiled.parameters);
    return { rows, numAffectedRows: BigInt(rowCount ?? 0) };
  }

  streamQuery(): never {
    throw new TypeError('use a cursor to read from PostgreSQL in pages');
  }

  async begin(isWriter: boolean): Promise<void> {
    try {
      await this.#begin(isWriter).catch(async (error: unknown) => {
        // 42P01 is `undefined_table`.
        if (codeOf(error) !== 'POSTGRES_42P01') throw error;
        await this.#createLockedTable();
        await this.#begin(isWriter);
      });
      this.#isInTransaction = true;
    } catch (error) {
      this.#isBroken = true;
      // A standby rejects a serializable transaction as an unsupported feature (0A000). Report that as read-only.
      throwWithCode(codeOf(error) === 'POSTGRES_0A000' ? Object.assign(error as Error, { code: READ_ONLY }) : error);
    }
  }

  async commit(): Promise<void> {
    this.#isInTransaction = false;
    const { command } = await this.#send('commit');
    // If a statement of the transaction has failed, PostgreSQL answers a commit with `ROLLBACK` instead of an error.
    if (command !== 'COMMIT') throwWithCode(Object.assign(new Error('a statement had failed'), { code: '25P02' }));
  }

  /**
   * Rolls back, and never throws, so that the caller sees the original error. If the rollback fails, the connection is
   * closed on release, which also rolls back.
   */
  async rollBack(): Promise<void> {
    this.#isInTransaction = false;
    try {
      if (!this.#isBroken) await this.#send('rollback');
    } catch {
      this.#isBroken = true;
    }
  }

  release(): void {
    this.#lent.release(this.#isBroken);
  }

  /**
   * Begins the transaction and runs its checks in one round trip. The first `select` fixes the transaction's snapshot,
   * so it must come after the lock.
   */
  async #begin(isWriter: boolean): Promise<void> {
    const { answerMs, server, assertSchema, kekFingerprint: found } = this.#options;
    // The server aborts the transaction of a paused or disconnected replica before the waiting replicas time out.
    const silentMs = Math.floor(0.8 * answerMs);
    const lock = [
      `set local idle_in_transaction_session_timeout = ${silentMs}`,
      `set local tcp_user_timeout = ${silentMs}`,
      'lock table schema_version in exclusive mode',
      ...(found === undefined ? [] : ["select value from meta where key = 'kek_fingerprint'"]),
      'select * from schema_version',
    ];
    const statements = [
      `begin isolation level ${isWriter ? 'serializable' : 'repeatable read, read only'}`,
      `set local statement_timeout = ${answerMs}`,
      ...(isWriter ? lock : []),
      server?.query() ?? 'select 1',
    ];
    const results = (await this.#send(statements.join('; '))) as unknown as pg.QueryResult<never>[];
    for (const row of results.at(-1)?.rows ?? []) server?.assert(row);
    for (const row of results.at(-2)?.rows ?? []) assertSchema?.(row);
    if (!isWriter || found === undefined) return;
    for (const { value: expected } of (results.at(-3)?.rows ?? []) as { value: string }[])
      if (expected !== found) throw new RollcallError('kek_wrong', { expected, found });
  }

  /**
   * Creates `schema_version`, because an empty database has no table to lock. Ignores the errors that occur when
   * another process creates the table at the same time.
   */
  async #createLockedTable(): Promise<void> {
    await this.#send('rollback');
    await this.#send('create table schema_version (version bigint not null)').catch((error: unknown) => {
      if (!/_(?:23505|42P07|42710)$/.test(codeOf(error))) throw error;
    });
  }

  /** Runs a single write statement in its own transaction, so that it takes the write lock too. */
  async #writeAlone<R>(compiled: CompiledQuery): Promise<QueryResult<R>> {
    await this.begin(true);
    try {
      const result = await this.executeQuery<R>(compiled);
      await this.commit();
      return result;
    } catch (error) {
      await this.rollBack();
      throw error;
    }
  }

  #send(text: string, parameters: readonly unknown[] = []): Promise<pg.QueryResult> {
    return this.#lent.client.query(text, [...parameters]).catch((error: unknown) => {
      // After a timeout, the answer to this query may still arrive, so the connection cannot be used again.
      this.#isBroken ||= !(error instanceof pg.DatabaseError) || error.severity === 'FATAL';
      if (!NOT_PERMITTED.includes(codeOf(error))) return throwWithCode(error);
      throw new RollcallError(
        'database_unreadable',
        { reason: (error as Error).message, hint: GRANT },
        { cause: error },
      );
    });
  }
}

/** The SQLSTATEs for a missing privilege, and for a user who has no usable schema. */
const NOT_PERMITTED: readonly string[] = ['42501', '3F000'];
const GRANT =
  'The hub’s database user must be able to create and own the hub’s tables. In that database, run: GRANT USAGE, CREATE ON SCHEMA public TO NAME';

function codeOf(error: unknown): string {
  return (error as { readonly code?: string }).code ?? 'NO_ANSWER';
}

/** Throws the error with a code: the SQLSTATE of the server or the code of the socket. */
function throwWithCode(error: unknown): never {
  if (isRollcallError(error) || codeOf(error).startsWith('POSTGRES_')) throw error;
  throw Object.assign(error as Error, { code: `POSTGRES_${codeOf(error)}` });
}
