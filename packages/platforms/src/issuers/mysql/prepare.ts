/**
 * Sets up a MySQL or MariaDB server for a new issuer, the agent component that changes a login's password. With an
 * administrator's login, it plans the statements that create the issuer's own user and grant its privileges, and
 * derives the issuer's settings from the application's login.
 */
import { encodeHex } from '@rollcall/core/bytes';
import { type ComposeServer, findComposeServer } from '../../adapters/compose-server.ts';
import { reachInside } from '../../adapters/container-root.ts';
import { findExisting, isThisMachine } from '../../adapters/this-machine.ts';
import { mysqlVariableOf } from '../../compose-server.ts';
import { describeError } from '../../error-text.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import {
  type Administrator,
  type Application,
  freeLogins,
  HIDDEN,
  type Preparation,
  readApplication,
  SetupRefusal,
  type SetupRequest,
  WRITE_ENTRY,
  withParameters,
} from '../../issuer-setup.ts';
import { createServer, type Settings, TLS_MODES } from './driver.ts';
import { hashPassword } from './password-hash.ts';
import { parseServerUrl, type ServerUrl } from './server-url.ts';
import { type Facts, grantsInContainer, grantsOf, losesCounters, readFacts } from './setup-grants.ts';
import { quoteAccount, quoteText, runAll, type Session, show } from './sql.ts';

type AsAdmin = <T>(act: (session: Session) => Promise<T>) => Promise<T>;

/** The default socket paths on Debian and on Red Hat. */
const SOCKETS = ['/run/mysqld/mysqld.sock', '/var/lib/mysql/mysql.sock'];
const KEEP_COUNTING =
  'MariaDB will stop counting logins when it restarts. To keep it counting, add `performance_schema=ON` to the [mysqld] section of its configuration.';

/**
 * Logs in as the administrator, and returns the issuer's settings and the statements to run. Nothing changes until the
 * caller calls the result's `run`, which throws if a required statement fails, and only warns about optional ones.
 * Throws `SetupRefusal` if the login is unsuitable, for example because of its TLS parameters or an unknown user.
 */
export async function prepare(request: SetupRequest<Settings>, context: IssuerContext): Promise<Preparation> {
  const { settings, credential, ownUser } = request;
  const inside = await findComposeServer(request, 'mysql');
  const container = inside?.unit;
  const defaults = inside && { host: inside.host, dbname: mysqlVariableOf(inside.variables, 'DATABASE') ?? '' };
  const application = (): Application => readApplication(credential, 'mysql', defaults);
  const mysql = settings?.mysql ?? urlFor(application(), ownUser);
  const url = parseServerUrl(mysql);
  if (url === undefined)
    throw new SetupRefusal(`the issuer cannot use the TLS parameters of the login; ${WRITE_ENTRY}`);
  const asAdmin = await logIn(request.admin, { ...url, container }, inside, context);
  const facts = await asAdmin(readFacts);
  const logins = settings?.logins ?? chooseLogins(facts, application().user);
  const setsPassword = url.user === ownUser || !facts.users.includes(url.user);
  const [existing] = await asAdmin(({ query }) =>
    query<{ name: string }>(`select host as name from mysql.user where user = ${quoteText(url.user)} order by 1`),
  );
  const account = quoteAccount({ user: url.user, host: existing?.name ?? '%' });
  const plugin = facts.isMariadb ? 'mysql_native_password' : 'caching_sha2_password';
  const { needed, optional } = grantsOf(facts, account, url.database, logins.length > 1);
  if (inside !== undefined) optional.push(...grantsInContainer(facts, account));
  const neededWith = (hash: string): string[] => {
    const verb = facts.users.includes(url.user) ? 'ALTER' : 'CREATE';
    return [...(setsPassword ? [`${verb} USER ${account} IDENTIFIED WITH ${plugin} AS '${hash}'`] : []), ...needed];
  };
  return {
    entry: { mysql, container, logins },
    statements: [...neededWith(HIDDEN), ...optional].map((text) => `${text};`),
    setsPassword,
    run: (password) =>
      asAdmin(async (session) => {
        await runAll(session, neededWith(hashPassword(plugin, password, encodeHex(context.random(10)))));
        const warnings = losesCounters(facts) && inside === undefined ? [KEEP_COUNTING] : [];
        for (const text of optional)
          await session
            .query(text)
            .catch((error: unknown) =>
              warnings.push(`The server rejected this statement (${describeError(error)}):\n${text};`),
            );
        return { steps: [], warnings };
      }),
  };
}

