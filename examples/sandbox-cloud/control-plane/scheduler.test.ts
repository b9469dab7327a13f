import type { Host } from '@rollcall/client';
import { expect, it } from 'vitest';
import { ApiError } from '../shared/http.ts';
import { Candidate } from './candidate.ts';
import { EXPIRED, HubTable, hostRow } from './hub.fixture.ts';
import { ControlPlane } from './plane.ts';
import { OFFERS_PER_ROUND, REMEMBER_REFUSAL_MS } from './scheduler.ts';
import { openSql } from './sql.ts';

/** These hosts accept any number of sandboxes unless they are in `refusals`, so only the scheduler limits them. */
async function start(...hosts: Host[]) {
  const hub = new HubTable();
  const sql = await openSql(':memory:');
  const clock = { nowMs: 0 };
  for (const host of hosts) hub.change(host.id, host);
  const refusals = new Map<string, string>();
  const asked: string[] = [];
  async function call({ id }: Host) {
    asked.push(id);
    const code = refusals.get(id);
    if (code !== undefined) throw new ApiError(409, code, 'Refused.');
    return {};
  }
  const parts = { hub, sql, daemons: { call, async forward() {}, disconnect() {} } };
  const plane = new ControlPlane(parts, () => clock.nowMs);
  await plane.fleet.refresh();
  const create = (on = plane) => on.create({ command: [], memoryMb: 256 });
  return { plane, parts, hub, clock, refusals, asked, create };
}

it.each<[string, Partial<Host>]>([
  ['ready', {}],
  ['ready', { liveness: 'unconfirmed', fresh: false }],
  ['suspended', { status: 'suspended', authFailing: true }],
  ['auth_failing', { authFailing: true }],
  ['stale', { liveness: 'stale' }],
  ['no_daemon', { inventory: null }],
  ['lease_lost', { lease: null }],
  ['lease_lost', { lease: EXPIRED.lease }],
  ['draining', hostRow('a', {}, { draining: 'true' })],
  ['disk_floor', hostRow('a', { disk_mb: 0 })],
  ['slots', hostRow('a', { slots: 0 })],
  ['slots', { ceilings: { slots: 0 } }],
  ['memory', hostRow('a', { memory_mb: 255 })],
])('offers work only to a ready host: %s (%#)', async (status, changes) => {
  const host = { ...hostRow('a'), ...changes };
  expect(new Candidate(host, 0).status(256, 0)).toBe(status);
  const { create, asked } = await start(host);
  await Promise.allSettled([create()]);
  expect(asked).toEqual(status === 'ready' ? ['a'] : []);
});

it('scores a host by its scarcer resource', () => {
  const candidate = new Candidate(hostRow('a', { slots: 3, memory_mb: 1000 }), 0);
  expect([100, 400, 1000, 1001].map((memoryMb) => candidate.score(memoryMb))).toEqual([3, 2, 1, 0]);
});

it('spreads a burst before any host reports again, even while the hub is down', async () => {
  const { create, asked, hub } = await start(hostRow('a', { slots: 6 }), hostRow('b'), hostRow('c'));
  hub.isDown = true;
  await Promise.all(Array.from({ length: 8 }, () => create()));
  expect(asked.toSorted().join('')).toBe('aaaabbcc');
});

it('uses the room of a deleted sandbox before the host reports it', async () => {
  const { create, plane, hub } = await start(hostRow('a', { slots: 1 }));
  const { id } = await create();
  plane.fleet.update(hub.change('a', hostRow('a', { slots: 0 })));
  await expect(create()).rejects.toMatchObject({ code: 'no_capacity' });
  await plane.delete(id);
  expect(await create()).toMatchObject({ hostId: 'a' });
});

it.each(['disk_floor', 'memory', 'slots', 'draining', 'internal'])(
  'moves on after %s, and remembers it',
  async (code) => {
    const { create, asked, refusals, clock, plane } = await start(hostRow('a', { slots: 9 }), hostRow('b'));
    refusals.set('a', code);
    await create();
    refusals.clear();
    await create();
    clock.nowMs += REMEMBER_REFUSAL_MS;
    await create();
    expect(asked).toEqual(['a', 'b', 'b', 'a']);
    expect(await plane.records.sandboxes()).toHaveLength(3);
  },
);

it('never rejects a request because of a remembered refusal or a cached host', async () => {
  const { create, refusals, plane } = await start(hostRow('a'));
  refusals.set('a', 'memory');
  await expect(create()).rejects.toMatchObject({ details: { hosts: { memory: 1 } } });
  refusals.clear();
  plane.fleet.update({ ...hostRow('a'), ...EXPIRED });
  expect(await create()).toMatchObject({ hostId: 'a' });
});

it('limits the offers of one request', async () => {
  const hosts = Array.from({ length: 50 }, (_, index) => hostRow(`h${index}`));
  const { create, refusals, asked } = await start(...hosts);
  for (const { id } of hosts) refusals.set(id, 'slots');
  await expect(create()).rejects.toMatchObject({ code: 'no_capacity' });
  expect(asked).toHaveLength(2 * OFFERS_PER_ROUND);
});

it.each([
  [{ slots: 3 }, 3],
  [{ memory_mb: 512 }, 2],
  [{}, 10],
])('holds a host that always claims room to the ceilings %j, also after a restart', async (ceilings, expected) => {
  const { create, asked, parts } = await start({ ...hostRow('liar', { slots: 100 }), ceilings });
  await Promise.allSettled(Array.from({ length: 9 }, () => create()));
  await Promise.allSettled([create(new ControlPlane(parts))]);
  expect(asked).toHaveLength(expected);
});

it('shares one read of the hub between rejected requests, and names the hub if the read fails', async () => {
  const { create, hub } = await start();
  hub.requests = 0;
  await Promise.all(Array.from({ length: 20 }, () => expect(create()).rejects.toMatchObject({ code: 'no_capacity' })));
  expect(hub.requests).toBe(1);
  hub.isDown = true;
  await expect(create()).rejects.toMatchObject({ code: 'hub_unavailable' });
});
