/** A temporary PostgreSQL 15 or 18 that logs connections, and has no role but `postgres`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { queryOnce } from '../../../examples/database/servers.ts';
import { root } from './child.ts';
import { findServer, runTool, type ToolRan } from './tool.ts';

export type PostgresVersion = 15 | 18;

export interface PostgresServer {
  /** On 127.0.0.1, where logins need a password. */
  readonly port: number;
  /** Has the Unix socket, which trusts every role, and the data directory `data`. */
  readonly dir: string;
  readonly log: string;
  /** By default as the superuser. */
  query<Row>(text: string, user?: string): Promise<Row[]>;
  psql(script: string, user?: string): Promise<ToolRan>;
  /** Crashes the server, and waits until it has started again. */
  restart(): Promise<void>;
  stop(): Promise<void>;
}

/** The directory with the programs of this version, if it is installed. */
export function findPostgres(version: PostgresVersion): string | undefined {
  const initdb = version === 18 ? findServer('postgresql', 'initdb') : '/usr/lib/postgresql/15/bin/initdb';
  return initdb !== undefined && existsSync(initdb) ? dirname(initdb) : undefined;
}

/** `settings` are lines of postgresql.conf. With `primary`, this is its standby, which streams if it has `primary_conninfo`. */
export async function startPostgresServer(
  version: PostgresVersion,
  settings: readonly string[] = [],
  primary?: PostgresServer,
  programs = findPostgres(version),
): Promise<PostgresServer> {
  if (programs === undefined) throw new Error(`PostgreSQL ${version} is not installed`);
  const flags = ['fsync=off', 'shared_buffers=16MB', 'log_connections=on', ...settings].flatMap((one) => ['-c', one]);
  if (primary !== undefined) flags.push(primary.dir, String(primary.port));
  const child = spawn(process.execPath, [join(root, 'scripts/postgres.mjs'), ...flags], {
    env: { ...process.env, PATH: programs },
  });
  const ended = once(child, 'exit');
  const failed = once(child.stderr, 'data');
  const awaitUrl = async (): Promise<string> => {
    const line = String(await Promise.race([once(child.stdout, 'data'), failed])).trim();
    if (!line.startsWith('postgres://')) throw new Error(line);
    return line;
  };
  const url = await awaitUrl();
  const socket = new URLSearchParams(url.split('?')[1]);
  const dir = socket.get('host') ?? '';
  const urlOf = (user = 'postgres'): string => url.replace('postgres@', `${encodeURIComponent(user)}@`);
  return {
    port: Number(socket.get('port')),
    dir,
    log: join(dir, 'server.log'),
    query: (text, user) => queryOnce(urlOf(user), text),
    psql: (input, user) => runTool(join(programs, 'psql'), ['-XwAtq', urlOf(user)], { input }),
    async restart() {
      child.kill('SIGUSR2');
      await awaitUrl();
    },
    async stop() {
      child.stdin.end();
      await ended;
    },
  };
}
