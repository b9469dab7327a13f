/**
 * Sets up real MySQL and MariaDB servers in the ways in which they are commonly deployed, for the contract in
 * `whole-server.ts`. That contract checks that the issuer (the part of an agent that creates and disables database
 * credentials) rotates the login `app` without changing anything else on the servers.
 */
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { Account } from '@rollcall/core/internal/credentials';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished } from 'vitest';
import { type MysqlFlavor, type MysqlOptions, queryMysql, startMysqlServer } from '../../e2e/harness/mysql-server.ts';
import type { Deployment, Finding, Session } from '../whole-server.ts';
import { dumpAndRestore, snapshotOf } from './mysql-state.ts';

/** One way to deploy the server. */
export interface Topology extends Pick<MysqlOptions, 'flags' | 'database' | 'admin'> {
  /** Whether the server starts with an option file that includes a directory. Otherwise its option file is empty. */
  readonly hasOptionFile?: boolean;
  /** SQL statements, separated by semicolons, with which the application's login creates stored objects. */
  readonly objects?: string;
  /**
   * The kind of replica to start. A partial replica contains the application's database, but neither its login nor
   * other databases. An unlisted replica is left out of the issuer's settings.
   */
  readonly replica?: 'full' | 'partial' | 'partial and unlisted';
  /** The privileges of the application's login on `reports.sales`, a table in another database. */
  readonly further?: string;
  /**
   * The objection that the rotation plan is expected to raise against rotating with a second user. The remedy is to
   * configure a single login.
   */
  readonly againstTwo?: RegExp;
}

const WAIT = { timeout: 60_000, interval: 100 };
const REFUSALS = [1045, 3118, 4151];
const ON_DATABASE = `select, insert, update, delete, create, drop, references, index, alter, create temporary tables, lock tables,
  execute, create view, show view, create routine, alter routine, event, trigger`;

/** Imitates the master user of Amazon RDS, which can close other users' sessions only through `mysql.rds_kill`. */
export const RDS_ADMIN = {
  user: 'master',
  creation: `create user rdsadmin@localhost account lock; grant all on *.* to rdsadmin@localhost;
    create definer = rdsadmin@localhost procedure mysql.rds_kill(thread bigint) sql security definer kill thread;
    create user master;
    grant ${ON_DATABASE}, reload, process, show databases, replication slave, replication client, create user on *.* to master with grant option`,
};

export const topologies = {
  'an option file with !includedir': { hasOptionFile: true },
  'the official image': {
    database: 'my_app',
    flags: ['--host-cache-size=0', '--character-set-server=utf8mb4', '--collation-server=utf8mb4_unicode_ci'],
  },
  'stored objects': {
    flags: ['--log-bin-trust-function-creators'],
    objects: `create function total() returns int deterministic return 1; create procedure tidy() do 1;
      create view recent as select id from orders; create event nightly on schedule every 1 day starts '2037-01-01' do do 1;
      create trigger stamp before insert on orders for each row set @seen = 1`,
    againstTwo: /definer of views, routines, triggers, events .* dump .* restore .* alter/,
  },
  'a full replica': { replica: 'full', further: 'select (id)' },
  'a partial replica': { replica: 'partial', further: 'select' },
  'a partial replica that is not listed': { replica: 'partial and unlisted', further: 'select' },
  'a partial replica without a granted column': {
    replica: 'partial',
    further: 'select (id)',
    againstTwo: /would stop replication at the replica 127.0.0.1:\d+.*reports.sales.id/,
  },
  'a managed server': { admin: RDS_ADMIN, flags: ['--loose-log-error-verbosity=3'] },
} satisfies Record<string, Topology>;

/**
 * Starts the servers of a topology, creates the application's login and data, and returns the deployment once the
 * replicas have the data. `firstLogins` is the issuer's `logins` setting until a remedy changes it. The servers stop
 * when the test finishes.
 */
