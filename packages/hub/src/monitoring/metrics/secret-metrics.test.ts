import { limits } from '@rollcall/core/limits';
import type { ServiceReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { writePolicy } from '../../operations/schedule/policies.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';
import { scrape } from './metrics.fixture.ts';

const USES = 'rollcall_old_version_uses';
const LAST_USE = 'rollcall_old_version_last_use_timestamp_seconds';

let hub: TestHub;
let a: TestHost;
let b: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  [a, b] = [await joinNew(hub, 'web-1'), await joinNew(hub, 'web-2')];
  await importToken(hub, ['web-1', 'web-2']);
  for (const host of [a, b]) await host.heartbeat(hub);
});

/** Reports each service with its uses of version 1. With `null`, the service counts nothing. */
async function report(host: TestHost, counts: Readonly<Record<string, number | null>>): Promise<void> {
  const secret = 'fleet';
  const { revision = 0, accept = [] } = host.tokens.get(secret) ?? {};
  const accepts = accept.map(({ version }) => version);
  const probe = { secret, revision, accepts, refuses: [], randomRefused: true, at: '2026-01-01T00:00:00Z' };
  const services = Object.entries(counts).map(([name, count]): ServiceReport => {
    const usage =
      count === null ? null : { secret, counter: 'A'.repeat(22), uses: [{ version: 1, count }], samples: [] };
    return { name, secret, probe, usage };
  });
  await host.heartbeat(hub, { body: { services } });
}

async function read(metric: string, label: string, at: TestHub = hub): Promise<Record<string, number>> {
  const found = (await scrape(at)).series.filter(({ name }) => name === metric);
  return Object.fromEntries(found.map(({ labels, value }) => [labels[label], value]));
}

describe('uses of the old version', () => {
  it('are summed over hosts from the start of a rotation, and missing for a service that counts nothing', async () => {
    await report(a, { api: 100 });
    expect(await read(USES, 'service')).toEqual({});
    await rotateSecret(hub, { secret: 'fleet' });
    for (const more of [0, 3]) {
      await report(a, { api: 100 + more, idle: 7, blind: null });
      await hub.wall.advance(2_000);
      await report(b, { api: more });
    }
    // Each heartbeat also sends the old version to the hub.
    expect(await read(USES, 'service')).toEqual({ '(hub)': 4, api: 6, idle: 0 });
    const now = Math.floor(hub.clock.now() / 1_000);
    expect(await read(LAST_USE, 'service')).toEqual({ '(hub)': now, api: now });
  });

  it('have a bounded set of names, which is the same after a restart and on another replica', async () => {
    await rotateSecret(hub, { secret: 'fleet' });
    const names = Array.from({ length: limits.servicesInMetrics + 3 }, (_, at) => `api-${100 + at}`);
    const each = (some: string[], count: number): Record<string, number> =>
      Object.fromEntries(some.map((name) => [name, count]));
    for (const count of [0, 2]) await report(a, each(names.toReversed(), count));
    const expected = { '(hub)': 2, ...each(names.slice(0, -3), 2), '(other)': 6 };
    expect(await read(USES, 'service')).toEqual(expected);
    await hub.evidence.close();
    hub = await hub.restart();
    for (const at of [hub, await hub.replica('b')]) expect(await read(USES, 'service', at)).toEqual(expected);
  });
});

it('counts the services of an offline host as unknown, and keeps their last probe', async () => {
  await report(a, { api: 0, admin: 0 });
  expect(await read('rollcall_dependents', 'health')).toMatchObject({ healthy: 2, unknown: 0 });
  await hub.wall.advance(HOUR_MS);
  await report(b, { api: 0 });
  expect(await read('rollcall_dependents', 'health')).toMatchObject({ healthy: 1, unknown: 2, failing: 0 });
  expect((await showHost(hub, 'web-1')).probes).toContainEqual({ secret: 'fleet', service: 'api', accepts: [1] });
});

it('compares the age with the period, and counts the quiet windows of a rotation', async () => {
  await transact(hub.db, (tx) => writePolicy(hub, tx, 'fleet', { every: '2d' }, operator));
  expect(await read('rollcall_secret_period_seconds', 'secret')).toEqual({ fleet: 172_800 });
  expect(await read('rollcall_secret_overdue', 'secret')).toEqual({ master: 0, fleet: 0 });
  await hub.wall.advance(3 * DAY_MS);
  expect(await read('rollcall_secret_overdue', 'secret')).toEqual({ master: 0, fleet: 1 });

  hub.ask.replica = (token) => probeHub(hub, token);
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable' });
  for (let round = 0; round < 30 && hub.secrets.rotation('fleet')?.phase !== 'observe'; round += 1) {
    for (const host of [a, b]) await host.heartbeat(hub);
    await hub.wall.advance(10_000);
    await observeRotations(hub, new AbortController().signal);
    await stepRotations(hub);
  }
  expect(await read('rollcall_rotation_observed_windows', 'secret')).toEqual({ fleet: 0 });
  await hub.wall.advance(DAY_MS + HOUR_MS);
  expect(await read('rollcall_rotation_observed_windows', 'secret')).toEqual({ fleet: 1 });
  expect(await read('rollcall_secret_overdue', 'secret')).toEqual({ master: 0, fleet: 0 });
});
