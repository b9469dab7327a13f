/**
 * Failed logins to PostgreSQL while a password rotates. Each request reads its URL from a file, connects and reads a
 * table. Rollcall follows docs/guides/rotate-a-database-password.md, and Vault its page "PostgreSQL database secrets
 * engine", both with shorter times.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { startFleet } from '../fleet/real-fleet.ts';
import type { BenchResult } from '../measure.ts';
import { startPostgres } from '../scale/postgres.ts';
import { command } from '../scale/seed.ts';
import { EACH_SECOND, startVaultAgent } from '../vault/agent.ts';
import { dynamicRole, issueLogins, type Role, staticRole } from '../vault/database.ts';
import { startVault } from '../vault/server.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { rotateToEnd } from './rotate.ts';
import { type Contender, countFailures, HUB_SETTINGS, toResults } from './traffic.ts';

const PER_SECOND = 10;
const PASSWORD = randomBytes(16).toString('hex');

interface Database {
  readonly superuserUrl: string;
  readonly log: string;
  /** For `USER` or `USER:PASSWORD`, over TCP. */
  readonly urlOf: (login: string) => string;
}

type Start = (workspace: Workspace, database: Database) => Promise<Omit<Contender, 'call'>>;

export async function benchLogin(): Promise<BenchResult[]> {
  const call = (url: string) => query(url, 'select * from orders');
  const measure = (start: Start) =>
    inWorkspace(async (workspace) =>
      countFailures({ ...(await start(workspace, await startDatabase(workspace))), call }, PER_SECOND),
    );
  return [
    ...toResults('login.rollcall', await measure(startIssuer), 0),
    ...toResults('login.vault_dynamic', await measure(withVault(dynamicRole('20s')))),
    ...toResults('login.vault_static', await measure(withVault(staticRole('15s')))),
  ];
}

async function startDatabase({ atEnd }: Workspace): Promise<Database> {
  const { url, stop } = await startPostgres();
  atEnd(stop);
  await query(url, 'alter system set log_connections = on');
  await query(url, `select pg_reload_conf(); create role app login password '${PASSWORD}'`);
  await query(url, 'create table orders (); alter table orders owner to app');
  const socket = new URLSearchParams(url.split('?')[1]);
  return {
    superuserUrl: url,
    log: join(socket.get('host') ?? '', 'server.log'),
    urlOf: (login) => `postgresql://${login}@127.0.0.1:${socket.get('port')}/postgres`,
  };
}

const startIssuer: Start = async (workspace, { superuserUrl, log, urlOf }) => {
  const { dir, write, start } = workspace;
  const fleet = await startFleet(workspace, HUB_SETTINGS);
  const env = { HOME: dir, ROLLCALL_HUB: `unix:${fleet.hub.address.operatorSocket}` };
  const rollcall = (line: string) =>
    execFileSync(process.execPath, [command, ...line.split(' ')], { cwd: dir, env, stdio: 'pipe' });
  const ownPassword = randomBytes(16).toString('hex');
  const server = { postgres: urlOf('rollcall'), password_file: write('password', ownPassword), log };
  const hosts = {
    db: {
      issuers: [{ secret: 'app-db', ...server, owner: 'app', logins: ['app', 'app_a', 'app_b'], alternate: false }],
    },
    web: { token_files: [{ name: 'app-db', secret: 'app-db', path: join(dir, 'web'), send_only: true }] },
  };
  write('searched/notes', 'none');
  for (const [host, settings] of Object.entries(hosts)) {
    const state = join(dir, `${host}-state`);
    write(`${host}.yaml`, { state, join: await fleet.addHost(host), scan_paths: [join(dir, 'searched')], ...settings });
  }
  const input = rollcall('agent issuer-setup app-db --config db.yaml');
  execFileSync('psql', ['-Xq', '-v', 'ON_ERROR_STOP=1', superuserUrl], { input, stdio: 'pipe' });
  await query(superuserUrl, `alter role rollcall password '${ownPassword}'`);
  for (const host of Object.keys(hosts))
    start([process.execPath, command, 'agent', 'start', `--config=${dir}/${host}.yaml`]);
  write('app.env', `DATABASE_URL=${urlOf(`app:${PASSWORD}`)}\n`);
  rollcall('secret import app-db --env-file app.env --variable DATABASE_URL --issuer db --used-by web');
  const read = () => fleet.read('web', 'url');
  const rotate = async (): Promise<void> => {
    await rotateToEnd(fleet, 'app-db');
    if (new URL(read()).username !== 'app')
      throw new Error('The rotation ended before it returned to the first login.');
  };
  return { read, rotate };
};

function withVault(role: Role): Start {
  return async (workspace, { superuserUrl, urlOf }) => {
    const vault = await startVault(workspace);
    const contents = await issueLogins(vault, { runAsSuperuser: (text) => query(superuserUrl, text), urlOf }, role);
    const destination = join(workspace.dir, 'url');
    await startVaultAgent(workspace, vault, 'web', { ...EACH_SECOND, template: [{ contents, destination }] });
    return { read: () => readFileSync(destination, 'utf8') };
  };
}

async function query(connectionString: string, text: string): Promise<void> {
  const client = new pg.Client({ connectionString, application_name: 'bench' });
  client.on('error', () => undefined);
  try {
    await client.connect();
    await client.query(text);
  } finally {
    await client.end();
  }
}
