/** Three databases rotate side by side, each under the connection pool of its own driver. */
import { createClientPool } from '@redis/client';
import { createPool } from 'mysql2/promise';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasMysql } from '../harness/mysql-server.ts';
import { findPostgres } from '../harness/postgres-server.ts';
import { findRedis } from '../harness/redis-server.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { whileCalling } from '../harness/while-calling.ts';
import { type DatabaseLogin, startMysqlLogin, startPostgresLogin, startRedisLogin } from './databases.ts';
import { addIssuerHost, IssuedSecret } from './issued-secret.ts';

interface Pool {
  query(): Promise<unknown>;
  end(): Promise<unknown>;
}

interface System {
  readonly name: string;
  /** Those that three rotations go through. */
  readonly users: readonly string[];
  start(): Promise<DatabaseLogin>;
  open(url: string): Promise<Pool>;
}

const systems: readonly System[] = [
  {
    name: 'postgres',
    users: ['app', 'app_b', 'app', 'app_b', 'app', 'app_b', 'app'],
    start: () => startPostgresLogin(15, true),
    async open(connectionString) {
      const pool = new pg.Pool({ connectionString, application_name: 'web', idleTimeoutMillis: 0 });
      return { query: () => pool.query('select 1'), end: () => pool.end() };
    },
  },
  {
    name: 'mariadb',
    users: ['app', 'app_b', 'app', 'app_b'],
    start: () =>
      startMysqlLogin('mariadb').then((login) => ({ ...login, issuer: { ...login.issuer, alternate: true } })),
    async open(uri) {
      const pool = createPool({ uri, connectTimeout: 60_000 });
      return { query: () => pool.query('show tables'), end: () => pool.end() };
    },
  },
  {
    name: 'redis',
    users: ['app', 'app_b', 'app', 'app_b'],
    start: () => startRedisLogin('redis'),
    async open(url) {
      const socket = { reconnectStrategy: false, connectTimeout: 60_000 } as const;
      const pool = createClientPool(
        { url, name: 'web', socket, commandOptions: { timeout: 60_000 } },
        { minimum: 2, maximum: 2 },
      );
      await pool.connect();
      return { query: () => pool.sendCommand(['INCR', 'visits']), end: () => pool.close() };
    },
  },
];

/** Queries throughout the action, with a new pool for each URL in the token file. Returns the users of those pools. */
async function whileQuerying({ open }: System, secret: IssuedSecret, action: () => Promise<void>): Promise<string[]> {
  const urls: string[] = [];
  let pool: Pool | undefined;
  const query = async (): Promise<boolean> => {
    const url = secret.read('url');
    const before = pool;
    if (pool === undefined || url !== urls.at(-1)) {
      pool = await open(url);
      urls.push(url);
    }
    await Promise.all([pool.query(), pool.query()]);
    if (pool !== before) await before?.end();
    return true;
  };
  try {
    expect(await whileCalling(query, action)).toEqual([true]);
  } finally {
    await pool?.end();
  }
  return urls.map((url) => new URL(url).username);
}

// Runs only where the three servers are installed.
describe.runIf(findPostgres(15) && hasMysql('mariadb') && findRedis('redis'))('a connection pool', () => {
  const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '1s'] });
  const databases = new Map<string, DatabaseLogin>();
  const until = (what: string, probe: () => Promise<unknown>): Promise<unknown> =>
    fleet().waitUntil(what, probe, { everyMs: 1_500, withinMs: 180_000 });

  beforeAll(async () => {
    await Promise.all(systems.map(async ({ name, start }) => databases.set(name, await start())));
    const startAgent = await addIssuerHost(
      fleet(),
      [...databases].map(([secret, { issuer }]) => ({ secret, ...issuer })),
    );
    startAgent();
    for (const [name, { url }] of databases) await new IssuedSecret(fleet(), name).import(url);
  }, 300_000);
  afterAll(() => Promise.all([...databases.values()].map(({ stop }) => stop())));

  it.concurrent.each(systems)(
    'of $name fails no query in three unattended rotations, and no job goes unmentioned',
    { timeout: 600_000 },
    async (system) => {
      const { name } = system;
      const secret = new IssuedSecret(fleet(), name);
      const runJob = async (url: string): Promise<boolean | undefined> => databases.get(name)?.accepts(url);
      let old = '';
      const users = await whileQuerying(system, secret, async () => {
        for (const round of [1, 2, 3]) {
          old = secret.read('url');
          await secret.start({ auto: 'all' });
          await until(
            `rotation ${round} of ${name} is done`,
            async () => (await secret.status()).rotation.phase === 'done',
          );
        }
      });
      expect(users).toEqual(system.users);
      expect(await runJob(old)).toBe(false);
      if (name === 'postgres') {
        const refusal = expect.objectContaining({ names: ['issuer:db-1'], firstAt: expect.any(String) });
        const leg = { outcome: 'completed', risks: [], refusals: { rows: expect.arrayContaining([refusal]) } };
        expect((await fleet().rollcall('rotation', 'report', name, '--json')).json()).toMatchObject({
          legs: [leg, leg],
        });
      }

      if (name === 'redis') {
        await until('the refusal is reported', async () => (await secret.show()).refusedCallers?.[0]);
        expect((await secret.show()).refusedCallers).toMatchObject([{ version: 3, address: '127.0.0.1', count: 1 }]);
        expect((await fleet().rollcall('status')).stdout).toMatch(/redis: .*at 127\.0\.0\.1 was refused/s);
      }
      old = secret.read('url');
      await secret.start();
      await until(`${name} is quiet`, async () => {
        const { rotation, blockers } = await secret.status();
        return rotation.phase === 'observe' && blockers.length === 0;
      });
      if (name === 'redis') {
        await until('the missed jobs are counted', async () => {
          expect(await runJob(old)).toBe(true);
          return /has\s+missed\s+\d+\s+login/.test((await fleet().rollcall('rotation', 'status', name)).stdout);
        });
        return;
      }
      // Without performance_schema, MariaDB counts logins but not their addresses.
      const from = name === 'mariadb' ? 'unknown' : '127.0.0.1';
      await until(`the job of ${name} is named`, async () => {
        expect(await runJob(old)).toBe(true);
        return (await secret.status()).blockers.some(
          ({ code, address }) => code === 'old_version_used' && address === from,
        );
      });
    },
  );
});
