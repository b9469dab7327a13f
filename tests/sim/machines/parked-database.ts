/**
 * The Kysely driver through which a simulated hub uses the in-memory SQLite database. It suspends ("parks") the calling
 * task in the scheduler before each statement, begin, commit and rollback, and after each commit. The hub can therefore
 * be killed, and other tasks can run, at any of these points. The driver also injects database faults.
 */
import {
  type CompiledQuery,
  type DatabaseConnection,
  type Db,
  type Dialect,
  type Driver,
  Kysely,
  type QueryResult,
  type Schema,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from '@rollcall/hub/parts';
import type { Scheduler, Waiting } from '../engine/scheduler.ts';
import type { DatabaseServer } from './database-server.ts';

export interface StoreFaults {
  /** Returns an error code if this operation should fail. */
  fail(operation: string): string | undefined;
  delayMs(): number;
}

export interface ConnectionParts {
  readonly server: DatabaseServer;
  readonly process: string;
  readonly scheduler: Scheduler;
  readonly faults: StoreFaults;
  /** Called after every committed change that checks can see. */
  readonly onCommit: () => void;
}

/** If this operation fails, the commit has happened but its response is lost. */
export const COMMITTED = 'has committed';
/**
 * Matches writes that do not trigger `onCommit`. Replicas write these tables all the time, and no snapshot contains
 * them.
 */
const UNWATCHED = /^(?:insert into|update|delete from) "(?:replicas|liveness|updates)"/;

/** Opens the database for one process. */
export function connect(parts: ConnectionParts): Db {
  const dialect: Dialect = {
    createDriver: () => new ParkedDriver(parts),
    createAdapter: () => new ParkedAdapter(),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createIntrospector: (db) => new SqliteIntrospector(db),
  };
  return new Kysely<Schema>({ dialect });
}

/** Turns off Kysely's own queue for the connection, which the scheduler cannot see. */
class ParkedAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): true {
    return true;
  }
}

class ParkedDriver implements Driver {
  readonly #scheduler: Scheduler;
  readonly #connection: ParkedConnection;
  #isTaken = false;
  readonly #queue: Waiting[] = [];

  constructor(parts: ConnectionParts) {
    this.#scheduler = parts.scheduler;
    this.#connection = new ParkedConnection(parts);
  }

  async init(): Promise<void> {}

  /** There is only one connection. Other tasks park until it is free. */
  async acquireConnection(): Promise<DatabaseConnection> {
    while (this.#isTaken) {
      const waiting = this.#scheduler.wait('waits for the database', Number.POSITIVE_INFINITY);
      this.#queue.push(waiting);
      await waiting.due;
    }
    this.#isTaken = true;
    return this.#connection;
  }

  async releaseConnection(): Promise<void> {
    this.#isTaken = false;
    this.#queue.shift()?.wake();
  }

  beginTransaction(_connection: DatabaseConnection, { accessMode }: { readonly accessMode?: string }): Promise<void> {
    return this.#connection.begin(accessMode !== 'read only');
  }

  commitTransaction(): Promise<void> {
    return this.#connection.commit();
  }

  rollbackTransaction(): Promise<void> {
    return this.#connection.rollBack();
  }

  async destroy(): Promise<void> {}
}

class ParkedConnection implements DatabaseConnection {
  readonly #parts: ConnectionParts;
  #transaction: 'reader' | 'writer' | undefined;
  #hasWritten = false;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  async begin(isWriter: boolean): Promise<void> {
    await this.#send('begin');
    this.#parts.server.begin(this.#parts.process);
    this.#transaction = isWriter ? 'writer' : 'reader';
  }

  async commit(): Promise<void> {
    const { server, process, scheduler, faults } = this.#parts;
    await this.#send(this.#transaction === 'writer' ? 'commit' : 'ends a snapshot');
    server.end(process, 'commit');
    this.#transaction = undefined;
    this.#notifyIfWritten();
    await scheduler.park(COMMITTED);
    throwIfFailed(faults.fail(COMMITTED));
  }

  async rollBack(): Promise<void> {
    const { server, process, scheduler, faults } = this.#parts;
    await scheduler.park('rollback', faults.delayMs());
    server.end(process, 'rollback');
    this.#transaction = undefined;
    this.#hasWritten = false;
  }

  async executeQuery<R>({ sql, parameters }: CompiledQuery): Promise<QueryResult<R>> {
    await this.#send(sql.slice(0, 40));
    const statement = this.#parts.server.sqlite.prepare(sql);
    if (sql.startsWith('select')) return { rows: statement.all(parameters) as R[] };
    const rows = statement.reader ? (statement.all(parameters) as R[]) : [];
    const changes = statement.reader ? rows.length : statement.run(parameters).changes;
    this.#hasWritten ||= changes > 0 && !UNWATCHED.test(sql);
    if (this.#transaction === undefined) this.#notifyIfWritten();
    return { rows, numAffectedRows: BigInt(changes) };
  }

  streamQuery(): AsyncIterableIterator<never> {
    throw new TypeError('the hub streams no query');
  }

  #notifyIfWritten(): void {
    if (this.#hasWritten) this.#parts.onCommit();
    this.#hasWritten = false;
  }

  /**
   * Waits until this process may run `operation`, which includes waiting for another replica's transaction. Throws an
   * injected fault, or `POSTGRES_25P03` if the server has rolled back this connection's transaction for being idle.
   */
  async #send(operation: string): Promise<void> {
    const { server, process, scheduler, faults } = this.#parts;
    await scheduler.park(operation, faults.delayMs());
    for (;;) {
      const hasTimedOut = this.#transaction !== undefined && server.holder !== process;
      throwIfFailed(hasTimedOut ? 'POSTGRES_25P03' : faults.fail(operation));
      const turn = server.waitForTurn(process);
      if (turn === undefined) return;
      await turn;
    }
  }
}

function throwIfFailed(code: string | undefined): void {
  if (code !== undefined) throw Object.assign(new Error(code), { code });
}
