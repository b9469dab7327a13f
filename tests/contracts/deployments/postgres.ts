/**
 * Sets up a real PostgreSQL server with a shop's database, and optionally a replica and PgBouncer, for the contract in
 * `whole-server.ts`. That contract checks that the issuer (the part of an agent that creates and disables database
 * credentials) rotates the application's login without changing anything else on the servers.
 */
import { appendFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Account } from '@rollcall/core/internal/credentials';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import pg from 'pg';
import { expect, onTestFinished } from 'vitest';
import { queryOnce } from '../../../examples/database/servers.ts';
import {
  findPostgres,
  type PostgresServer,
  type PostgresVersion,
  startPostgresServer,
} from '../../e2e/harness/postgres-server.ts';
import { runTool } from '../../e2e/harness/tool.ts';
import type { Deployment, Session } from '../whole-server.ts';
import { type PoolerOptions, startPooler } from './pgbouncer.ts';

export interface PostgresOptions {
  /** The role that programs log in as. With the official container image, that is often the superuser `postgres`. */
  readonly owner?: 'app' | 'postgres';
  /** The role that runs the setup statements. `manager` has only the privileges that a managed service grants. */
  readonly admin?: 'postgres' | 'manager';
  /** The kind of replica to start. A logical `subscriber` receives one table, and none of the roles. */
  readonly replica?: 'standby' | 'subscriber';
  readonly pooler?: PoolerOptions;
  /** The directory of the server's programs. */
  readonly programs?: string;
}

const PASSWORD = 'the-first-password-of-the-shop';
const WAIT = { timeout: 60_000, interval: 100 };
const VISITS = 'create table public.visits (id int primary key)';

const SHOP = `${VISITS};
  create schema shop;
  alter default privileges in schema shop grant select on tables to reports;
  create table shop.orders (id serial primary key, seller name default current_user, total numeric);
  alter table shop.orders enable row level security;
  create policy own on shop.orders using (seller = current_user);
  create view shop.large as select * from shop.orders where total > 100;
  create function shop.keep() returns trigger security definer language plpgsql as 'begin return new; end';
  create trigger keep before insert on shop.orders for each row execute function shop.keep();
  insert into shop.orders (id, total) values (1, 5), (2, 500)`;

/**
 * Starts the servers, creates the shop's database, and runs the issuer's setup statements. Returns the deployment
 * together with the primary, the pooler, and `administer`, which runs a script as the admin role. The servers stop when
 * the test finishes.
 */
export async function deployPostgres(version: PostgresVersion, options: PostgresOptions = {}) {
  const { owner = 'app', admin = 'postgres' } = options;
  const start = async (settings: readonly string[], from?: PostgresServer) => {
    const server = await startPostgresServer(version, settings, from, options.programs);
    onTestFinished(() => server.stop());
    return server;
  };
  const primary = await start(['wal_level=logical']);
  await createShop(primary, owner, admin);
  const base = {
    postgres: `postgresql://rollcall@127.0.0.1:${primary.port}/shop`,
    passwordFile: join(primary.dir, 'issuer'),
    log: primary.log,
    owner,
    logins: [owner, 'further_a', 'further_b'],
  };
  writeFileSync(base.passwordFile, PASSWORD, { mode: 0o600 });
  const setup = (await issuerProviderOf(base)?.setupOf?.(base)) ?? [];
  await psql(primary, ['\\c shop', ...setup, `alter role rollcall password '${PASSWORD}'`].join('\n'), admin);

  const pooler = options.pooler && (await startPooler(primary, PASSWORD, options.pooler));
  const source = `host=${primary.dir} port=${primary.port} user=postgres`;
  const retries = 'wal_retrieve_retry_interval=100ms';
  const standby =
    options.replica === 'standby' ? await start([retries, `primary_conninfo='${source}'`], primary) : undefined;
  const subscriber = options.replica === 'subscriber' ? await start([retries]) : undefined;
  if (subscriber !== undefined) {
    await psql(primary, '\\c shop\ncreate publication visits for table public.visits');
    const subscription = `create subscription visits connection '${source} dbname=shop' publication visits`;
    await psql(subscriber, `create database shop;\n\\c shop\n${VISITS}; ${subscription}`);
  }
  const servers = [primary, standby ?? subscriber ?? []].flat();
  const ports = Object.entries({ primary, standby, pooler }).flatMap(([name, one]) => (one ? { name, ...one } : []));
  let visits = 0;

  const deployment: Deployment = {
    url: urlOf({ user: owner, password: PASSWORD }, (pooler ?? primary).port),
    settings: () => ({
      ...base,
      ...(standby && { replicas: [`127.0.0.1:${standby.port}`] }),
      ...(pooler && { pgbouncer: [pooler.consoleUrl] }),
    }),
    addresses: Object.fromEntries(ports.map(({ name, port }) => [name, (login: Account) => logIn(urlOf(login, port))])),
    snapshot: () => Promise.all(servers.map((server) => snapshot(version, server, owner))),
    async restart() {
      for (const server of [...servers, pooler]) await server?.restart();
    },
    async awaitReplicas(login) {
      const changes = [
        [`insert into public.visits values (${++visits})`, `${visits}\n`],
        ['delete from public.visits', ''],
      ] as const;
      for (const [change, rows] of changes) {
        await queryOnce(urlOf(login, primary.port), change);
        for (const server of servers)
          await expect.poll(() => psql(server, '\\c shop\ntable public.visits'), WAIT).toBe(rows);
      }
    },
    async dumpAndRestore({ user, password }) {
      const run = (program: string, args: string, input = '') =>
        runClient(version, program, `-h 127.0.0.1 -p ${primary.port} -U ${user} ${args}`, {
          input,
          env: { PGPASSWORD: password },
        });
      // Without owners in the dump, each object belongs to the role that restores it. `discard all` imitates a
      // connection pool, which resets a session before it reuses it.
      const dump = await run('pg_dump', '--schema=shop --no-owner --clean --if-exists shop');
      await run('psql', '-Xq -v ON_ERROR_STOP=1 restored', `discard all;\n${dump}`);
      return linesOf(await run('pg_dump', 'restored'));
    },
  };
  return { ...deployment, primary, pooler, administer: (script: string) => psql(primary, script, admin) };
}

