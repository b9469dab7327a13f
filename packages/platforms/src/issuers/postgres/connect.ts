/**
 * Opens connections to PostgreSQL and PgBouncer for the PostgreSQL issuer, the agent component that creates and
 * disables database logins. Each operation uses a new, short connection with a timeout. It logs in either as the
 * issuer's own user, or with an application's login in order to test that login.
 */
import { addAbortListener } from 'node:events';
import { unescape as decode } from 'node:querystring';
import { decodeText } from '@rollcall/core/text';
import pg from 'pg';
import { parseIntoClientConfig } from 'pg-connection-string';
import { findServerAddress } from '../../adapters/compose-server.ts';
import { withSystemRoots } from '../../adapters/dial.ts';
import { connectAs } from '../../adapters/this-machine.ts';
import type { ServerAddress } from '../../database-settings.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { Query, Target } from './sql.ts';

/** Where and how to connect. */
export interface Endpoint {
  /** The URL of the server, with the issuer's own user and the TLS parameters. */
  readonly postgres?: string;
  /** The Compose service (`compose:PROJECT/SERVICE`) that the host name in `postgres` refers to. */
  readonly container?: string | undefined;
  readonly passwordFile?: string | undefined;
  /** If set, it is used instead of the address in the URL. */
  readonly address?: ServerAddress | undefined;
  /** Whether this is PgBouncer's admin console, which rejects the `options` startup parameter. */
  readonly isConsole?: boolean;
  /** For `peer` authentication: the Unix user as whom the socket is opened. */
  readonly peer?: string;
}

type ConnectPorts = Pick<IssuerContext, 'timeoutMs' | 'signal' | 'readFile' | 'clock'>;

/**
 * The work to do on a connection. `pid` is the process id that the server or pooler announced for canceling queries.
 */
type Act<T> = (query: Query, pid: number) => Promise<T>;

/** Connects, runs `act`, closes the connection, and returns the result of `act`. */
export type Open = <T>(target: Target, act: Act<T>) => Promise<T>;

const CONSOLE_LOGIN_MS = 5_000;

/**
 * Thrown if PgBouncer's console does not answer a login. With `auth_user` set, PgBouncer 1.18 never answers a console
 * user that is missing from its `auth_file`.
 */
export class SilentConsole extends Error {
  constructor() {
    super('no response; check that PgBouncer’s auth_file lists the console user');
  }
}

/** Returns the host and port of a PostgreSQL URL. The query parameters `host` and `port` take precedence. */
export function addressOf(postgres: string): ServerAddress {
  const { hostname, port, searchParams } = new URL(postgres);
  return {
    host: searchParams.get('host') ?? hostname.replaceAll(/[[\]]/g, ''),
    port: Number(searchParams.get('port') ?? (port || 5_432)),
  };
}

/**
 * Returns a function that opens a connection to `server` for each call. The call fails if it exceeds the context's
 * timeout, or if the context's signal aborts. Without an `sslmode`, it uses TLS if the server supports it.
 */
export function createConnect(server: Endpoint, context: ConnectPorts): Open {
  const { timeoutMs, signal, clock } = context;
  const session = async <T>(url: URL, act: Act<T>): Promise<T> => {
    const client = new pg.Client(await locate(configOf(url), server));
    // The pending call receives the same error. Without a listener, the event would crash the process.
    client.on('error', () => undefined);
    const stop = () => client.connection.stream.destroy(new Error(`PostgreSQL did not answer within ${timeoutMs} ms`));
    const cancelTimer = clock.after(timeoutMs, stop);
    const listener = addAbortListener(signal, stop);
    const cancelLoginTimer =
      server.isConsole === true
        ? clock.after(Math.min(CONSOLE_LOGIN_MS, timeoutMs / 2), () =>
            client.connection.stream.destroy(new SilentConsole()),
          )
        : undefined;
    try {
      await connectAs(server.peer, () => client.connect()).finally(cancelLoginTimer);
      const { processID } = client as unknown as { processID: number };
      const result = await act(async (text, values = []) => (await client.query(text, [...values])).rows, processID);
      await client.end();
      return result;
    } finally {
      cancelTimer();
      listener[Symbol.dispose]();
      client.connection.stream.destroy();
    }
  };

  return async (target, act) => {
    const url = await urlOf(server, target, context);
    if (url.searchParams.has('sslmode')) return session(url, act);
    // Emulate libpq's default of `prefer`, which the driver lacks: try TLS first, and fall back if it is unsupported.
    url.searchParams.set('sslmode', 'require');
    return session(url, act).catch((error: unknown) => {
      if (!String(error).includes('does not support SSL')) throw error;
      url.searchParams.set('sslmode', 'disable');
      return session(url, act);
    });
  };
}

