/** Redis or Valkey for the whole-server contract. */
import { randomUUID } from 'node:crypto';
import type { Account } from '@rollcall/core/internal/credentials';
import { expect } from 'vitest';
import { connectRedis, REDIS_PASSWORD, type RedisFlavor, sendOnce } from '../../e2e/harness/redis-server.ts';
import type { Deployment, Session } from '../whole-server.ts';
import { type Layout, type RedisNode, startNode } from './redis-node.ts';

export interface Topology extends Layout {
  readonly logins?: readonly [string, string];
  readonly hasReplica?: boolean;
  /** What the plan says. The operator follows its link to the manual. */
  readonly fixes?: RegExp;
  readonly stays?: RegExp;
}

/** The name that CONFIG has for the operator, where a topology renames it. */
const RENAMED = 'PRIVATE-CONFIG';
export const RENAME_CONFIG = `rename-command CONFIG ${RENAMED}`;
const COPY = `redis.call('RESTORE', 'copy', 0, redis.call('DUMP', 'orders'))
  return redis.call('LPOP', 'copy', 10)`;

export async function deployRedis(flavor: RedisFlavor, topology: Topology): Promise<Deployment> {
  const { logins, fixes, stays, conf = [] } = topology;
  const primary = await startNode(flavor, topology);
  const link = [`replicaof 127.0.0.1 ${primary.port}`, 'masteruser replication', `masterauth ${REDIS_PASSWORD}`];
  const replicas = topology.hasReplica ? [await startNode(flavor, { ...topology, conf: [...conf, ...link] })] : [];
  const nodes = [primary, ...replicas];
  const sendAs = ({ user, password }: Account, ...words: string[]) => sendOnce(primary.urlOf(user, password), ...words);
  await primary.send('RPUSH', 'orders', 'first', 'second');

  async function remedy(text: string): Promise<void> {
    expect(text).toMatch(/redis\.md#(?:requirepass|move-to-an-aclfile)/);
    for (const node of nodes) await (text.includes('#requirepass') ? node.removeRequirepass() : node.moveToAclfile());
  }

  return {
    url: primary.urlOf(logins?.[0] ?? ''),
    settings: () => ({
      ...primary.settings,
      ...(logins && { logins }),
      replicas: replicas.map(({ port }) => `127.0.0.1:${port}`),
    }),
    addresses: Object.fromEntries(
      nodes.map((node) => [node === primary ? 'the primary' : 'the replica', (login: Account) => logIn(node, login)]),
    ),
    findings: [...(fixes ? [{ says: fixes, remedy }] : []), ...(stays ? [{ says: stays }] : [])],
    snapshot: () => Promise.all(nodes.map((node) => snapshot(node, topology))),
    async restart() {
      for (const node of nodes) await node.restart();
    },
    async awaitReplicas(login) {
      const mark = randomUUID();
      await sendAs(login, 'SET', 'mark', mark);
      for (const { send } of replicas) await expect.poll(() => send('GET', 'mark'), { timeout: 60_000 }).toBe(mark);
    },
    dumpAndRestore: (login) => sendAs(login, 'EVAL', COPY, '0'),
  };
}

async function logIn({ urlOf }: RedisNode, { user, password }: Account): Promise<Session | undefined> {
  try {
    const session = await connectRedis(urlOf(user, password));
    const isOpen = () => session.sendCommand(['ACL', 'WHOAMI']).then(Boolean, () => false);
    return { isOpen, close: async () => void ((await isOpen()) && session.destroy()) };
  } catch (error) {
    if (String(error).includes('WRONGPASS')) return undefined;
    throw error;
  }
}

async function snapshot({ send, read }: RedisNode, { logins, conf }: Topology): Promise<unknown> {
  const [first, second] = logins ?? ['default'];
  const withoutLogin = (lines: string[]) =>
    lines
      .filter((line) => !line.startsWith(`user ${second} `))
      .map((line) => (line.startsWith(`user ${first} `) ? line.replaceAll(/ (?:on|off|#\w+)\b/g, '') : line))
      // Redis 7.0 spells out this default once it has loaded or reset a user.
      .map((line) => line.replace(' sanitize-payload', ''))
      // It also lists allowed commands in another order after each start.
      .map((line) => line.replace(/(?: \+\S+)+$/, (allowed) => allowed.split(' ').sort().join(' ')));
  const settings = await send<string[]>(conf?.includes(RENAME_CONFIG) ? RENAMED : 'CONFIG', 'GET', '*');
  return {
    files: ['redis.conf', 'included.conf', 'users.acl'].map((name) => withoutLogin(read(name))),
    settings: Object.fromEntries(settings.flatMap((name, at) => (at % 2 === 0 ? [[name, settings[at + 1]]] : []))),
    users: withoutLogin(await send<string[]>('ACL', 'LIST')),
    modules: (await send<unknown[]>('MODULE', 'LIST')).map(String).sort(),
    keys: (await send<string[]>('KEYS', '*')).sort(),
    orders: await send('LRANGE', 'orders', '0', '-1'),
  };
}