async function createShop(server: PostgresServer, owner: string, admin: string): Promise<void> {
  mkdirSync(join(server.dir, 'data/conf.d'));
  writeFileSync(join(server.dir, 'data/conf.d/shop.conf'), 'work_mem = 8MB\n');
  appendFileSync(join(server.dir, 'data/postgresql.conf'), `include_dir 'conf.d'\n`);
  const manager =
    'create role manager login createrole createdb; grant pg_monitor, pg_signal_backend to manager with admin option';
  await psql(server, `select pg_reload_conf(); ${manager}`);
  if (owner !== admin)
    await psql(server, `create role ${owner} login connection limit 50; grant ${owner} to ${admin}`, admin);
  const script = `alter role ${owner} password '${PASSWORD}'; alter role ${owner} set lock_timeout = '1min';
    create role reports login password '${PASSWORD}' valid until '2999-01-01';
    create database shop owner ${owner}; create database restored owner ${owner};
    revoke connect on database restored from public`;
  await psql(server, script, admin);
  await psql(server, `\\c shop\n${SHOP}`, owner);
}

/**
 * Returns the server's configuration files, its non-default settings, and a full dump. The dump omits what a rotation
 * may change: the issuer's additional logins, and the owner's password and expiry time.
 */
async function snapshot(version: PostgresVersion, server: PostgresServer, owner: string) {
  const dump = await runClient(version, 'pg_dumpall', `-h ${server.dir} -p ${server.port} -U postgres`);
  const files = globSync(join(server.dir, 'data/{,conf.d/}*.conf')).sort();
  return {
    files: files.map((path) => [path, readFileSync(path, 'utf8')]),
    settings: await server.query(`select name, setting from pg_settings where source <> 'default' order by 1`),
    dump: linesOf(dump)
      .filter((line) => !new RegExp(`^(?:CREATE ROLE|ALTER ROLE|GRANT|GRANT ${owner} TO) further_[ab]\\b`).test(line))
      .map((line) =>
        line.startsWith(`ALTER ROLE ${owner} WITH`) ? line.replaceAll(/ (?:PASSWORD|VALID UNTIL) '.*?'/g, '') : line,
      ),
  };
}

/** Splits a dump into lines, without blank lines, comments, and the random key that differs in each dump. */
function linesOf(dump: string): string[] {
  return dump.split('\n').filter((line) => !/^(?:$|--|\\(?:un)?restrict )/.test(line));
}

async function psql(server: PostgresServer, script: string, user?: string): Promise<string> {
  const { code, stdout, stderr } = await server.psql(`\\set ON_ERROR_STOP on\n${script}`, user);
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

async function runClient(version: PostgresVersion, program: string, args: string, options = {}): Promise<string> {
  const { code, stdout, stderr } = await runTool(join(findPostgres(version) ?? '', program), args.split(' '), options);
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

function urlOf({ user, password }: Account, port: number): string {
  return `postgresql://${user}:${password}@127.0.0.1:${port}/shop`;
}

/** Opens a session. Returns `undefined` if the server refuses the login, and throws on any other failure. */
async function logIn(connectionString: string): Promise<Session | undefined> {
  const client = new pg.Client({ connectionString }).on('error', () => undefined);
  try {
    await client.connect();
    await client.query('select 1');
  } catch (error) {
    await client.end();
    if (/authentication failed|no such user|not permitted to log in/.test(String(error))) return undefined;
    throw error;
  }
  return { isOpen: () => client.query('select 1').then(Boolean, () => false), close: () => client.end() };
}