function configOf(url: URL): pg.ClientConfig {
  const config = parseIntoClientConfig(url.href);
  return typeof config.ssl === 'object' ? { ...config, ssl: withSystemRoots(config.ssl) } : config;
}

/**
 * Replaces the host name of a Compose service with its container's IP address, because only containers can resolve that
 * name. The certificate is still checked against the name.
 */
async function locate(config: pg.ClientConfig, { postgres = '', container }: Endpoint): Promise<pg.ClientConfig> {
  const { host, ssl } = config;
  if (container === undefined || host !== addressOf(postgres).host) return config;
  const named = ssl && { ssl: { ...(ssl !== true && ssl), servername: host } };
  return { ...config, ...named, host: await findServerAddress(container) };
}

/**
 * Returns the connection URL for `target`. It does not copy a login's parameters, because they come from the hub and
 * can refer to files on this host. The only exception is `sslmode=disable`, when connecting to the login's own address.
 */
async function urlOf(
  { postgres = '', passwordFile, address, isConsole }: Endpoint,
  target: Target,
  { timeoutMs, readFile }: ConnectPorts,
): Promise<URL> {
  const { application, login, asCaller, setsRole } = target;
  const url = new URL(postgres);
  const set = (name: string, value: string) => url.searchParams.set(name, value);
  replaceSystemRoot(url.searchParams);
  if (url.searchParams.get('sslmode') === 'prefer') url.searchParams.delete('sslmode');
  set('uselibpqcompat', 'true');
  set('application_name', application);
  if (address !== undefined) {
    set('host', address.host);
    set('port', String(address.port));
  }
  if (login === undefined) {
    // Restrict `search_path`, because the application's logins can create functions in other schemas. The statement
    // timeout keeps a statement from taking effect after the issuer gave up.
    let options = `-c search_path=pg_catalog -c statement_timeout=${timeoutMs}`;
    const user = url.searchParams.get('user') ?? decode(url.username);
    if (setsRole === true) options += ` -c role=${user.replaceAll(/[\s\\]/g, '\\$&')}`;
    // Commit locally, or an unavailable synchronous standby would keep a leaked login valid. The issuer waits for
    // standbys separately.
    if (isConsole !== true) set('options', `${options} -c synchronous_commit=local`);
    if (passwordFile !== undefined) set('password', decodeText(await readFile(passwordFile))?.trim() ?? '');
    return url;
  }
  set('user', login.user);
  set('password', login.password);
  if (asCaller === true && login.dbname !== '') url.pathname = `/${encodeURI(login.dbname)}`;
  if (asCaller === true && login.host !== '') {
    set('host', login.host);
    set('port', login.port);
    if (new URLSearchParams(login.parameters).get('sslmode') === 'disable') set('sslmode', 'disable');
  }
  return url;
}

/**
 * Translates libpq's `sslrootcert=system`, which the driver would treat as a file name, into `sslmode=verify-full`.
 * Throws if a different `sslmode` is set.
 */
function replaceSystemRoot(parameters: URLSearchParams): void {
  if (parameters.get('sslrootcert') !== 'system') return;
  // The host name must be verified, because anyone can get a certificate from a public CA for some name.
  if ((parameters.get('sslmode') ?? 'verify-full') !== 'verify-full')
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  parameters.delete('sslrootcert');
  parameters.set('sslmode', 'verify-full');
}
