/**
 * Sets up a PostgreSQL server for a new issuer, the agent component that creates and disables database logins. With an
 * administrator's login, it plans the statements that create the issuer's own role and turn on connection logging, and
 * derives the issuer's settings from the application's login. It does not need psql.
 */
import { dirname } from 'node:path';
import { unescape as decode } from 'node:querystring';
import { LOGIN_TEST } from '@rollcall/core/internal/login-test';
import { type PostgresLogin, postgresLoginOf } from '@rollcall/core/issuers';
import { findExisting, isThisMachine } from '../../adapters/this-machine.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import {
  type Administrator,
  freeLogins,
  HIDDEN,
  type Preparation,
  readApplication,
  SetupRefusal,
  type SetupRequest,
  WRITE_ENTRY,
  withParameters,
} from '../../issuer-setup.ts';
import { addressOf, createConnect, type Endpoint } from './connect.ts';
import { findContainer, type ServerContainer } from './container.ts';
import { type HbaLine, lineForThisHost, linesForLogins, stepOf } from './hba-lines.ts';
import { planHbaRepair } from './hba-repair.ts';
import type { PostgresSettings } from './settings.ts';
import { type Query, quoteName, scramVerifier } from './sql.ts';
import { logOf, planRoles, type Survey, survey, warnOfMissingRoles } from './survey.ts';

type Request = SetupRequest<PostgresSettings>;
type AsAdmin = <T>(act: (query: Query) => Promise<T>) => Promise<T>;

/** Where the server runs: directly on this machine (`isLocal`), in a Compose container here (`inside`), or neither. */
interface Place {
  readonly isLocal: boolean;
  readonly inside: ServerContainer | undefined;
}

const SSL_MODES = { off: 'disable', preferred: undefined, required: 'require', verified: 'verify-full' };
const HBA_RIGHTS = ['SELECT ON pg_hba_file_rules', 'EXECUTE ON FUNCTION pg_hba_file_rules()'];
/**
 * Finds pg_hba.conf lines with a secret, such as an LDAP password. If there is one, the issuer may not read the rules.
 */
const HBA_SECRETS = `select from pg_hba_file_rules where options::text ~ 'passwd|secret'`;
const TURN_LOG_ON = ['ALTER SYSTEM SET log_connections = on', 'SELECT pg_reload_conf()'];
/** The application name of the setup's logins, so that a running issuer does not count them as uses by a caller. */
const application = LOGIN_TEST;

/**
 * Logs in as the administrator, and returns the issuer's settings and the statements to run. Nothing changes until the
 * caller calls the result's `run`. That also returns the lines that must be added to pg_hba.conf and, for a local
 * server, may offer to add them. Throws `SetupRefusal` if the owner role does not exist or the address belongs to a
 * pooler.
 */
export async function prepare(request: Request, context: IssuerContext): Promise<Preparation> {
  const { settings, ownUser, passwordFile, replaceFile } = request;
  const inside = await findContainer(request);
  const container = inside?.unit;
  const postgres = settings?.postgres ?? urlFor(request, inside);
  const user = decode(new URL(postgres).username);
  const database = decode(new URL(postgres).pathname.slice(1)) || user;
  const isLocal = inside === undefined && (await isThisMachine(addressOf(postgres).host));
  const asAdmin = await logIn(request.admin, postgres, { isLocal, inside }, context);
  const found = await asAdmin((query) => survey(query, user));
  const exists = (name: string): boolean => found.roles.some((role) => role.name === name);
  const login = postgresLoginOf(request.credential);
  const { owner = '', logins = [] } = settings ?? chooseRoles(found, login?.user ?? '');
  if (!exists(owner)) throw new SetupRefusal(`the server has no role ${owner}`);

  const setsPassword = user === ownUser || !exists(user);
  const sharesHba = found.isSuperuser && (await asAdmin((query) => query(HBA_SECRETS))).length === 0;
  // Only a superuser can change a superuser's role, so make the issuer one if the owner is. This is limited to a
  // container, over which root on this host has that power anyway.
  const isSuperuser = (name: string): boolean => found.roles.some((role) => role.name === name && role.isSuperuser);
  const isRaised = inside !== undefined && found.isSuperuser && isSuperuser(owner) && !isSuperuser(user);
  const statementsWith = (hash: string): string[] => [
    'BEGIN',
    ...planRoles(found, user, [owner, ...logins]),
    ...(isRaised ? [`ALTER ROLE ${quoteName(user)} SUPERUSER`] : []),
    ...(setsPassword ? [`ALTER ROLE ${quoteName(user)} PASSWORD '${hash}'`] : []),
    ...(found.isOpenToAll ? [] : [`GRANT CONNECT ON DATABASE ${quoteName(database)} TO ${quoteName(user)}`]),
    ...(sharesHba ? HBA_RIGHTS.map((right) => `GRANT ${right} TO ${quoteName(user)}`) : []),
    'COMMIT',
    ...(found.lacksLog && found.isSuperuser ? TURN_LOG_ON : []),
  ];
  const isKeptOut = (as?: PostgresLogin): Promise<boolean> =>
    createConnect({ postgres, container, passwordFile }, context)(
      { application, ...(as && { login: as }) },
      async () => false,
    ).catch(isHbaRefusal);
  const log = isLocal ? logOf(found.settings) : undefined;
  return {
    entry: { postgres, container, owner, logins, alternate: logins.includes(owner) ? false : undefined, log },
    statements: statementsWith(HIDDEN).map((text) => `${text};`),
    setsPassword,
    run: (password) =>
      asAdmin(async (query) => {
        for (const text of statementsWith(scramVerifier(password, context.random(16)))) await query(text);
        const lines = found.isSuperuser ? await linesForLogins(query, database, { owner, logins }) : [];
        const admit = (users: readonly string[]): Promise<HbaLine> =>
          lineForThisHost(query, found, database, users, inside ? 'samenet' : 'samehost');
        if (login !== undefined && (await isKeptOut(login))) lines.push(await admit([user, ...logins]));
        else if (await isKeptOut()) lines.push(await admit([user]));
        const path = isLocal && found.isSuperuser && lines.length > 0 ? found.settings['hba_file'] : undefined;
        return {
          steps: lines.map((line) => stepOf(found, line)),
          warnings: warnOfMissingRoles(await survey(query, user), user),
          repair: path && replaceFile ? await planHbaRepair({ asAdmin, replaceFile }, path, lines) : undefined,
        };
      }),
  };
}

