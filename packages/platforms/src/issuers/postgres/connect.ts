/** Short connections to PostgreSQL for its issuer. */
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

export interface Endpoint {
  readonly postgres?: string;
  /** The Compose service that the host in `postgres` stands for. */
  readonly container?: string | undefined;
  readonly passwordFile?: string | undefined;
  /** Replaces the address in the URL. */
  readonly address?: ServerAddress | undefined;
  /** PgBouncer's console refuses options. */
  readonly isConsole?: boolean;
  /** For the method `peer`: the user of this machine that opens the socket. */
  readonly peer?: string;
}

type ConnectPorts = Pick<IssuerContext, 'timeoutMs' | 'signal' | 'readFile' | 'clock'>;

/** `pid` is the process id that the other side has announced for cancelling queries. */
type Act<T> = (query: Query, pid: number) => Promise<T>;

export type Open = <T>(target: Target, act: Act<T>) => Promise<T>;

const CONSOLE_LOGIN_MS = 5_000;

/** With `auth_user`, PgBouncer 1.18 never answers a console user that its `auth_file` lacks. */
export class SilentConsole extends Error {
  constructor() {
    super('no response; check that PgBouncer’s auth_file lists the console user');
  }
}

export function addressOf(postgres: string): ServerAddress {
  const { hostname, port, searchParams } = new URL(postgres);
  return {
    host: searchParams.get('host') ?? hostname.replaceAll(/[[\]]/g, ''),
    port: Number(searchParams.get('port') ?? (port || 5_432)),
  };
}

export function createConnect(server: Endpoint, context: ConnectPorts): Open {
  const { timeoutMs, signal, clock } = context;
  const session = async <T>(url: URL, act: Act<T>): Promise<T> => {
    const client = new pg.Client(await locate(configOf(url), server));
    // The pending call gets the same error. Without a listener, Node would end the process.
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
    // Like libpq's default, which the driver lacks: TLS if the server has it.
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

/** Only containers can resolve the name of a service. A certificate must still have that name. */
async function locate(config: pg.ClientConfig, { postgres = '', container }: Endpoint): Promise<pg.ClientConfig> {
  const { host, ssl } = config;
  if (container === undefined || host !== addressOf(postgres).host) return config;
  const named = ssl && { ssl: { ...(ssl !== true && ssl), servername: host } };
  return { ...config, ...named, host: await findServerAddress(container) };
}

/** Takes no parameters from a login, because they come from the hub and can name files. */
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
    // The logins can create functions in other schemas. And a statement must not take effect after the issuer gave up.
    let options = `-c search_path=pg_catalog -c statement_timeout=${timeoutMs}`;
    const user = url.searchParams.get('user') ?? decode(url.username);
    if (setsRole === true) options += ` -c role=${user.replaceAll(/[\s\\]/g, '\\$&')}`;
    // A dead synchronous standby would keep a leaked login alive. The issuer waits for standbys by itself.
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

/** The driver would take libpq's `sslrootcert=system` for a file. */
function replaceSystemRoot(parameters: URLSearchParams): void {
  if (parameters.get('sslrootcert') !== 'system') return;
  // Anyone can get a certificate for some name from a public CA.
  if ((parameters.get('sslmode') ?? 'verify-full') !== 'verify-full')
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  parameters.delete('sslrootcert');
  parameters.set('sslmode', 'verify-full');
}
