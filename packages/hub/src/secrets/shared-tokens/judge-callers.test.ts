/** What the hub remembers of callers, from the reports of a service to the status of a rotation. */
import { beforeEach, expect, it } from 'vitest';
import { addWebPool, joinWith, leave } from '../../fleet/pools/pool.fixture.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { changePolicy } from '../../operations/schedule/policies.ts';

/** The rounds in one quiet window. */
const WINDOW = 6;
const heartbeatMs = 10_000;

type Call = readonly [userAgent: string, address: string, version: number, atMs?: number];

let hub: TestHub;
let api: TestHost;
let counts: number[];

beforeEach(async () => {
  hub = await createTestHub({ settings: { heartbeatMs }, ask: { replica: (token) => probeHub(hub, token) } });
  api = await joinNew(hub, 'api-1');
  counts = [0, 0, 0];
  await importToken(hub);
  await changePolicy(hub, 'fleet', { set: { unattended: true, quietWindow: '1m' } }, operator);
  await rounds(2);
});

async function rounds(times: number, callsOf: (sent: number) => readonly Call[] = () => []): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    const { revision = 0, accept = [], refuse = [], send } = api.tokens.get('fleet') ?? {};
    const samples = callsOf(send ?? 1).map(([userAgent, address, version, atMs = 0]) => {
      counts[version - 1] = (counts[version - 1] ?? 0) + 1;
      return { at: new Date(atMs).toISOString(), address, userAgent, route: '', host: null, version };
    });
    const [accepts, refuses] = [accept.map(({ version }) => version), refuse.map(({ version }) => version)];
    const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
    const uses = counts.map((count, at) => ({ version: at + 1, count }));
    const usage = { secret: 'fleet', counter: api.instance, uses, samples };
    await api.heartbeat(hub, { body: { services: [{ name: 'api', secret: 'fleet', probe, usage }] } });
    await hub.callers.flush();
    await hub.rhythms.flushIfDue();
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function status(): Promise<string> {
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'fleet');
  const items = unverified.map(({ code, until }) => (until === undefined ? code : 'awaited'));
  return [rotation.phase, ...new Set(blockers.map(({ code }) => code)), ...items].join(' ');
}

const start = (): Promise<unknown> => rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 10 });
const pod = (version: number): Call[] => [['shop/1', `10.0.0.${version}`, version]];
const runJob = (version: number, address = '10.0.9.9'): Promise<void> =>
  rounds(1, () => [['report/1', address, version]]);

it('settles a restarted pod by what it stored before a restart', async () => {
  await rounds(WINDOW + 2, pod);
  hub = await hub.restart();
  await start();
  await rounds(3 * WINDOW, pod);
  expect(await status()).toBe('done');
});

it('awaits a job from before the start, names it once it is late, and ends after its fix', async () => {
  await runJob(1);
  await start();
  await rounds(2 * WINDOW);
  expect(await status()).toBe('observe awaited');
  await runJob(1);
  expect(await status()).toBe('observe old_version_used caller_not_switched');
  await runJob(2);
  await rounds(2 * WINDOW);
  expect(await status()).toBe('done');
  await start();
  await rounds(2 * WINDOW);
  expect(await status()).toBe('observe awaited');
});

it('does not blame a job that ran before the switch, and names its host', async () => {
  await start();
  await runJob(1, '192.0.2.1');
  await rounds(WINDOW - 1);
  expect(await status()).toBe('observe quiet_window awaited');
  expect((await showRotation(hub, 'fleet')).unverified).toMatchObject([{ place: 'api-1' }]);
});

it.each([
  [60_000, 'observe quiet_window'],
  [1_000, 'observe quiet_window caller_ambiguous'],
])('dates two uses of a delayed report that are %i ms apart', async (apartMs, expected) => {
  await start();
  await rounds(WINDOW - 1);
  await hub.wall.advance(4 * heartbeatMs);
  await rounds(1, () => [
    ['curl/8', '10.0.0.1', 1],
    ['curl/8', '10.0.0.1', 2, apartMs],
  ]);
  expect(await status()).toBe(expected);
});

it.each([
  ['its own address', '192.0.2.9', {}, 'done'],
  ['another address', '192.0.2.10', {}, 'observe awaited'],
  ['its own address, but may return', '192.0.2.9', { keepsKey: true }, 'observe awaited'],
])('judges the caller of a pool host that leaves from %s', async (_name, address, how, expected) => {
  const host = await joinWith(hub, await addWebPool(hub), 'web-1');
  await runJob(1, address);
  await leave(hub, host, how);
  await start();
  await rounds(3 * WINDOW);
  expect(await status()).toBe(expected);
});

it('awaits a job that only the recent callers of an earlier release name', async () => {
  const job = { address: '10.0.9.9', userAgent: 'report/1', host: null, verifier: 'api-1/api', version: 1 };
  hub.recentCallers.note('fleet', { ...job, atMs: hub.clock.now() });
  await hub.recentCallers.flush();
  await start();
  await rounds(2 * WINDOW, (version) => [['shop/1', '10.0.0.1', version]]);
  expect(await status()).toBe('observe awaited');
});

it('does not take a damaged history for an empty one', async () => {
  await runJob(1);
  await hub.rhythms.flush();
  await hub.db.updateTable('meta').set({ value: '{}' }).where('key', '=', 'rhythms fleet').execute();
  await start();
  await rounds(2 * WINDOW, (version) => [['shop/1', '10.0.0.1', version]]);
  expect(await status()).toBe('observe callers_forgotten');
  await rounds(3 * WINDOW);
  expect(await status()).toBe('done');
});
