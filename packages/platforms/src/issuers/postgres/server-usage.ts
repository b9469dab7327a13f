/** Who logs in at one server. The log has short connections, and `pg_stat_activity` has those that stay open. */
import { encodeHex } from '@rollcall/core/bytes';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { LoggedLogin } from './connection-log.ts';
import type { LogCoverage, LogSource, PostgresCursor } from './log-source.ts';
import type { Server } from './servers.ts';
import type { PostgresSettings } from './settings.ts';

export interface Session extends LoggedLogin {
  readonly pid: number;
  /** `null` without `pg_read_all_stats`. */
  readonly idleMs: number | null;
  /** The session has run a statement since the last look, or the issuer cannot tell. */
  readonly hasWorked: boolean;
}

export interface ServerObservation {
  readonly sessions: readonly Session[];
  /** Passes on the logins and refusals of callers, up to this look at most. */
  readLog(): Promise<LogCoverage>;
  /** Known once the log is read. */
  needsPassword(session: Session): boolean;
}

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

/** Background workers have no client, and no password. A health check can be caught before it ends. */
const SESSIONS = `
  select pid, usename as user, coalesce(application_name, '') as application, ${ADDRESS} as address,
    extract(epoch from now() - state_change)::float8 * 1000 as "idleMs",
    coalesce(state <> 'idle' or state_change >= to_timestamp($2::float8 / 1000), true) as "hasWorked"
  from pg_stat_activity where usename = any($1) and (client_port is not null or backend_type is null)
    and (application_name = 'pg_isready' and backend_start > now() - interval '5s') is not true order by state_change`;

const WITHOUT_PASSWORD: ReadonlySet<string | undefined> = new Set(['trust', 'peer', 'ident', 'cert', 'gss', 'sspi']);
const LOCAL: ReadonlySet<string> = new Set(['[local]', '127.0.0.1', '::1']);
const REMEMBERED_CHECKS = 16;

export function createServerUsage(
  { clock, random, application }: IssuerContext & { readonly application: string },
  server: Server,
  log: LogSource,
  { owner, container }: Pick<PostgresSettings, 'owner' | 'container'>,
): ObserveServer {
  const { ownRefusals } = server;
  let ownAddress: string | undefined;
  let logsMethods = false;
  /** The owner keeps LOGIN, so these sessions work whatever happens to its password. */
  let passwordless = new Set<number | undefined>();

  /** The processes of health checks. For a role with NOLOGIN, a refusal follows. */
  const checks = new Set<number | undefined>();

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
    // Before version 17, `trust` shows only as a missing line. That is too little to overlook any other program.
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

/** `pg_isready` never sends a password, and succeeds with any user. A server that asks for no password logs it as a login. */
function isHealthCheck({ application, address, method = 'trust' }: LoggedLogin): boolean {
  return application === 'pg_isready' && LOCAL.has(address) && WITHOUT_PASSWORD.has(method);
}
