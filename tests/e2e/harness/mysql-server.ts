/**
 * Runs a temporary MySQL 8.4 or MariaDB server for tests. The server has the database `app`, and the user `rollcall`
 * for the issuer (the part of an agent that creates and disables database credentials). That user is created by the
 * same setup statements that Rollcall prints for operators.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import { type ConnectionOptions, createConnection } from 'mysql2/promise';
import { freePort } from '../../../examples/quickstart/free-port.ts';
import { findServer, runTool } from './tool.ts';

export type MysqlFlavor = 'mysql' | 'mariadb';

export interface MysqlServer {
  /** The TCP port on 127.0.0.1. */
  readonly port: number;
  readonly socket: string;
  readonly dir: string;
  /** The settings with which an issuer connects to this server. */
  readonly settings: { readonly mysql: string; readonly password_file: string };
  /** Runs one or more statements as root. */
  query<Row>(text: string): Promise<Row[]>;
  /** Creates a user with all privileges on `app`, and returns its URL. */
  addLogin(user: string): Promise<string>;
  /** Kills the server if it is running, and starts it again with these additional flags. */
  restart(flags?: readonly string[]): Promise<void>;
  /** Runs a script in the `mariadb` client, which stops at the first error. */
  runScript(script: string, user?: string): Promise<void>;
  /**
   * Starts a replica that replays everything since this server was initialized. Stop the replica before this server.
   */
  startReplica(flags?: readonly string[]): Promise<Running>;
  /** Shuts the server down cleanly. `restart` starts it again. */
  shutDown(): Promise<void>;
  /** Kills the server and deletes its files. */
  stop(): Promise<void>;
}

export type Running = Pick<MysqlServer, 'port' | 'socket' | 'query' | 'restart' | 'shutDown' | 'stop'>;

export interface MysqlOptions {
  /** Server flags for every start. `--defaults-file`, if present, must be first. */
  readonly flags?: readonly string[];
  readonly database?: string;
  /** The issuer's `logins` setting, on which the setup statements depend. */
  readonly logins?: readonly string[];
  /** The user that runs the setup statements instead of root, and the statements that create this user. */
  readonly admin?: { readonly user: string; readonly creation: string };
}

const START_MS = 240_000;
const programs = { mysql: findServer('mysql-server', 'mysqld'), mariadb: ['/usr/sbin/mariadbd'].find(existsSync) };
const lightFlags = {
  mysql: ['--innodb-redo-log-capacity=8M', '--innodb-flush-method=nosync', '--loose-mysqlx=0'],
  mariadb: ['--innodb-log-file-size=4M', '--debug-no-sync'],
};

/** Returns whether the server program of this flavor is installed. */
export function hasMysql(flavor: MysqlFlavor): boolean {
  return programs[flavor] !== undefined;
}

/** Opens a connection, runs the statements, closes the connection, and returns the rows. */
export async function queryMysql<Row>(to: string | ConnectionOptions, text: string): Promise<Row[]> {
  const options = typeof to === 'string' ? { uri: to } : to;
  const connection = await createConnection({ allowPublicKeyRetrieval: true, multipleStatements: true, ...options });
  try {
    return (await connection.query(text))[0] as Row[];
  } finally {
    await connection.end();
  }
}

