/**
 * A client for the admin console of one PgBouncer. The PostgreSQL issuer uses it to see the clients behind the pooler,
 * which the database server cannot see, and to disconnect them after a leak. The console supports only fixed commands,
 * and the columns in their results vary with PgBouncer's version.
 */
import type { PostgresLogin } from '@rollcall/core/issuers';
import { formatServerAddress } from '../../database-settings.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { addressOf, createConnect, type Open, SilentConsole } from './connect.ts';
import { type Query, quoteName } from './sql.ts';

/** A row of SHOW CLIENTS or SHOW SERVERS. */
export interface PoolSocket {
  readonly user: string;
  readonly database: string;
  readonly addr: string;
  /** For a server connection, the process id of its PostgreSQL backend. */
  readonly remote_pid: number;
  readonly application_name?: string | null;
  /** The connection's id. Present only in versions that support KILL_CLIENT. */
  readonly id?: string | number;
}

export interface Pools {
  readonly clients: readonly PoolSocket[];
  readonly backends: readonly PoolSocket[];
  /** PgBouncer's `server_idle_timeout`, or infinity if that is disabled. */
  readonly idleTimeoutMs: number;
}

export interface PgBouncer {
  readonly name: string;
  /** Returns the client and server connections for this issuer's cluster. `dbname` is the credential's database. */
  read(dbname: string): Promise<Pools>;
  /** Disconnects the clients of the login's user. Throws an error with the remedy if any remain. */
  endClients(login: PostgresLogin): Promise<void>;
  /**
   * Returns a warning if PgBouncer takes the password of one of these roles from its own file, so that it would reject
   * a new password, and another if it is too old to disconnect individual clients.
   */
  warn(logins: readonly string[]): Promise<string[]>;
}

export const USE_AUTH_QUERY =
  'Set `auth_user` in its configuration, remove the logins from its `auth_file`, and restart it.';

/**
 * How long to stop connecting after an unanswered login. Each run of the issuer logs in several times, and PgBouncer
 * keeps the socket of every login that it does not answer.
 */
const SILENCE_PAUSE_MS = 30_000;

interface Options {
  readonly url: string;
  readonly passwordFile: string | undefined;
  readonly application: string;
  /** The issuer's servers, each as `HOST:PORT`. */
  readonly servers: readonly string[];
}

/**
 * Returns a client for the console at `url`. Each call opens its own connection. For 30 seconds after an unanswered
 * login, calls throw `SilentConsole` without connecting.
 */
export function createPgBouncer(
  { url, passwordFile, application, servers }: Options,
  context: IssuerContext,
): PgBouncer {
  const name = `PgBouncer at ${formatServerAddress(addressOf(url))}`;
  const open = createConnect({ postgres: url, passwordFile, isConsole: true }, context);
  let pausedUntilMs = Number.NEGATIVE_INFINITY;
  const connect: Open = async (target, act) => {
    if (context.clock.monotonic() < pausedUntilMs) throw new SilentConsole();
    try {
      return await open(target, act);
    } catch (error) {
      if (error instanceof SilentConsole) pausedUntilMs = context.clock.monotonic() + SILENCE_PAUSE_MS;
      throw error;
    }
  };
  const settingOf = async (query: Query, wanted: string): Promise<string> =>
    (await query<{ key: string; value: string | null }>('SHOW CONFIG')).find(({ key }) => key === wanted)?.value ?? '';

  const read = async (query: Query, dbname: string): Promise<Pools> => {
    const rows = await query<{ name: string; host: string | null; port: number }>('SHOW DATABASES');
    const targets = new Map(
      rows.map((row) => [row.name, formatServerAddress({ host: row.host ?? '', port: row.port })]),
    );
    // Ignore the databases of other clusters that this pooler serves, because their roles can have the same names.
    const ours = [...targets.values()].filter((target) => target === targets.get(dbname) || servers.includes(target));
    const isOurs = ({ database }: PoolSocket): boolean =>
      database !== 'pgbouncer' && (ours.length === 0 || ours.includes(targets.get(database) ?? ''));
    return {
      backends: (await query<PoolSocket>('SHOW SERVERS')).filter(isOurs),
      clients: (await query<PoolSocket>('SHOW CLIENTS')).filter(isOurs),
      idleTimeoutMs: Number(await settingOf(query, 'server_idle_timeout')) * 1_000 || Number.POSITIVE_INFINITY,
    };
  };

  return {
    name,
    read: (dbname) => connect({ application }, (query) => read(query, dbname)),

    endClients: ({ user, dbname }) =>
      connect({ application }, async (query) => {
        const list = async (): Promise<PoolSocket[]> =>
          (await read(query, dbname)).clients.filter((one) => one.user === user);
        // Ignore errors, because a client may already have left. The second listing shows whether any remain.
        for (const { id } of await list())
          if (id !== undefined) await query(`KILL_CLIENT ${BigInt(id)}`).catch(() => undefined);
        const [left] = await list();
        if (left === undefined) return;
        const database = quoteName(left.database);
        throw new Error(
          `it still has clients logged in as ${user}; stop them, or run KILL ${database} and then RESUME ${database} in its console, which drops all clients of that database`,
        );
      }),

    warn: (logins) =>
      connect({ application }, async (query) => {
        const [row] = await query<{ version: string }>('SHOW VERSION');
        const minor = Number(/ 1\.(\d+)/.exec(row?.version ?? '')?.[1]);
        const known = (await query<{ name: string }>('SHOW USERS')).find((user) => logins.includes(user.name));
        const warnings: string[] = [];
        if (known !== undefined && minor < 23)
          warnings.push(
            `${name} has ${known.name} in its own list of users, so it will not accept the new login. ${USE_AUTH_QUERY}`,
          );
        // From 1.23 on, SHOW USERS may also list users found with `auth_query`, so warn only if `auth_user` is not set.
        else if (known !== undefined && (await settingOf(query, 'auth_user')) === '')
          warnings.push(
            `${name} will not accept the new login, unless the database has its own \`auth_user\`. ${USE_AUTH_QUERY}`,
          );
        if (minor < 24)
          warnings.push(
            `${name} cannot disconnect individual clients. After a leak, you would have to disconnect all clients of the database. Upgrade PgBouncer to 1.24 or later.`,
          );
        return warnings;
      }),
  };
}
