import { beforeEach, expect, it, vi } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, MINUTE_MS, type TestHub } from '../../hub.fixture.ts';
import { observeRotations } from './observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from './rotation.fixture.ts';
import { stepRotations } from './rotation.ts';

const heartbeatMs = 10_000;
let hub: TestHub;
let hosts: TestHost[];
let last: TestHost;

beforeEach(async () => {
  const settings = { quietWindowMs: 2 * MINUTE_MS, heartbeatMs };
  hub = await createTestHub({ settings, ask: { replica: (token) => probeHub(hub, token) } });
  hub.samples.hostsPerGroup = 1;
  hosts = [];
  for (let n = 1; n <= 8; n += 1) {
    last = await joinNew(hub, `web-${n}`);
    hosts.push(last);
  }
  await importToken(hub);
  await rounds(2);
});

const rotation = () => hub.secrets.rotation('fleet');
const step = () => stepRotations(hub, undefined, { skipsResting: true });

function report(host: TestHost, { hasService = true, refuses = [] as number[] } = {}) {
  const { revision = 0, accept = [] } = host.tokens.get('fleet') ?? {};
  const accepts = accept.map(({ version }) => version).filter((version) => !refuses.includes(version));
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  const uses = [1, 2].map((version) => ({ version, count: 0 }));
  const usage = { secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] };
  return host.heartbeat(
    hub,
    hasService ? { body: { services: [{ name: 'api', secret: 'fleet', probe, usage }] } } : {},
  );
}

async function rounds(times: number, { online = hosts, hasService = false } = {}) {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    for (const host of online) await report(host, { hasService });
    do await observeRotations(hub, new AbortController().signal);
    while (await step());
  }
}

async function reachObserve(hasService: boolean) {
  await rounds(1, { hasService });
  await rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 10 });
  await rounds(9, { hasService });
  expect(rotation()?.phase).toBe('observe');
}

/** The hosts whose scans one round reads. */
async function judgedIn(round: () => Promise<unknown>) {
  const spy = vi.spyOn(hub.scans, 'of');
  await round();
  const ids = [...new Set(spy.mock.calls.map(([{ id }]) => id))];
  spy.mockRestore();
  return ids;
}

it('evaluates the canary and one host per group in each round of a waiting rotation, and none while it rests', async () => {
  await reachObserve(false);
  const seen = new Set<string>();
  for (const _ of hosts) for (const id of await judgedIn(() => stepRotations(hub))) seen.add(id);
  expect(seen.size).toBe(hosts.length);
  expect(await judgedIn(() => stepRotations(hub))).toHaveLength(2);
  expect(await judgedIn(step)).toEqual([]);
  await hub.wall.advance(heartbeatMs);
  expect(await judgedIn(step)).toHaveLength(2);
});

it('returns hosts in the next round after any service has refused the new version', async () => {
  await reachObserve(true);
  await report(last);
  expect(await step()).toBe(false);
  await report(last, { refuses: [2] });
  expect(await step()).toBe(true);
  expect(rotation()).toMatchObject({ phase: 'switch', pausedBecause: { refusedBy: 'web-8/api' } });
});

it('switches a host in the round after its return, while the other hosts of its group stay offline', async () => {
  const online = hosts.slice(0, 2);
  await rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 1 });
  await rounds(12, { online });
  expect([rotation()?.phase, await step()]).toEqual(['switch', false]);
  await report(last, { hasService: false });
  expect(await step()).toBe(true);
  await report(last, { hasService: false });
  expect(last.tokens.get('fleet')?.send).toBe(2);
});

it('does not end a phase if the sample lacks the host that blocks it', async () => {
  vi.spyOn(hub.samples, 'choose').mockReturnValue({ hosts: new Set(['web-1']), change: 0 });
  await rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 10 });
  await rounds(12, { online: hosts.slice(0, -1) });
  expect(rotation()?.phase).toBe('switch');
  await rounds(4);
  expect(rotation()?.phase).not.toBe('switch');
});
