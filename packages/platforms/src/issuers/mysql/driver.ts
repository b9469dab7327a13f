/**
 * Builds the issuer for MySQL and MariaDB, which is the agent component that changes a login's password on the server,
 * and opens its connections. Each operation uses a new, short connection with a timeout. The rotation steps are in
 * `mysql-issuer.ts`, and the collection of usage is in `mysql-usage.ts`.
 */
import { addAbortListener } from 'node:events';
import { connect, isIP } from 'node:net';
import type { Login } from '@rollcall/core/internal/credentials';
import { loginTargetOf } from '@rollcall/core/internal/login-test';
import { decodeText } from '@rollcall/core/text';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { findServerAddress, withServiceNames } from '../../adapters/compose-server.ts';
import { systemRoots } from '../../adapters/dial.ts';
import { formatServerAddress, parseServerAddress } from '../../database-settings.ts';
import { codeOf, describeError } from '../../error-text.ts';
import type { Issuer } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { createAddressTest, type OtherAddress, type Way } from './address-test.ts';
import { shakeHands } from './handshake.ts';
import { createMysqlIssuer } from './mysql-issuer.ts';
import { createMysqlUsage } from './mysql-usage.ts';
import { parseServerUrl, type ServerUrl } from './server-url.ts';
import { errnoOf, type OwnLogin, quoteAccount, type Server, type Session } from './sql.ts';

export interface Settings {
  /** The URL of the primary, with the issuer's own user and the TLS parameters. */
  readonly mysql?: string;
  /** `compose:PROJECT/SERVICE`, if the primary is a Compose service on this host. */
  readonly container?: string;
  /** The file that contains the password of the issuer's own user. */
  readonly passwordFile?: string;
  /** The users that the issuer may change, starting with the original one. */
  readonly logins?: readonly string[];
  readonly replicas?: readonly string[];
  readonly ignoreReplicas?: readonly string[];
}

/** Limits the timeout for replicas, so that a replica that is down does not delay each of the agent's reports. */
const REPLICA_TIMEOUT_MS = 10_000;
/** Limits the timeout for the address in the credential, because a firewall may keep the issuer from reaching it. */
const OTHER_TIMEOUT_MS = 5_000;
/** Maps Rollcall's TLS levels to the values of MySQL's `ssl-mode`. */
export const TLS_MODES = {
  off: 'DISABLED',
  preferred: 'PREFERRED',
  required: 'REQUIRED',
  verified: 'VERIFY_IDENTITY',
} as const;

/** Returns the issuer for these settings, without connecting yet. Throws `TypeError` if the `mysql` URL is invalid. */
export function openMysqlIssuer(settings: Settings, context: IssuerContext): Issuer {
  const { mysql = '', container, passwordFile, logins = [], ignoreReplicas = [] } = settings;
  const url = parseServerUrl(mysql);
  if (url === undefined) throw new TypeError('issuers: the setting mysql is not a valid URL');
  const primary = createServer('the server', { ...url, container }, passwordFile, context);
  const replicaContext = { ...context, timeoutMs: Math.min(context.timeoutMs, REPLICA_TIMEOUT_MS) };
  const replicas = (settings.replicas ?? []).map((address): Server => {
    const target = { ...url, ...parseServerAddress(address), socket: undefined };
    const isIgnored = ignoreReplicas.includes(address) || ignoreReplicas.includes(target.host);
    return { ...createServer(`the replica ${address}`, target, passwordFile, replicaContext), isIgnored };
  });
  const servers = { primary, replicas };
  const known = [formatServerAddress(url), ...(settings.replicas ?? [])];
  const addressTestContext = { ...context, timeoutMs: Math.min(context.timeoutMs, OTHER_TIMEOUT_MS) };
  const otherAddressOf = (value: string, login: Login): OtherAddress | undefined => {
    const address = { host: login.host, port: Number(login.port) };
    const name = formatServerAddress(address);
    if (known.includes(name) || !/^[\w.:-]+$/.test(login.host) || /socket(?:path)?=/i.test(login.parameters))
      return undefined;
    const tls = loginTargetOf(value)?.tls;
    const asked = tls === undefined ? [] : [{ ...url, caFile: undefined, tlsMode: TLS_MODES[tls] }];
    // This address comes from the hub. The test therefore never sends the issuer's own password to it, and never reads
    // a file whose path is in the credential.
    const ways = [...asked, ...(url.tlsMode.startsWith('VERIFY') ? [url] : [])].map((one): Way => {
      const open = createConnector({ ...one, ...address, socket: undefined }, undefined, addressTestContext);
      return (act) => open(({ threadId }) => act(threadId), { ...login, dbname: '' });
    });
    return { name, ways };
  };
  return {
    ...createMysqlIssuer(servers, logins, createAddressTest(servers, otherAddressOf, context), context),
    usage: withServiceNames(createMysqlUsage(primary, replicas, logins, ignoreReplicas, context.clock), container),
  };
}