/** Returns the URL for the issuer's own user, with the application's address, database and TLS settings. */
function urlFor({ address, dbname, tls, caFile, parameters }: Application, ownUser: string): string {
  // Omit `ssl-mode` if it is the default. With a CA file, the default verifies the certificate but not its host name.
  const isDefault = caFile === undefined ? tls === 'preferred' : !/verify.?(?:identity|full)/i.test(parameters);
  return withParameters(`mysql://${ownUser}@${address}/${encodeURIComponent(dbname)}`, {
    'ssl-mode': isDefault ? undefined : TLS_MODES[tls],
    'ssl-ca': caFile,
  });
}

/**
 * Returns the setting `logins`. One user suffices if the server logs which of two passwords a login used. Otherwise, a
 * second, unused name is added. Throws `SetupRefusal` if `user` does not exist.
 */
function chooseLogins({ users, hasErrorLog }: Facts, user: string): string[] {
  if (!users.includes(user)) throw new SetupRefusal(`the server has no user ${user}`);
  return hasErrorLog ? [user] : [user, ...freeLogins(user, users).slice(0, 1)];
}

/**
 * Finds a way to log in as the administrator (`root` by default), and returns a function that opens such sessions.
 * Without a password, it uses the Unix socket. With one, it tries the server's address first. For a Compose service,
 * the root password defaults to the one in the container's environment.
 */
function logIn(
  admin: Administrator,
  url: ServerUrl,
  inside: ComposeServer | undefined,
  context: IssuerContext,
): Promise<AsAdmin> {
  const { user = 'root' } = admin;
  const known = inside && user === 'root' ? mysqlVariableOf(inside.variables, 'ROOT_PASSWORD') : undefined;
  const attempt = (target: ServerUrl, password = ''): Promise<AsAdmin> => {
    const server = createServer('the server', target, undefined, context);
    const asAdmin: AsAdmin = (act) =>
      server.connect(act, { user, password, host: '', port: '', dbname: '', parameters: '' });
    return asAdmin(async (session) => {
      if (target.socket !== url.socket && (await show(session, 'variables', ['port'])).get('port') !== String(url.port))
        throw new Error(`${target.socket} belongs to another server`);
      return asAdmin;
    });
  };
  const bySocket = async (password?: string): Promise<AsAdmin> => {
    const socket = inside ? findSocketInside(inside) : await findLocalSocket(url, context);
    return attempt({ ...url, socket, tlsMode: 'DISABLED' }, password);
  };
  return admin.logIn(user, (password = known) => {
    if (password === undefined) return bySocket();
    const byAddress = attempt(url, password);
    // Even with a password, root@localhost may be allowed only through the socket. If both fail, throw the first error.
    return byAddress.catch(() => bySocket(password)).catch(() => byAddress);
  });
}

function findSocketInside({ unit, container }: ComposeServer): string {
  const socket = SOCKETS.map((path) => reachInside(container.State.Pid, path)).find(Boolean);
  if (socket === undefined) throw new Error(`${unit} has no socket ${SOCKETS[0]}`);
  return socket;
}

async function findLocalSocket(url: ServerUrl, { environment }: IssuerContext): Promise<string> {
  if (!(await isThisMachine(url.host))) throw new Error('the server is on another machine');
  const named = url.socket ?? environment['MYSQL_UNIX_PORT'];
  const socket = findExisting(named ? [named] : SOCKETS);
  if (socket === undefined) throw new Error(`there is no socket ${named ?? SOCKETS[0]}`);
  return socket;
}
