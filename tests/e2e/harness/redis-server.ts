/** A temporary Redis or Valkey. `default` has a password, and the issuer has the rights of its printed setup. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@redis/client';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import { freePort } from '../../../examples/quickstart/free-port.ts';
import { findServer, findTool } from './tool.ts';
import { waitUntil } from './wait-until.ts';

export type RedisFlavor = 'redis' | 'valkey';

export interface RedisOptions {
  /** Where the server saves its users. */
  readonly saves?: 'aclfile' | 'config' | 'nowhere';
  readonly lines?: readonly string[];
}

export interface RedisServer {
  readonly port: number;
  /** Has the users, and is alone in its directory. */
  readonly file: string;
  readonly settings: { readonly redis: string; readonly password_file: string };
  urlOf(user: string, password?: string): string;
  /** As a user with all rights. */
  send<Reply = string>(...words: string[]): Promise<Reply>;
  /** Returns its URL. */
  addLogin(user: string, rules?: readonly string[]): Promise<string>;
  kill(): Promise<void>;
  start(): Promise<void>;
  stop(): Promise<void>;
}

export interface RedisSession {
  sendCommand<Reply>(words: string[]): Promise<Reply>;
  destroy(): void;
}

/** The first password of `default` and of each added login. */
export const REDIS_PASSWORD: string = randomBytes(16).toString('hex');
const ADMIN_PASSWORD = randomBytes(16).toString('hex');

export function findRedis(flavor: RedisFlavor): string | undefined {
  return flavor === 'redis' ? findTool('redis-server') : findServer('valkey-server', 'valkey-server');
}

/** Never connects. `createClient` builds a class with all commands each time, and `duplicate` does not. */
const template = createClient({ RESP: 2, commandOptions: { timeout: 60_000 } });

export function connectRedis(url: string, name = 'test'): Promise<RedisSession> {
  const client = template.duplicate({ url, name, socket: { reconnectStrategy: false, connectTimeout: 60_000 } });
  return client.on('error', () => undefined).connect();
}

export async function sendOnce<Reply = string>(url: string, ...words: string[]): Promise<Reply> {
  const session = await connectRedis(url);
  try {
    return await session.sendCommand<Reply>(words);
  } finally {
    session.destroy();
  }
}

/** Rejects without a clear answer. */
export async function redisAccepts(url: string): Promise<boolean> {
  try {
    return (await sendOnce(url, 'PING')) === 'PONG';
  } catch (error) {
    if (String(error).includes('WRONGPASS')) return false;
    throw error;
  }
}

export async function startRedisServer(
  flavor: RedisFlavor,
  { saves = 'aclfile', lines = [] }: RedisOptions = {},
): Promise<RedisServer> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-redis-'));
  const port = await freePort();
  const file = join(mkdtempSync(join(dir, 'etc-')), 'users.conf');
  const settings = { redis: `redis://rollcall@127.0.0.1:${port}`, password_file: join(dir, 'password') };
  writeFileSync(settings.password_file, `${ADMIN_PASSWORD}\n`, { mode: 0o600 });
  const users = [
    saves === 'aclfile' ? `user default on >${REDIS_PASSWORD} ~* &* +@all` : `requirepass ${REDIS_PASSWORD}`,
    `user admin on >${ADMIN_PASSWORD} ~* &* +@all`,
    `user rollcall >${ADMIN_PASSWORD}`,
  ];
  const config = ['bind 127.0.0.1', `port ${port}`, `dir ${dir}`, 'save ""', 'repl-diskless-sync-delay 0', ...lines];
  config.push(...(saves === 'aclfile' ? [`aclfile ${file}`] : users));
  writeFileSync(file, `${(saves === 'aclfile' ? users : config).join('\n')}\n`);

  const urlOf = (user: string, password = REDIS_PASSWORD): string =>
    `redis://${encodeURIComponent(user)}:${password}@127.0.0.1:${port}`;
  const send: RedisServer['send'] = (...words) => sendOnce(urlOf('admin', ADMIN_PASSWORD), ...words);
  const save = async (): Promise<unknown> =>
    saves !== 'nowhere' && send(...(saves === 'aclfile' ? ['ACL', 'SAVE'] : ['CONFIG', 'REWRITE']));
  let child: ChildProcess | undefined;
  let ended: Promise<unknown> | undefined;
  const start = async (): Promise<void> => {
    child = spawn(findRedis(flavor) ?? flavor, [saves === 'config' ? file : '-'], {
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    ended = once(child, 'exit');
    child.stdin?.end(config.join('\n'));
    await waitUntil(`${flavor} answers`, () => send('PING').catch(() => false), { everyMs: 30, withinMs: 60_000 });
  };
  const kill = async (): Promise<void> => {
    child?.kill('SIGKILL');
    await ended;
  };
  await start();
  for (const line of (await issuerProviderOf(settings)?.setupOf?.(settings)) ?? []) await send(...line.split(' '));
  await save();
  return {
    port,
    file,
    settings,
    urlOf,
    send,
    kill,
    start,
    async addLogin(user, rules = ['~*', '&*', '+@all', '-@admin']) {
      await send('ACL', 'SETUSER', user, 'on', `>${REDIS_PASSWORD}`, ...rules);
      await save();
      return urlOf(user);
    },
    stop: () => kill().then(() => rmSync(dir, { recursive: true, force: true })),
  };
}