/** Returns a `Server` whose `connect` opens a new session for each call. `name` identifies it in messages. */
export function createServer(
  name: string,
  url: ServerUrl,
  passwordFile: string | undefined,
  context: IssuerContext,
): Server {
  const ownLogins: OwnLogin[] = [];
  const open = createConnector(url, passwordFile, context);
  return {
    name,
    isContainer: url.container !== undefined,
    ownLogins,
    ownRefusals: context.ownRefusals?.at(name) ?? [],
    connect: (act, login) =>
      open(async (connection) => act(await beginSession(connection, ownLogins, context.timeoutMs)), login),
  };
}

/**
 * Returns a function that connects to `url`, runs `act` and disconnects. It logs in as the issuer's user, or with
 * `login` if given. It ignores the address and parameters in `login`, because they come from the hub.
 */
function createConnector(
  url: ServerUrl,
  passwordFile: string | undefined,
  context: IssuerContext,
): <T>(act: (connection: Connection) => Promise<T>, login?: Login) => Promise<T> {
  const { tlsMode, caFile } = url;
  const readText = async (path: string | undefined): Promise<string> => {
    if (path === undefined) return '';
    const bytes = await context.readFile(path);
    // The ca.pem that MySQL generates has a zero byte at the end.
    const text = (decodeText(bytes) ?? decodeText(bytes.subarray(0, bytes.at(-1) === 0 ? -1 : undefined)))?.trim();
    // With an empty CA file, Node would trust every public CA.
    if (!text) throw new Error(`the file ${path} is empty, or is not text`);
    return text;
  };
  /**
   * Whether the last successful connection had no TLS, so that the next one skips the TLS attempt. The server logs each
   * aborted handshake, and blocks an address after too many.
   */
  let lacksTls = false;
  return async <T>(act: (connection: Connection) => Promise<T>, login?: Login) => {
    const { user, password, dbname } = login ?? {
      user: url.user,
      password: await readText(passwordFile),
      dbname: '',
    };
    const attempt = (more: ConnectionOptions): Promise<T> =>
      withConnection(url, { user, password, database: dbname, ...more }, context, async (connection) => {
        lacksTls = more.ssl === undefined;
        return act(connection);
      });
    const withoutTls = (): Promise<T> => attempt({ allowPublicKeyRetrieval: true });
    const skipsTlsOnSocket = tlsMode === 'PREFERRED' && url.socket !== undefined;
    if (tlsMode === 'DISABLED' || skipsTlsOnSocket) return withoutTls();
    const verifyIdentity = tlsMode === 'VERIFY_IDENTITY';
    // For an IP address, the mysql2 driver would check the certificate against the name `localhost`.
    if (verifyIdentity && isIP(url.host) !== 0)
      throw Object.assign(
        new Error(`ssl-mode=VERIFY_IDENTITY requires a host name instead of the IP address ${url.host}`),
        {
          code: 'HANDSHAKE_SSL_ERROR',
        },
      );
    if (!lacksTls) {
      const ca = caFile === undefined ? verifyIdentity && { ca: systemRoots() } : { ca: await readText(caFile) };
      try {
        return await attempt({ ssl: { ...ca, rejectUnauthorized: tlsMode.startsWith('VERIFY'), verifyIdentity } });
      } catch (error) {
        if (tlsMode !== 'PREFERRED' || codeOf(error) !== 'HANDSHAKE_NO_SSL_SUPPORT') throw error;
      }
    }
    // Reset the flag until this login succeeds: if it fails, the server may have restarted with TLS.
    lacksTls = false;
    return withoutTls();
  };
}

