/** PgBouncer in front of a deployment of PostgreSQL, with the settings of docs/reference/postgresql.md. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { queryOnce } from '../../../examples/database/servers.ts';
import { root } from '../../e2e/harness/child.ts';
import { freePort } from '../../e2e/harness/fleet.ts';
import type { PostgresServer } from '../../e2e/harness/postgres-server.ts';

export interface PoolerOptions {
  /** Like the default query before PgBouncer 1.24.1. */
  readonly ignoresExpiry?: boolean;
  /** Besides `pooler`. */
  readonly authFile?: readonly string[];
}

export async function startPooler(server: PostgresServer, password: string, options: PoolerOptions) {
  const manual = readFileSync(join(root, 'docs/reference/postgresql.md'), 'utf8');
  const lookup = /```sql\n(.*?)```/s.exec(manual)?.[1] ?? '';
  const script = options.ignoresExpiry ? lookup.replace(/ AND \(valuntil.*\)'/, `'`) : lookup;
  const made = await server.psql(`create role pooler login password '${password}';\n\\c shop\n${script}`);
  expect(made.stderr).toBe('');
  const port = await freePort();
  const path = join(server.dir, 'pgbouncer.ini');
  // The server trusts its Unix socket, so only the pooler checks passwords.
  const lines = `[databases]
    shop = host=${server.dir} port=${server.port}
    [pgbouncer]
    listen_addr = 127.0.0.1
    listen_port = ${port}
    unix_socket_dir =
    pool_mode = transaction
    admin_users = pooler
    auth_type = scram-sha-256
    auth_file = ${path}.users
    auth_user = pooler
    auth_query = SELECT * FROM public.lookup($1)\n`;
  writeFileSync(path, lines.replaceAll(/^ +/gm, ''));
  const writeAuthFile = (users: readonly string[]) =>
    writeFileSync(`${path}.users`, ['pooler', ...users].map((user) => `"${user}" "${password}"\n`).join(''));
  const run = (command: string) => queryOnce(`postgresql://pooler:${password}@127.0.0.1:${port}/pgbouncer`, command);

  let child: ChildProcess | undefined;
  async function restart(): Promise<void> {
    if (child?.kill('SIGKILL')) await once(child, 'exit');
    // PgBouncer refuses to run as root.
    const user = process.getuid?.() === 0 ? ['-u', 'nobody'] : [];
    child = spawn('pgbouncer', [...user, path], { env: { PATH: '/usr/sbin:/usr/bin' }, stdio: 'ignore' });
    await expect.poll(() => run('SHOW VERSION'), { timeout: 60_000 }).toHaveLength(1);
  }
  onTestFinished(() => void child?.kill('SIGKILL'));
  writeAuthFile(options.authFile ?? []);
  await restart();
  return { port, run, restart, writeAuthFile, consoleUrl: `postgresql://pooler@127.0.0.1:${port}/pgbouncer` };
}
