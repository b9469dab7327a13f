import { limits } from '@rollcall/core/limits';
import { expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { reportedWithinMs } from '../../secrets/evidence/evidence.ts';
import { importHosts } from '../join/import-hosts.ts';
import { importToken, rotateSecret } from '../rotate/rotation.fixture.ts';
import { showHost } from '../show-fleet/show-host.ts';
import { Pacing, STRETCH_MIN_HOSTS } from './pacing.ts';

async function hubWithFleetOf(size: number, isLoaded = true): Promise<TestHub> {
  const hub = await createTestHub();
  return Object.assign(hub, { pacing: new Pacing({ ...hub, registry: { size, isLoaded } }) });
}

async function run(hub: TestHub, seconds: number, utilization: number): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    await hub.wall.advance(1_000);
    hub.pacing.observe(utilization);
  }
}

const liveness = async (hub: TestHub, id: string) => (await showHost(hub, id)).host.liveness;

it.each([
  [true, true],
  [false, false],
])('a busy hub whose hosts are loaded (%s) stretches the interval: %s', async (isLoaded, isStretched) => {
  const hub = await hubWithFleetOf(STRETCH_MIN_HOSTS, isLoaded);
  await run(hub, 10, 1);
  expect(hub.pacing.intervalMs() > hub.settings.heartbeatMs).toBe(isStretched);
});

it('a host stays fresh for its stretched interval, which a master key rotation ends', async () => {
  const hub = await hubWithFleetOf(STRETCH_MIN_HOSTS);
  const host = await joinNew(hub, 'web-1');
  await run(hub, 10, 1);
  expect((await host.heartbeat(hub)).nextHeartbeatMs).toBeGreaterThanOrEqual(27_000);
  await run(hub, 89, 0.6);
  expect(await liveness(hub, 'web-1')).toBe('fresh');
  await rotateSecret(hub);
  expect((await host.heartbeat(hub)).nextHeartbeatMs).toBeLessThanOrEqual(11_000);
});

it('while a token rotates, the stretched interval leaves no gap in a quiet window', async () => {
  const hub = await hubWithFleetOf(STRETCH_MIN_HOSTS);
  await joinNew(hub, 'web-1');
  await importToken(hub);
  await run(hub, 10, 1);
  const longestMs = () => hub.pacing.intervalMs() * (1 + limits.heartbeatJitterShare);
  expect(longestMs()).toBeGreaterThan(reportedWithinMs(hub.settings));
  await rotateSecret(hub, { secret: 'fleet' });
  await run(hub, 1, 1);
  expect(longestMs()).toBeLessThan(reportedWithinMs(hub.settings));
  expect(hub.pacing.intervalMs()).toBeGreaterThan(hub.settings.heartbeatMs);
});

it.each([
  [STRETCH_MIN_HOSTS, 'unconfirmed'],
  [STRETCH_MIN_HOSTS - 1, 'stale'],
])('among %i hosts, one that falls silent during an overload is %s', async (size, expected) => {
  const hub = await hubWithFleetOf(size);
  await joinNew(hub, 'offline');
  await run(hub, 31, 0);
  await joinNew(hub, 'waiting');
  await run(hub, 100, 1);
  await run(hub, 70, 0);
  expect([await liveness(hub, 'offline'), await liveness(hub, 'waiting')]).toEqual(['stale', expected]);
  await run(hub, 1, 0);
  expect(await liveness(hub, 'waiting')).toBe('stale');
});

it('stores a new interval for one batch of hosts at a time', async () => {
  const hub = await createTestHub();
  const hosts = Array.from({ length: limits.storeBatchRows + 7 }, (_, index) => ({ host: `web-${index}` }));
  await importHosts(hub, { hosts, dryRun: false }, operator);
  const storedAfterHeartbeats = async (intervalMs: number) => {
    const seen = { lastSeenAt: hub.clock.now(), seenMonotonic: hub.clock.monotonic(), intervalMs, dirty: true };
    for (const entry of hub.registry.entries()) Object.assign(entry, seen);
    await hub.liveness.writeChanges();
    return (await hub.db.selectFrom('liveness').select('host').where('interval_ms', '=', intervalMs).execute()).length;
  };
  expect(await storedAfterHeartbeats(10_000)).toBe(hosts.length);
  expect(await storedAfterHeartbeats(20_000)).toBe(limits.storeBatchRows);
  expect(await storedAfterHeartbeats(20_000)).toBe(hosts.length);
});
