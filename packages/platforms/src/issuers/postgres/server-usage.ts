/**
 * Observes the logins on one PostgreSQL server, for `postgres-usage.ts`. `pg_stat_activity` shows the connections that
 * stay open, and the server's log shows the short ones. The query for the sessions also serves as a "marker": it logs
 * in with a unique application name, and finding that login in the log proves that the log is complete up to that
 * moment. Logins that do not depend on the secret, such as health checks and the issuer's own, are filtered out.
 */
import { encodeHex } from '@rollcall/core/bytes';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { LoggedLogin } from './connection-log.ts';
import type { LogCoverage, LogSource, PostgresCursor } from './log-source.ts';
import type { Server } from './servers.ts';
import type { PostgresSettings } from './settings.ts';

export interface Session extends LoggedLogin {
  readonly pid: number;
  /** The time since the session's state last changed, or `null` if the issuer lacks `pg_read_all_stats`. */
  readonly idleMs: number | null;
  /** Whether the session has run a statement since the previous observation. Also true if the issuer cannot tell. */
  readonly hasWorked: boolean;
}

export interface ServerObservation {
  readonly sessions: readonly Session[];
  /** Reads the log, at most up to this observation, and passes callers' accepted and rejected logins to `onLogin`. */
  readLog(): Promise<LogCoverage>;
  /** Returns `false` for a session of the owner role that logged in without a password. Call it after `readLog`. */
  needsPassword(session: Session): boolean;
}

/** Lists the open sessions of `users`. `onOwnLogin` receives the issuer's own logins from the log. */
export type ObserveServer = (
  users: readonly string[],
  cursor: PostgresCursor,
  onLogin: (login: LoggedLogin) => void,
  onOwnLogin?: (login: LoggedLogin) => void,
) => Promise<ServerObservation>;

const ADDRESS = `coalesce(client_hostname, host(client_addr), case when client_port = -1 then '[local]' else 'unknown' end)`;

const SELF = `
  select ${ADDRESS} as address, floor(extract(epoch from now()) * 1000)::float8 as "atMs"
  from pg_stat_activity where pid = pg_backend_pid()`;

/**
 * Selects client sessions. It omits background workers, which use no password, and `pg_isready` health checks that
 * happen to be connected for a moment.
 */
const SESSIONS = `
  select pid, usename as user, coalesce(application_name, '') as application, ${ADDRESS} as address,
    extract(epoch from now() - state_change)::float8 * 1000 as "idleMs",
    coalesce(state <> 'idle' or state_change >= to_timestamp($2::float8 / 1000), true) as "hasWorked"
  from pg_stat_activity where usename = any($1) and (client_port is not null or backend_type is null)
    and (application_name = 'pg_isready' and backend_start > now() - interval '5s') is not true order by state_change`;

const WITHOUT_PASSWORD: ReadonlySet<string | undefined> = new Set(['trust', 'peer', 'ident', 'cert', 'gss', 'sspi']);
const LOCAL: ReadonlySet<string> = new Set(['[local]', '127.0.0.1', '::1']);
const REMEMBERED_CHECKS = 16;

/** Returns the function that observes `server`. It keeps state between calls, so create one for each server. */
export function createServerUsage(
  { clock, random, application }: IssuerContext & { readonly application: string },
  server: Server,
  log: LogSource,
  { owner, container }: Pick<PostgresSettings, 'owner' | 'container'>,
): ObserveServer {
  const { ownRefusals } = server;
  let ownAddress: string | undefined;
  /** Whether the log has shown an authentication method for any login so far. */
  let logsMethods = false;
  /**
   * The process ids of sessions that logged in without a password as the owner, the role that all logins act as. A
   * disabled owner keeps LOGIN, so such clients work whatever happens to its password.
   */
  let passwordless = new Set<number | undefined>();

  /**
   * The process ids of recent health checks. If the role has NOLOGIN, a rejection follows, which must be ignored too.
   */
  const checks = new Set<number | undefined>();

  /** Returns whether a logged login or rejection comes from a program that uses the secret. Updates the state above. */
  const isOfCaller = (login: LoggedLogin): boolean => {
    if (login.refusal !== undefined) {
      if (checks.delete(login.pid) && login.refusal === 'nologin') return false;
      const isFromHere = [ownAddress, 'unknown'].includes(login.address);
      const own = ownRefusals.findIndex(({ user, isRelayed }) => user === login.user && (isFromHere || isRelayed));
      if (own >= 0) ownRefusals.splice(own, 1);
      return own < 0;
    }
    logsMethods ||= login.method !== undefined;
    checks.delete(login.pid);
    if (isHealthCheck(login)) {
      if (checks.add(login.pid).size > REMEMBERED_CHECKS) checks.delete(checks.values().next().value);
      return false;
    }
    // Before version 17, a `trust` login shows only as a missing line for the method. That evidence is weak, so it is
    // accepted only for pg_cron and for local logins inside the server's container.
    const isTrusted = login.application === 'pg_cron' || (container !== undefined && LOCAL.has(login.address));
    const method = login.method ?? (logsMethods && isTrusted ? 'trust' : undefined);
    if (login.user === owner && WITHOUT_PASSWORD.has(method)) passwordless.add(login.pid);
    else passwordless.delete(login.pid);
    return !passwordless.has(login.pid) && !login.application.startsWith(application);
  };

  return async (users, cursor, onLogin, onOwnLogin) => {
    const onAnyLogin = (login: LoggedLogin): void => {
      if (isOfCaller(login)) onLogin(login);
      else if (login.application === application) onOwnLogin?.(login);
    };
    await log.open?.(cursor, onAnyLogin);
    const marker = { name: `${application}-${encodeHex(random(6))}`, atMs: clock.now() };
    const [[self], sessions] = await server.connect(
      { application: marker.name },
      async (query) =>
        [
          await query<{ address: string; atMs: number }>(SELF),
          await query<Session>(SESSIONS, [users, cursor.sessionsAtMs?.[server.name] ?? 0]),
        ] as const,
    );
    ownAddress = self?.address;
    passwordless = new Set(sessions.map(({ pid }) => pid).filter((pid) => passwordless.has(pid)));
    return {
      sessions,
      needsPassword: ({ pid }) => !passwordless.has(pid),
      async readLog() {
        const coverage = await log.read(cursor, marker, onAnyLogin);
        cursor.sessionsAtMs = { ...cursor.sessionsAtMs, [server.name]: self?.atMs ?? 0 };
        const passed = ownRefusals.findLastIndex(({ atMs }) => atMs <= marker.atMs - coverage.delayMs);
        if (coverage.cause === undefined) ownRefusals.splice(0, passed + 1);
        return coverage;
      },
    };
  };
}

/**
 * Returns whether a login is a local `pg_isready`, which never sends a password and succeeds with any user. A server
 * that does not ask for a password logs it as a login.
 */
function isHealthCheck({ application, address, method = 'trust' }: LoggedLogin): boolean {
  return application === 'pg_isready' && LOCAL.has(address) && WITHOUT_PASSWORD.has(method);
}