export async function deployMysql(
  flavor: MysqlFlavor,
  firstLogins: readonly string[],
  topology: Topology,
): Promise<Deployment> {
  const { database = 'app', admin, replica: kind, further, againstTwo } = topology;
  const etc = writeOptionFiles();
  // Rollcall's documentation asks operators to set the last two flags.
  const common = [...(topology.flags ?? []), '--performance-schema=ON', '--loose-userstat'];
  // Without any option file, MySQL would also skip the settings of SET PERSIST.
  const flags = [`--defaults-file=${etc}/${topology.hasOptionFile ? 'my' : 'empty'}.cnf`, ...common];
  let logins = firstLogins;
  const server = await startMysqlServer(flavor, { ...topology, flags, logins });
  onTestFinished(() => server.stop(), 120_000);
  const first = { user: 'app', password: randomBytes(16).toString('hex') };
  const unreplicated = kind?.startsWith('partial') ? 'set sql_log_bin = 0;' : '';
  // This is the grant that the official container images give to the application's user.
  await server.runScript(
    `${unreplicated} create user app identified by '${first.password}';
    grant ${admin ? ON_DATABASE : 'all'} on \`${database.replaceAll('_', '\\_')}\`.* to app`,
    admin?.user,
  );
  if (further !== undefined)
    await server.query(`grant all on reports.* to rollcall with grant option; ${unreplicated}
      create database reports; create table reports.sales (id int); grant ${further} on reports.sales to app`);
  const as = (login: Account, text: string) =>
    queryMysql({ host: '127.0.0.1', port: server.port, database, ...login }, text);
  await as(first, `create table orders (id int primary key); insert into orders values (1)`);
  // MySQL would store a semicolon as a part of a trigger or an event.
  for (const statement of topology.objects?.split(';') ?? []) await as(first, statement);
  const replicas = kind === undefined ? [] : [await server.startReplica([...common, '--loose-log-error-verbosity=3'])];
  for (const replica of replicas) onTestFinished(() => replica.stop(), 120_000);
  const all = [server, ...replicas];

  const awaitReplicas = async (login: Account): Promise<void> => {
    for (const id of [2, 1]) {
      await as(login, `update orders set id = ${id}`);
      for (const { query } of replicas)
        await expect.poll(() => query(`select id from ${database}.orders`), WAIT).toEqual([{ id }]);
    }
  };
  await awaitReplicas(first);

  const runPrinted = (text: string) =>
    server.runScript(/\brun (.*)/.exec(text)?.[1] ?? expect.unreachable(text), admin?.user);
  const setLogins = async (text: string): Promise<void> => {
    logins = [/logins: \[(\w+)]/.exec(text)?.[1] ?? expect.unreachable(text)];
  };
  const findings: Finding[] = againstTwo && logins.length > 1 ? [{ says: againstTwo, remedy: setLogins }] : [];
  if (flavor === 'mysql' && findings.length > 0)
    findings.push({ says: /the server .*\.error_log/, remedy: runPrinted });
  if (flavor === 'mysql' && !admin && (againstTwo || logins.length === 1))
    findings.push({ says: /the server .*log_error_verbosity/, remedy: runPrinted });

  return {
    url: `mysql://app:${first.password}@127.0.0.1:${server.port}/${database}`,
    settings: () => ({
      mysql: server.settings.mysql,
      passwordFile: server.settings.password_file,
      logins,
      replicas: kind === 'partial and unlisted' ? [] : replicas.map(({ port }) => `127.0.0.1:${port}`),
    }),
    addresses: Object.fromEntries(
      (kind === 'full' ? all : [server]).map(({ port }, at) => [
        at === 0 ? 'the primary' : 'the replica',
        (login: Account) => logIn(port, login),
      ]),
    ),
    findings,
    awaitReplicas,
    dumpAndRestore: (login) => dumpAndRestore(flavor, server.port, database, login),
    snapshot: async () => ({
      files: globSync([`${etc}/**/*.cnf`, `${server.dir}/*/*.cnf`])
        .sort()
        .map((path) => [path, readFileSync(path, 'utf8')]),
      servers: await Promise.all(all.map((one) => snapshotOf(flavor, one))),
    }),
    async restart() {
      await Promise.all(all.map((one) => one.shutDown()));
      for (const one of all) await one.restart();
    },
  };
}

/** Opens a session. Returns `undefined` if the server refuses the login, and throws on any other failure. */
export async function logIn(port: number, { user, password }: Account): Promise<Session | undefined> {
  try {
    const connection = await createConnection({
      host: '127.0.0.1',
      port,
      user,
      password,
      allowPublicKeyRetrieval: true,
    });
    connection.on('error', () => undefined);
    return {
      isOpen: () =>
        connection.query('do 1').then(
          () => true,
          () => false,
        ),
      close: async () => connection.destroy(),
    };
  } catch (error) {
    if (!REFUSALS.includes((error as { errno: number }).errno)) throw error;
    return undefined;
  }
}

/** Creates a temporary directory with `empty.cnf`, and with a `my.cnf` that includes `conf.d`. Returns its path. */
function writeOptionFiles(): string {
  const etc = mkdtempSync(`${tmpdir()}/rc-mysql-etc-`);
  onTestFinished(() => rmSync(etc, { recursive: true }));
  writeFileSync(`${etc}/empty.cnf`, '');
  mkdirSync(`${etc}/conf.d`);
  writeFileSync(`${etc}/my.cnf`, `[mysqld]\nmax_connections = 80\n!includedir ${etc}/conf.d/\n`);
  writeFileSync(
    `${etc}/conf.d/50-server.cnf`,
    '[mysqld]\nsql_mode = TRADITIONAL\ndefault_time_zone = +05:30\nloose-password_history = 5\n',
  );
  return etc;
}
