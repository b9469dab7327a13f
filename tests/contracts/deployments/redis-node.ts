/** One Redis or Valkey that starts from its own files and arguments. Its operator runs the commands of the manual. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../../../examples/quickstart/free-port.ts';
import { findRedis, REDIS_PASSWORD, type RedisFlavor, sendOnce } from '../../e2e/harness/redis-server.ts';
import { runTool } from '../../e2e/harness/tool.ts';
import { waitUntil } from '../../e2e/harness/wait-until.ts';

/** Each as lines of configuration. */
export interface Layout {
  /** Without it, the server has no configuration file. */
  readonly conf?: readonly string[];
  readonly included?: readonly string[];
  readonly acl?: readonly string[];
  readonly args?: readonly string[];
  /** The setup ends with CONFIG REWRITE, as the manual of 0.4 said. */
  readonly isRewritten?: boolean;
}

export type RedisNode = Awaited<ReturnType<typeof startNode>>;

export const REQUIREPASS = `requirepass ${REDIS_PASSWORD}`;
export const MODULE = 'loadmodule ./tiny.so';
export const userLine = (name: string): string => `user ${name} on >${REDIS_PASSWORD} ~* &* +@all`;

/** Does what `RedisModule_Init` of redismodule.h does for every module. */
const MODULE_SOURCE = `int RedisModule_OnLoad(void **context) {
  void (*describe)(void *, const char *, int, int);
  int (*find)(const char *, void *) = context[0], (*isBusy)(const char *);
  find("RedisModule_SetModuleAttribs", &describe);
  find("RedisModule_IsModuleNameBusy", &isBusy);
  if (isBusy("tiny")) return 1;
  describe(context, "tiny", 1, 1);
  return 0;
}`;

function scriptOf(heading: string): string {
  const page = readFileSync(new URL('../../../docs/reference/redis.md', import.meta.url), 'utf8');
  return /```sh\n(.*?)```/s.exec(page.split(`## ${heading}\n`)[1] ?? '')?.[1] ?? 'false';
}

export async function startNode(flavor: RedisFlavor, layout: Layout) {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-redis-'));
  const port = await freePort();
  const read = (name: string) => readFileSync(join(dir, name), 'utf8').split('\n').filter(Boolean);
  const write = (name: string, lines: readonly string[] = []) =>
    writeFileSync(join(dir, name), `${lines.join('\n')}\n`, { mode: 0o600 });
  const urlOf = (user: string, password = REDIS_PASSWORD) => `redis://${user}:${password}@127.0.0.1:${port}`;
  const send = <Reply = string>(...words: string[]) => sendOnce<Reply>(urlOf('admin'), ...words);
  const settings = { redis: `redis://rollcall@127.0.0.1:${port}`, passwordFile: join(dir, 'password') };
  let args = ['bind 127.0.0.1', `port ${port}`, 'repl-diskless-sync-delay 0', ...(layout.args ?? [])];
  let stop = async (): Promise<unknown> => undefined;
  onTestFinished(() => stop().then(() => rmSync(dir, { recursive: true })));

  async function shell(script: string, input = ''): Promise<void> {
    const env = { REDISCLI_AUTH: REDIS_PASSWORD, conf: 'redis.conf', acl: join(dir, 'users.acl') };
    const asAdmin = script.replaceAll('redis-cli', `redis-cli -p ${port} --user admin`);
    const { code, stderr } = await runTool('sh', ['-c', asAdmin], { cwd: dir, env, input });
    expect(code, stderr).toBe(0);
  }

  async function restart(): Promise<void> {
    await stop();
    const words = [...(layout.conf ? [join(dir, 'redis.conf')] : []), ...args.flatMap((one) => `--${one}`.split(' '))];
    const child = spawn(findRedis(flavor) ?? flavor, words, { cwd: dir });
    const ended = once(child, 'close');
    // After SIGTERM, a primary would wait for its replicas.
    stop = () =>
      send('SAVE')
        .catch(() => undefined)
        .then(() => child.kill('SIGKILL'))
        .then(() => ended);
    let log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log += text));
    const isSettled = () => child.exitCode !== null || log.includes('Ready to accept');
    await waitUntil(`${flavor} starts`, isSettled, { everyMs: 20, withinMs: 60_000 });
    if (child.exitCode !== null) throw new Error(`the server does not start: ${log}`);
    await expect(sendOnce(urlOf('default', 'wrong'), 'PING')).rejects.toThrow('WRONGPASS');
  }

  /** Steps 2 to 4 of the move to an aclfile. */
  function removeRepeats(): Promise<void> {
    const stays = (line: string) => !/^(?:user|requirepass) /.test(line);
    write('included.conf', read('included.conf').filter(stays));
    args = args.filter(stays);
    if (args.includes(MODULE))
      write(
        'redis.conf',
        read('redis.conf').filter((line) => line !== MODULE),
      );
    return restart();
  }

  write('password', [REDIS_PASSWORD]);
  write('included.conf', layout.included);
  write('users.acl', layout.acl);
  write('redis.conf', [
    ...(layout.conf ?? []),
    layout.included ? 'include included.conf' : '',
    layout.acl ? 'aclfile users.acl' : '',
  ]);
  if ([...args, ...read('redis.conf')].includes(MODULE))
    await shell('gcc -shared -fPIC -nostdlib -o tiny.so -xc -', MODULE_SOURCE);
  await restart();
  await sendOnce(urlOf('default'), 'ACL', 'SETUSER', ...userLine('admin').split(' ').slice(1));
  for (const line of (await issuerProviderOf(settings)?.setupOf?.(settings)) ?? []) await send(...line.split(' '));
  await send('ACL', 'SETUSER', 'rollcall', `>${REDIS_PASSWORD}`);
  if (layout.acl) await send('ACL', 'SAVE');
  if (layout.isRewritten) await send('CONFIG', 'REWRITE');

  return {
    port,
    settings,
    urlOf,
    send,
    read,
    restart,
    removeRepeats,
    async moveToAclfile(): Promise<void> {
      await shell(scriptOf('Move to an aclfile'));
      if (layout.conf === undefined) args.push('aclfile users.acl');
      await removeRepeats();
      await send('ACL', 'SAVE');
    },
    async removeRequirepass(): Promise<void> {
      await shell(scriptOf('requirepass'));
      await send(...(layout.acl ? ['ACL', 'SAVE'] : ['CONFIG', 'REWRITE']));
      write(
        'redis.conf',
        read('redis.conf').filter((line) => !line.startsWith('requirepass')),
      );
    },
  };
}