/** Starts a new server on a free port, and resolves once it is set up. Throws with its log if it does not start. */
export async function startMysqlServer(flavor: MysqlFlavor, options: MysqlOptions = {}): Promise<MysqlServer> {
  const { database = 'app', logins, admin } = options;
  const dir = mkdtempSync(`${tmpdir()}/rc-mysql-`);
  await initialize(flavor, `${dir}/empty`);
  const copy = (name: string): string => {
    // auto.cnf contains the server's UUID, which must differ between a primary and its replicas.
    cpSync(`${dir}/empty`, `${dir}/${name}`, { recursive: true, filter: (path) => !path.endsWith('auto.cnf') });
    return `${dir}/${name}`;
  };
  const data = copy('data');
  const port = await freePort();
  const password = randomBytes(16).toString('hex');
  const running = await keepRunning(flavor, data, port, options.flags ?? []);
  const { query } = running;
  const settings = { mysql: `mysql://rollcall@127.0.0.1:${port}/${database}`, password_file: `${dir}/password` };
  writeFileSync(settings.password_file, password, { mode: 0o600 });
  const runScript = async (input: string, user = 'root'): Promise<void> => {
    const ran = await runTool('mariadb', ['--no-defaults', `--socket=${data}.sock`, `--user=${user}`], { input });
    if (ran.code !== 0) throw new Error(ran.stderr);
  };
  if (admin !== undefined) await query(admin.creation);
  const script = await issuerProviderOf(settings)?.setupOf?.({ ...settings, logins });
  await runScript(script?.join('\n') ?? '', admin?.user);
  await query(`create database ${database}; alter user rollcall identified by '${password}' account unlock`);
  return {
    ...running,
    dir,
    settings,
    runScript,
    async addLogin(user) {
      const secret = randomBytes(16).toString('hex');
      await query(`create user \`${user}\` identified by '${secret}'; grant all on app.* to \`${user}\``);
      return `mysql://${encodeURIComponent(user)}:${secret}@127.0.0.1:${port}/app`;
    },
    async startReplica(flags = []) {
      const own = await freePort();
      const replica = await keepRunning(flavor, copy(`replica-${own}`), own, ['--read-only', ...flags]);
      await query(`create user if not exists copier; grant replication slave on *.* to copier`);
      await replica.query(
        flavor === 'mysql'
          ? `change replication source to source_host='127.0.0.1', source_port=${port}, source_user='copier'; start replica`
          : `change master to master_host='127.0.0.1', master_port=${port}, master_user='copier'; start replica`,
      );
      return replica;
    },
    async stop() {
      await running.stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

function flagsOf(flavor: MysqlFlavor, data: string): string[] {
  const small = ['--innodb-buffer-pool-size=32M', '--innodb-doublewrite=0', '--innodb-use-native-aio=0'];
  // A server that starts deletes the temporary tables in its tmpdir, also those of another server.
  mkdirSync(`${data}.tmp`, { recursive: true });
  return [`--datadir=${data}`, `--tmpdir=${data}.tmp`, '--skip-name-resolve', ...small, ...lightFlags[flavor]];
}

async function initialize(flavor: MysqlFlavor, data: string): Promise<void> {
  const [program = '', ...flags] =
    flavor === 'mysql'
      ? [programs.mysql ?? '', '--initialize-insecure', '--performance-schema=0', `--user=${userInfo().username}`]
      : ['mariadb-install-db', '--auth-root-authentication-method=normal', '--skip-test-db'];
  const { code, stderr } = await runTool(program, ['--no-defaults', ...flagsOf(flavor, data), ...flags], {
    withinMs: START_MS,
  });
  if (code !== 0) throw new Error(stderr);
}

/** Starts a server on an initialized data directory, and returns a handle that stays valid across restarts. */
async function keepRunning(
  flavor: MysqlFlavor,
  data: string,
  port: number,
  flags: readonly string[],
): Promise<Running> {
  let running = await run(flavor, data, port, flags);
  return {
    port,
    socket: `${data}.sock`,
    query: running.query,
    stop: () => running.stop(),
    async restart(more = []) {
      await running.stop();
      running = await run(flavor, data, port, [...flags, ...more]);
    },
    async shutDown() {
      // The server may close the connection before it answers.
      await running.query('shutdown').catch(() => undefined);
      const isDown = (): boolean =>
        /Shutdown complete\b(?!.*ready for connections)/s.test(readFileSync(`${data}.err`, 'utf8'));
      for (const endMs = Date.now() + START_MS; !isDown(); await sleep(100))
        if (Date.now() > endMs) throw new Error('the server does not shut down');
    },
  };
}

/** Starts one server process, and waits until it answers a query. Throws with its error log if it does not. */
async function run(
  flavor: MysqlFlavor,
  data: string,
  port: number,
  flags: readonly string[],
): Promise<Pick<Running, 'query' | 'stop'>> {
  const [defaults = '', ...more] = flags[0]?.startsWith('--defaults-file') ? flags : ['--no-defaults', ...flags];
  const socketPath = `${data}.sock`;
  const log = `${data}.err`;
  const address = ['--bind-address=127.0.0.1', `--port=${port}`, `--socket=${socketPath}`, `--server-id=${port}`];
  const files = [`--user=${userInfo().username}`, `--log-error=${log}`, '--log-bin=binlog', '--sync-binlog=0'];
  // The shell kills the server when its standard input closes, which also happens if the test process is killed.
  const watch = ['-c', '"$@" & read -r _; kill -9 $!; wait', 'sh', programs[flavor] ?? ''];
  const child = spawn('/bin/sh', [...watch, defaults, ...flagsOf(flavor, data), ...address, ...files, ...more], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = once(child, 'exit');
  const query = <Row>(text: string): Promise<Row[]> => queryMysql({ socketPath, user: 'root' }, text);
  const stop = async (): Promise<void> => {
    child.stdin.end();
    await ended;
  };
  for (const endMs = Date.now() + START_MS; Date.now() < endMs; await sleep(100)) {
    if (await query('do 1').catch(() => false)) return { query, stop };
    if (existsSync(log) && readFileSync(log, 'utf8').includes('Aborting')) break;
  }
  await stop();
  throw new Error(readFileSync(log, 'utf8'));
}
