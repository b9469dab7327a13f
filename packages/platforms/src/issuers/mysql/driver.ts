/** Short connections to MySQL and MariaDB for their issuer. */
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
  readonly mysql?: string;
  readonly container?: string;
  readonly passwordFile?: string;
  readonly logins?: readonly string[];
  readonly replicas?: readonly string[];
  readonly ignoreReplicas?: readonly string[];
}

/** A replica that is down must not make each report late. */
const REPLICA_TIMEOUT_MS = 10_000;
/** A firewall may hide the programs' address from the issuer. */
const OTHER_TIMEOUT_MS = 5_000;
export const TLS_MODES = {
  off: 'DISABLED',
  preferred: 'PREFERRED',
  required: 'REQUIRED',
  verified: 'VERIFY_IDENTITY',
} as const;

export function openMysqlIssuer(settings: Settings, context: IssuerContext): Issuer {
  const { mysql = '', container, passwordFile, logins = [], ignoreReplicas = [] } = settings;
  const url = parseServerUrl(mysql);
  if (url === undefined) throw new TypeError('issuers: the setting mysql is not a valid URL');
  const primary = createServer('the server', { ...url, container }, passwordFile, context);
  const hurried = { ...context, timeoutMs: Math.min(context.timeoutMs, REPLICA_TIMEOUT_MS) };
  const replicas = (settings.replicas ?? []).map((address): Server => {
    const target = { ...url, ...parseServerAddress(address), socket: undefined };
    const isIgnored = ignoreReplicas.includes(address) || ignoreReplicas.includes(target.host);
    return { ...createServer(`the replica ${address}`, target, passwordFile, hurried), isIgnored };
  });
  const servers = { primary, replicas };
  const known = [formatServerAddress(url), ...(settings.replicas ?? [])];
  const brief = { ...context, timeoutMs: Math.min(context.timeoutMs, OTHER_TIMEOUT_MS) };
  const otherAddressOf = (value: string, login: Login): OtherAddress | undefined => {
    const address = { host: login.host, port: Number(login.port) };
    const name = formatServerAddress(address);
    if (known.includes(name) || !/^[\w.:-]+$/.test(login.host) || /socket(?:path)?=/i.test(login.parameters))
      return undefined;
    const tls = loginTargetOf(value)?.tls;
    const asked = tls === undefined ? [] : [{ ...url, caFile: undefined, tlsMode: TLS_MODES[tls] }];
    // The hub chooses this address, so it gets neither the issuer's own password nor a file that the credential names.
    const ways = [...asked, ...(url.tlsMode.startsWith('VERIFY') ? [url] : [])].map((one): Way => {
      const open = createConnector({ ...one, ...address, socket: undefined }, undefined, brief);
      return (act) => open(({ threadId }) => act(threadId), { ...login, dbname: '' });
    });
    return { name, ways };
  };
  return {
    ...createMysqlIssuer(servers, logins, createAddressTest(servers, otherAddressOf, context), context),
    usage: withServiceNames(createMysqlUsage(primary, replicas, logins, ignoreReplicas, context.clock), container),
  };
}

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

/** Takes neither address nor parameters from a login, because they come from the hub. */
function createConnector(
  url: ServerUrl,
  passwordFile: string | undefined,
  context: IssuerContext,
): <T>(act: (connection: Connection) => Promise<T>, login?: Login) => Promise<T> {
  const { tlsMode, caFile } = url;
  const readText = async (path: string | undefined): Promise<string> => {
    if (path === undefined) return '';
    const bytes = await context.readFile(path);
    // MySQL ends the ca.pem that it generates with a zero byte.
    const text = (decodeText(bytes) ?? decodeText(bytes.subarray(0, bytes.at(-1) === 0 ? -1 : undefined)))?.trim();
    // With an empty CA, Node would trust every public one.
    if (!text) throw new Error(`the file ${path} is empty, or is not text`);
    return text;
  };
  /** The server blocks an address after too many broken handshakes, and logs each. */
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
    if (tlsMode === 'DISABLED' || (tlsMode === 'PREFERRED' && url.socket !== undefined)) return withoutTls();
    const verifyIdentity = tlsMode === 'VERIFY_IDENTITY';
    // The driver would compare the certificate with the name localhost.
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
    // If this login fails, the server may have restarted with TLS.
    lacksTls = false;
    return withoutTls();
  };
}

async function withConnection<T>(
  { host, port, socket, container }: ServerUrl,
  options: ConnectionOptions,
  { timeoutMs, signal }: IssuerContext,
  act: (connection: Connection) => Promise<T>,
): Promise<T> {
  // Only containers can resolve the name of a service. A certificate must still have that name.
  const reached = container !== undefined && socket === undefined ? await findServerAddress(container) : host;
  const stream = socket === undefined ? connect({ host: reached, port, noDelay: true }) : connect(socket);
  const stopped = Promise.withResolvers<never>();
  const stop = (): void => stopped.reject(new Error(`${socket ?? host} did not answer within ${timeoutMs} ms`));
  const timer = setTimeout(stop, timeoutMs);
  const listener = addAbortListener(signal, stop);
  const work = async (): Promise<T> => {
    // With LOCAL_FILES, a server could ask for files of this host.
    const safe = { disableEval: true, flags: ['-LOCAL_FILES'], jsonStrings: true, connectTimeout: 0 };
    // The driver must know that the stream is a Unix socket. There, MySQL takes a request for its public key as a wrong password.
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

async function beginSession(connection: Connection, ownLogins: OwnLogin[], timeoutMs: number): Promise<Session> {
  const query = async <Row>(text: string): Promise<Row[]> => {
    try {
      return (await connection.query(text))[0] as Row[];
    } catch (error) {
      // The driver's error has the statement, and a syntax error quotes a part of it, which may be a hash.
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
  // A statement that waits for a lock must not take effect long after the issuer gave up.
  await query(`set names utf8mb4, sql_mode = '${isMariadb ? 'NO_AUTO_CREATE_USER' : ''}', sql_quote_show_create = 1,
    time_zone = '+00:00', autocommit = 1, sql_select_limit = 18446744073709551615, lock_wait_timeout = ${Math.ceil(timeoutMs / 2_000)}`);
  return { isMariadb, account: quoteAccount(splitAccount(self.account)), query };
}

function splitAccount(text: string): { user: string; host: string } {
  const at = text.lastIndexOf('@');
  return { user: text.slice(0, at), host: text.slice(at + 1) };
}
