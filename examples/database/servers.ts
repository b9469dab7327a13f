/** A temporary PostgreSQL with a role for the issuer, and a PgBouncer in front of it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { freePort } from '../quickstart/free-port.ts';

export interface Database {
  readonly port: number;
  /** The settings of an issuer, apart from its secret and its roles. */
  readonly settings: { readonly postgres: string; readonly password_file: string; readonly log: string };
  /** As a superuser. */
  query<Row>(text: string): Promise<Row[]>;
  /** Creates an owner role and its first login, and returns the URL of that login. */
  addLogin(owner: string, login: string, port?: number): Promise<string>;
  /** Returns its port. */
  startPgBouncer(): Promise<number>;
  /** With these, an issuer lists the clients of the PgBouncer at that port. */
  poolerSettings(port: number): { pgbouncer: string[]; pgbouncer_password_file: string };
  /** Resolves when the server has recovered. */
  crash(): Promise<void>;
  stop(): void;
}

const newPassword = (): string => randomBytes(16).toString('hex');

export async function startDatabase(): Promise<Database> {
  const server = spawn(process.execPath, [join(import.meta.dirname, '../../scripts/postgres.mjs')]);
  const url = String(await Promise.race([once(server.stdout, 'data'), once(server.stderr, 'data')])).trim();
  if (!url.startsWith('postgres://')) throw new Error(url);
  const socket = new URLSearchParams(url.split('?')[1]);
  const dir = socket.get('host') ?? '';
  const port = Number(socket.get('port'));
  const query = <Row>(text: string) => queryOnce<Row>(url, text);
  const crash = async (): Promise<void> => {
    const startedAt = async () => JSON.stringify(await query('select pg_postmaster_start_time()'));
    const before = await startedAt();
    server.kill('SIGUSR2');
    await retry(async () => {
      if ((await startedAt()) === before) throw new Error('PostgreSQL has not restarted');
    });
  };

  const password = newPassword();
  const passwordFile = join(dir, 'issuer-password');
  writeFileSync(passwordFile, `${password}\n`, { mode: 0o600 });
  await query(
    `create role rollcall login createrole password '${password}' in role pg_read_all_stats, pg_signal_backend`,
  );
  for (const setting of ['log_connections', 'logging_collector']) await query(`alter system set ${setting} = on`);
  await crash();

  let pooler: ChildProcess | undefined;
  return {
    port,
    query,
    crash,
    settings: {
      postgres: `postgresql://rollcall@127.0.0.1:${port}/postgres`,
      password_file: passwordFile,
      log: join(dir, 'data/log/*.log'),
    },

    async addLogin(owner, login, at = port) {
      const ownerName = pg.escapeIdentifier(owner);
      const name = pg.escapeIdentifier(login);
      const own = newPassword();
      await query(`create role ${ownerName}; grant create on schema public to ${ownerName};
        create role ${name} login password '${own}' in role ${ownerName}; alter role ${name} set role to ${ownerName};
        grant ${ownerName}, ${name} to rollcall with admin option`);
      return `postgresql://${encodeURIComponent(login)}:${own}@127.0.0.1:${at}/postgres`;
    },

    async startPgBouncer() {
      const listen = await freePort();
      const config = join(dir, 'pgbouncer.ini');
      const own = newPassword();
      await query(`create role pooler login password '${own}'; grant select on pg_shadow to pooler`);
      writeFileSync(`${config}.users`, `"pooler" "${own}"\n`);
      const lines = [
        '[databases]',
        `postgres = host=127.0.0.1 port=${port} auth_user=pooler`,
        '[pgbouncer]',
        'listen_addr = 127.0.0.1',
        `listen_port = ${listen}`,
        'unix_socket_dir =',
        'auth_type = scram-sha-256',
        `auth_file = ${config}.users`,
        'auth_query = select usename, passwd from pg_shadow where usename = $1',
        'admin_users = pooler',
        'pool_mode = transaction',
        'server_idle_timeout = 2',
      ];
      writeFileSync(config, `${lines.join('\n')}\n`);
      // PgBouncer refuses to run as root.
      const user = process.getuid?.() === 0 ? ['-u', 'nobody'] : [];
      pooler = spawn('pgbouncer', [...user, config], {
        stdio: 'ignore',
        env: { PATH: `${process.env['PATH']}:/usr/sbin` },
      });
      await once(pooler, 'spawn');
      await retry(() => queryOnce(`postgresql://pooler:${own}@127.0.0.1:${listen}/postgres`, 'select 1'));
      writeFileSync(join(dir, 'pooler-password'), own, { mode: 0o600 });
      return listen;
    },

    poolerSettings: (listen) => ({
      pgbouncer: [`postgresql://pooler@127.0.0.1:${listen}/pgbouncer`],
      pgbouncer_password_file: join(dir, 'pooler-password'),
    }),

    stop() {
      pooler?.kill('SIGKILL');
      server.stdin.end();
    },
  };
}

export async function queryOnce<Row>(url: string, text: string, application = 'example'): Promise<Row[]> {
  const client = new pg.Client({ connectionString: url, application_name: application });
  client.on('error', () => undefined);
  try {
    await client.connect();
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

async function retry(act: () => Promise<unknown>): Promise<void> {
  for (const endMs = Date.now() + 60_000; ; await sleep(100)) {
    try {
      await act();
      return;
    } catch (error) {
      if (Date.now() > endMs) throw error;
    }
  }
}