/** Connects, runs `act` and closes the connection. Throws if all this exceeds the timeout, or if the signal aborts. */
async function withConnection<T>(
  { host, port, socket, container }: ServerUrl,
  options: ConnectionOptions,
  { timeoutMs, signal }: IssuerContext,
  act: (connection: Connection) => Promise<T>,
): Promise<T> {
  // Only containers can resolve a Compose service's name, so connect to its IP address. The certificate is still
  // checked against the name.
  const reached = container !== undefined && socket === undefined ? await findServerAddress(container) : host;
  const stream = socket === undefined ? connect({ host: reached, port, noDelay: true }) : connect(socket);
  const stopped = Promise.withResolvers<never>();
  const stop = (): void => stopped.reject(new Error(`${socket ?? host} did not answer within ${timeoutMs} ms`));
  const timer = setTimeout(stop, timeoutMs);
  const listener = addAbortListener(signal, stop);
  const work = async (): Promise<T> => {
    // With LOCAL_FILES enabled, a server could make the client send it files from this host.
    const safe = { disableEval: true, flags: ['-LOCAL_FILES'], jsonStrings: true, connectTimeout: 0 };
    // Tell the driver that the stream is a Unix socket. Otherwise it requests the server's public key, which MySQL
    // treats as a wrong password on a socket.
    const address = { host, port, ...(socket !== undefined && { socketPath: socket }) };
    const connection = await shakeHands({ ...options, ...safe, ...address, stream });
    try {
      return await act(connection);
    } finally {
      await connection.end().catch(() => undefined);
    }
  };
  try {
    return await Promise.race([work(), stopped.promise]);
  } finally {
    clearTimeout(timer);
    listener[Symbol.dispose]();
    stream.destroy();
  }
}

/** Records the connection as one of the issuer's own logins, and sets the session variables that its SQL relies on. */
async function beginSession(connection: Connection, ownLogins: OwnLogin[], timeoutMs: number): Promise<Session> {
  const query = async <Row>(text: string): Promise<Row[]> => {
    try {
      return (await connection.query(text))[0] as Row[];
    } catch (error) {
      // Do not leak a password hash: the driver's error contains the statement, and a syntax error quotes part of it.
      throw Object.assign(new Error(describeError(error).replace(/ near '.*/s, '')), { errno: errnoOf(error) });
    }
  };
  const [self] = await query<{ id: number; login: string; account: string; version: string }>(
    'select connection_id() as id, user() as login, current_user() as account, version() as version',
  );
  if (self === undefined) throw new Error('the server did not report the current user');
  const { user, host: address } = splitAccount(self.login);
  ownLogins.push({ id: self.id, user, address });
  const isMariadb = self.version.includes('MariaDB');
  // `lock_wait_timeout` keeps a statement that waits for a lock from taking effect long after the issuer gave up.
  await query(`set names utf8mb4, sql_mode = '${isMariadb ? 'NO_AUTO_CREATE_USER' : ''}', sql_quote_show_create = 1,
    time_zone = '+00:00', autocommit = 1, sql_select_limit = 18446744073709551615, lock_wait_timeout = ${Math.ceil(timeoutMs / 2_000)}`);
  return { isMariadb, account: quoteAccount(splitAccount(self.account)), query };
}

function splitAccount(text: string): { user: string; host: string } {
  const at = text.lastIndexOf('@');
  return { user: text.slice(0, at), host: text.slice(at + 1) };
}
