/** Sets a server up for an issuer, with an administrator's login. It needs no psql. */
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
import { stepForThisHost, stepsForLogins } from './hba-lines.ts';
import type { PostgresSettings } from './settings.ts';
import { type Query, quoteName, scramVerifier } from './sql.ts';
import { logOf, planRoles, type Survey, survey, warnOfMissingRoles } from './survey.ts';

type Request = SetupRequest<PostgresSettings>;
type AsAdmin = <T>(act: (query: Query) => Promise<T>) => Promise<T>;

const SSL_MODES = { off: 'disable', preferred: undefined, required: 'require', verified: 'verify-full' };
const HBA_RIGHTS = ['SELECT ON pg_hba_file_rules', 'EXECUTE ON FUNCTION pg_hba_file_rules()'];
const HBA_SECRETS = `select from pg_hba_file_rules where options::text ~ 'passwd|secret'`;
const TURN_LOG_ON = ['ALTER SYSTEM SET log_connections = on', 'SELECT pg_reload_conf()'];
/** An issuer that is already running must not take these logins for a caller. */
const application = LOGIN_TEST;

export async function prepare(request: Request, context: IssuerContext): Promise<Preparation> {
  const { settings, ownUser, passwordFile } = request;
  const postgres = settings?.postgres ?? urlFor(request);
  const user = decode(new URL(postgres).username);
  const database = decode(new URL(postgres).pathname.slice(1)) || user;
  const isLocal = await isThisMachine(addressOf(postgres).host);
  const asAdmin = await logIn(request.admin, postgres, isLocal, context);
  const found = await asAdmin((query) => survey(query, user));
  const exists = (name: string): boolean => found.roles.some((role) => role.name === name);
  const login = postgresLoginOf(request.credential);
  const { owner = '', logins = [] } = settings ?? chooseRoles(found, login?.user ?? '');
  if (!exists(owner)) throw new SetupRefusal(`the server has no role ${owner}`);

  const setsPassword = user === ownUser || !exists(user);
  const sharesHba = found.isSuperuser && (await asAdmin((query) => query(HBA_SECRETS))).length === 0;
  const statementsWith = (hash: string): string[] => [
    'BEGIN',
    ...planRoles(found, user, [owner, ...logins]),
    ...(setsPassword ? [`ALTER ROLE ${quoteName(user)} PASSWORD '${hash}'`] : []),
    ...(found.isOpenToAll ? [] : [`GRANT CONNECT ON DATABASE ${quoteName(database)} TO ${quoteName(user)}`]),
    ...(sharesHba ? HBA_RIGHTS.map((right) => `GRANT ${right} TO ${quoteName(user)}`) : []),
    'COMMIT',
    ...(found.lacksLog && found.isSuperuser ? TURN_LOG_ON : []),
  ];
  const isKeptOut = (as?: PostgresLogin): Promise<boolean> =>
    createConnect({ postgres, passwordFile }, context)(
      { application, ...(as && { login: as }) },
      async () => false,
    ).catch(isHbaRefusal);
  const log = isLocal ? logOf(found.settings) : undefined;
  return {
    entry: { postgres, owner, logins, alternate: logins.includes(owner) ? false : undefined, log },
    statements: statementsWith(HIDDEN).map((text) => `${text};`),
    setsPassword,
    run: (password) =>
      asAdmin(async (query) => {
        for (const text of statementsWith(scramVerifier(password, context.random(16)))) await query(text);
        const steps = found.isSuperuser ? await stepsForLogins(query, found, database, { owner, logins }) : [];
        if (login !== undefined && (await isKeptOut(login)))
          steps.push(await stepForThisHost(query, found, database, [user, ...logins]));
        else if (await isKeptOut()) steps.push(await stepForThisHost(query, found, database, [user]));
        return { steps, warnings: warnOfMissingRoles(await survey(query, user), user) };
      }),
  };
}

function urlFor({ credential, ownUser }: Request): string {
  const { address, dbname, user, tls, caFile, parameters } = readApplication(credential, 'postgres');
  const sslmode = new URLSearchParams(parameters).get('sslmode') ?? SSL_MODES[tls];
  return withParameters(`postgresql://${ownUser}@${address}/${encodeURIComponent(dbname || user)}`, {
    sslmode,
    sslrootcert: caFile,
  });
}

/** An owner that logs in itself needs two more logins, because a leak of the second one must not lead back to the owner. */
function chooseRoles({ roles }: Survey, user: string): { owner: string; logins: string[] } {
  const owner = roles.find(({ name }) => name === user)?.actsAs ?? user;
  const free = freeLogins(
    user,
    roles.map(({ name }) => name),
    'abcdefgh',
  );
  return { owner, logins: [user, ...free.slice(0, owner === user ? 2 : 1)] };
}

function logIn(admin: Administrator, postgres: string, isLocal: boolean, context: IssuerContext): Promise<AsAdmin> {
  const { user = 'postgres' } = admin;
  return admin.logIn(user, async (password) => {
    if (password === undefined && !isLocal) throw new Error('the server is on another machine');
    const open = createConnect(password === undefined ? socketOf(postgres, user, context) : { postgres }, context);
    const login = { user, password: password ?? '', host: '', port: '', dbname: '', parameters: '' };
    const asAdmin: AsAdmin = (act) =>
      open({ application, login }, async (query, pid) => {
        if ((await query('select where pg_catalog.pg_backend_pid() operator(pg_catalog.=) $1', [pid])).length === 0)
          throw new SetupRefusal(`the address is that of a pooler; ${WRITE_ENTRY}`);
        // The application can create functions in other schemas of its database.
        await query('set search_path = pg_catalog');
        return act(query);
      });
    return asAdmin(async () => asAdmin);
  });
}

function socketOf(postgres: string, peer: string, { environment: { PGHOST } }: IssuerContext): Endpoint {
  const { port } = addressOf(postgres);
  const socket = `${PGHOST?.startsWith('/') ? PGHOST : '/var/run/postgresql'}/.s.PGSQL.${port}`;
  if (findExisting([socket]) === undefined) throw new Error(`there is no socket ${socket}`);
  return { postgres: `${postgres.split('?')[0]}?sslmode=disable`, address: { host: dirname(socket), port }, peer };
}

/** A role without LOGIN has the same code. */
function isHbaRefusal(error: unknown): boolean {
  const { code, routine } = error as { code?: string; routine?: string };
  return code === '28000' && routine !== 'InitializeSessionUserId';
}
