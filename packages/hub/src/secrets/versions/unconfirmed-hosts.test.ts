import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, type TestHub } from '../../hub.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { unconfirmedValues } from '../../monitoring/metrics/rotation-values.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';

let hub: TestHub;
let a: TestHost;
let b: TestHost;
let caller: TestHost;

const listener = { address: '127.0.0.1:7443', open: true };

function beat(host: TestHost, problem?: string, lost = false) {
  const { revision = null } = host.tokens.get('fleet') ?? {};
  const file = { name: 'api', secret: 'fleet', version: 1, revision, digest: null, state: 'reloaded' } as const;
  const body: Partial<HeartbeatBody> =
    host === a ? { tokenFiles: [{ ...file, ...(problem && { problem }) }] } : { listener };
  // The hub refuses a heartbeat that carries a disabled token.
  const isDisabled = !hub.secrets.accepts('fleet').includes(host.tokens.get('fleet')?.send ?? 0);
  return host.heartbeat(hub, { body, lost, ...(isDisabled && { tokens: [] }) });
}

async function confirm(host: TestHost, problem?: string): Promise<void> {
  await beat(host, problem);
  await beat(host, problem);
}

async function leak(): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  for (const host of [a, b]) await confirm(host);
}

async function passDeadline(): Promise<void> {
  await hub.wall.advance(HOUR_MS);
  await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
  expect((await showRotation(hub, 'fleet')).rotation.phase).toBe('done');
}

const unconfirmed = async () =>
  ((await showRotation(hub, 'fleet')).unconfirmed ?? []).map(({ version, hosts }) => `${version}: ${hosts}`);

beforeEach(async () => {
  hub = await createTestHub({
    ask: { replica: (token) => probeHub(hub, token), host: () => Promise.reject(new Error('not asked')) },
  });
  [a, b, caller] = [await joinNew(hub, 'a'), await joinNew(hub, 'b'), await joinNew(hub, 'caller')];
  await importToken(hub);
  for (const host of [a, b]) await confirm(host);
  for (let round = 0; round < 2; round += 1) await caller.heartbeat(hub);
  await leak();
});

it('names each verifier until it has applied the withdrawal and reloaded its token files', async () => {
  expect(await unconfirmed()).toEqual([]);
  await passDeadline();
  await confirm(a, 'token_file_disk_full');
  await beat(b, undefined, true);
  await beat(b, undefined, true);
  expect(await unconfirmed()).toEqual(['1: a,b']);
  expect((await showSecret(hub, hub.db, 'fleet')).unconfirmed).toHaveLength(1);
  expect((await showHost(hub, 'b')).unconfirmed).toEqual([{ secret: 'fleet', version: 1 }]);
  expect(await checkHosts(hub)).toMatchObject([{ name: 'unconfirmed_hosts', detail: expect.stringContaining('a, b') }]);
  expect(await unconfirmedValues(hub)).toEqual([{ labels: { secret: 'fleet' }, value: 2 }]);

  await confirm(b);
  expect(await unconfirmed()).toEqual(['1: a']);
  await confirm(a);
  expect([await unconfirmed(), await checkHosts(hub)]).toEqual([[], []]);
  // A later problem does not bring the version back.
  await confirm(a, 'token_file_disk_full');
  expect(await unconfirmed()).toEqual([]);
});

it('names a host again while its state or a token file is older than it confirmed', async () => {
  await passDeadline();
  for (const host of [a, b]) await confirm(host);
  expect(await unconfirmed()).toEqual([]);
  await beat(a, 'token_file_drifted');
  await b.heartbeat(hub, { body: { listener, held: { fleet: { epoch: 1, revision: 1 } } }, lost: true });
  expect(await unconfirmed()).toEqual(['1: a,b']);
  for (const host of [a, b]) await confirm(host);
  expect(await unconfirmed()).toEqual([]);
});

it('keeps an offline host during the next rotation, and on another replica', async () => {
  await passDeadline();
  await confirm(a);
  await rotateSecret(hub, { secret: 'fleet' });
  await confirm(a);
  expect(await unconfirmed()).toEqual(['1: b']);
  expect((await showRotation(await hub.replica('other'), 'fleet')).unconfirmed).toMatchObject([{ hosts: ['b'] }]);
});

it('names an offline verifier whose report is from an earlier release', async () => {
  const { mayAccept: _, ...earlier } = hub.reports.of('b', 1);
  await hub.reports.write('b', 1, earlier);
  await passDeadline();
  await confirm(a);
  expect(await unconfirmed()).toEqual(['1: b']);
  await confirm(b);
  expect(await unconfirmed()).toEqual([]);
});

it('marks the callers of a leaked version, which cannot be enabled again', async () => {
  const use = { verifier: 'b', address: '10.0.0.9', userAgent: 'cron/1', host: null, count: 1 };
  hub.refused.note('fleet', 1, { ...use, atMs: hub.clock.now() });
  expect((await showRotation(hub, 'fleet')).refusedCallers).toMatchObject([{ isLeaked: true }]);
  expect((await showSecret(hub, hub.db, 'fleet')).refusedCallers).toMatchObject([{ isLeaked: true }]);
});