/** Returns the URL for the issuer's own role, with the application's address, database and TLS settings. */
function urlFor({ credential, ownUser }: Request, inside: ServerContainer | undefined): string {
  const { address, dbname, user, tls, caFile, parameters } = readApplication(credential, 'postgres', inside?.defaults);
  const sslmode = new URLSearchParams(parameters).get('sslmode') ?? SSL_MODES[tls];
  return withParameters(`postgresql://${ownUser}@${address}/${encodeURIComponent(dbname || user)}`, {
    sslmode,
    sslrootcert: caFile,
  });
}

/**
 * Chooses the owner role (the role that `user` acts as) and the login roles. If `user` is the owner itself, two more
 * logins are added instead of one, so that a leak of the second login does not force programs back to the owner.
 */
function chooseRoles({ roles }: Survey, user: string): { owner: string; logins: string[] } {
  const owner = roles.find(({ name }) => name === user)?.actsAs ?? user;
  const free = freeLogins(
    user,
    roles.map(({ name }) => name),
    'abcdefgh',
  );
  return { owner, logins: [user, ...free.slice(0, owner === user ? 2 : 1)] };
}

/**
 * Verifies the administrator's login (`postgres` by default), and returns a function that opens such sessions. Without
 * a password, it connects through the Unix socket.
 */
function logIn(admin: Administrator, postgres: string, place: Place, context: IssuerContext): Promise<AsAdmin> {
  const { user = place.inside?.admin ?? 'postgres' } = admin;
  return admin.logIn(user, async (password) => {
    const endpoint =
      password === undefined ? socketOf(postgres, user, place, context) : { postgres, container: place.inside?.unit };
    const open = createConnect(endpoint, context);
    const login = { user, password: password ?? '', host: '', port: '', dbname: '', parameters: '' };
    const asAdmin: AsAdmin = (act) =>
      open({ application, login }, async (query, pid) => {
        if ((await query('select where pg_catalog.pg_backend_pid() operator(pg_catalog.=) $1', [pid])).length === 0)
          throw new SetupRefusal(
            `the address belongs to a connection pooler, not to the server itself; ${WRITE_ENTRY}`,
          );
        // Restrict `search_path`, because the application can create functions in other schemas of its database.
        await query('set search_path = pg_catalog');
        return act(query);
      });
    return asAdmin(async () => asAdmin);
  });
}

/** Returns the endpoint for the server's Unix socket, on this machine or in its container. Throws if there is none. */
function socketOf(
  postgres: string,
  peer: string,
  { isLocal, inside }: Place,
  { environment: { PGHOST } }: IssuerContext,
): Endpoint {
  const { port } = addressOf(postgres);
  const at = (host: string): Endpoint => ({
    postgres: `${postgres.split('?')[0]}?sslmode=disable`,
    address: { host, port },
  });
  if (inside !== undefined) {
    const folder = inside.socketFolder(port);
    if (folder === undefined) throw new Error(`${inside.unit} has no socket for port ${port} in /run/postgresql`);
    return at(folder);
  }
  if (!isLocal) throw new Error('the server is on another machine');
  const socket = `${PGHOST?.startsWith('/') ? PGHOST : '/var/run/postgresql'}/.s.PGSQL.${port}`;
  if (findExisting([socket]) === undefined) throw new Error(`there is no socket ${socket}`);
  return { ...at(dirname(socket)), peer };
}

/** Returns whether pg_hba.conf rejected a login. A role without LOGIN causes the same code, but in another routine. */
function isHbaRefusal(error: unknown): boolean {
  const { code, routine } = error as { code?: string; routine?: string };
  return code === '28000' && routine !== 'InitializeSessionUserId';
}
