import { expect, it } from 'vitest';
import { createClusterSession } from './kubernetes-session.ts';

function open(expiry: { validForMs?: number } = {}) {
  const world = { nowMs: 0, runs: 0, command: 'login', fails: false };
  const session = createClusterSession({
    monotonic: () => world.nowMs,
    async findCluster(run) {
      const { token } = await run({ apiVersion: 'v1', command: world.command, directory: '/', cluster: {} });
      return { server: 'https://k.example', token, tls: {} };
    },
    async runPlugin() {
      world.runs += 1;
      if (world.fails) throw new Error('no login');
      return { token: `t${world.runs}`, ...expiry };
    },
  });
  const tokenAt = (nowMs: number) => {
    world.nowMs = nowMs;
    return session.access().then(({ token }) => token, String);
  };
  return { world, session, tokenAt };
}

it.each([
  [{ validForMs: 600_000 }, 600_000],
  [{ validForMs: 3_000 }, 3_000],
  [{ validForMs: -1 }, 10_000],
  [{ validForMs: 86_400_000 }, 900_000],
  [{}, 900_000],
])('shares a credential with %j for %i ms', async (expiry, keptMs) => {
  const { tokenAt } = open(expiry);
  expect(await Promise.all([tokenAt(0), tokenAt(0)])).toEqual(['t1', 't1']);
  expect([await tokenAt(keptMs - 1), await tokenAt(keptMs)]).toEqual(['t1', 't2']);
});

it('replaces a refused credential after a pause, and only once', async () => {
  const { session, tokenAt } = open();
  const first = await session.access();
  session.recordRefusal(first);
  expect([await tokenAt(9_999), await tokenAt(10_000)]).toEqual(['t1', 't2']);
  session.recordRefusal(first);
  expect(await tokenAt(100_000)).toBe('t2');
});

it('pauses after a plugin has failed', async () => {
  const { world, tokenAt } = open();
  world.fails = true;
  await tokenAt(0);
  world.fails = false;
  expect([await tokenAt(9_999), await tokenAt(10_000)]).toEqual(['Error: no login', 't2']);
});

it('notices an edited kubeconfig within a minute', async () => {
  const { world, tokenAt } = open();
  await tokenAt(0);
  world.command = 'other';
  expect(await tokenAt(60_000)).toBe('t2');
});
