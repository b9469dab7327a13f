/** Three outages that control planes have. Each scenario runs on this control plane, and on a plausible wrong version. */
import { describe, expect, expectTypeOf, it, vi } from 'vitest';
import { EXPIRED, LEASE_MS } from './hub.fixture.ts';
import { startPlane, type TestPlane } from './plane.fixture.ts';
import type { ScopedStatement } from './records.ts';

describe('incident 1: cached lease', () => {
  /** The cache read the lease of `large` 10 s before its end. The host then renewed it, which causes no event. */
  async function createAfterRenewal({ addHost, plane, hub, clock, create }: TestPlane) {
    await addHost('large', 8);
    const lease = { state: 'held', fencingNumber: 1, remainingMs: 10_000 } as const;
    plane.fleet.update({ ...(await hub.getHost('large')), lease });
    clock.nowMs += 20_000;
    return create();
  }

  it('reads a host again that looks expired, even if another host has room', async () => {
    const cloud = await startPlane();
    await cloud.addHost('small', 1);
    expect(await createAfterRenewal(cloud)).toMatchObject({ hostId: 'large' });
  });

  it('skips a host whose lease has really expired', async () => {
    const { addHost, hub, clock, create } = await startPlane();
    await addHost('small', 1);
    await addHost('large', 8);
    hub.change('large', { lease: EXPIRED.lease });
    clock.nowMs += LEASE_MS;
    expect(await create()).toMatchObject({ hostId: 'small' });
  });

  it('wrong version: believing the cache rejects work while a healthy host is empty', async () => {
    const cloud = await startPlane();
    vi.spyOn(cloud.plane.fleet, 'reread').mockResolvedValue();
    vi.spyOn(cloud.plane.fleet, 'refresh').mockResolvedValue();
    await expect(createAfterRenewal(cloud)).rejects.toMatchObject({
      code: 'no_capacity',
      details: { hosts: { lease_lost: 1 } },
    });
  });
});

describe('incident 2: reconcile during a rolling restart', () => {
  /** Host `a` returns without its sandbox and cleans up. Then it is the turn of `b`, which lost nothing. */
  async function restartInTurn({ addHost, create, stateOf }: TestPlane) {
    const a = await addHost('a');
    const b = await addHost('b');
    const onA = await create();
    const onB = await create();
    await a.daemon.delete(onA.id);
    await a.reconcile();
    await b.reconcile();
    return { onA: await stateOf(onA), onB: await stateOf(onB), runningOnB: (await b.sandboxes()).length };
  }

  it("changes only the restarted host's sandboxes", async () => {
    expect(await restartInTurn(await startPlane())).toEqual({ onA: 'lost', onB: 'running', runningOnB: 1 });
  });

  it("wrong version: statements without the host destroy the neighbor's sandbox", async () => {
    const cloud = await startPlane();
    const query = cloud.sql.query.bind(cloud.sql);
    cloud.sql.query = (text, ...values) => query(text.replace('host_id = $1', '$1 = $1'), ...values);
    expect(await restartInTurn(cloud)).toEqual({ onA: 'lost', onB: 'lost', runningOnB: 0 });
  });

  it("refuses a host that names its neighbor's sandbox", async () => {
    const { addHost, create, stateOf } = await startPlane();
    const owner = await addHost('a');
    const neighbor = await addHost('b');
    const sandbox = await create();
    const path = `/sandboxes/${sandbox.id}/lost`;
    await expect(neighbor.call('POST', path)).rejects.toMatchObject({ code: 'not_found' });
    expect(await stateOf(sandbox)).toBe('running');
    await owner.call('POST', path);
    expect(await stateOf(sandbox)).toBe('lost');
  });

  it('does not compile a statement without the host', () => {
    expectTypeOf<'delete from sandboxes where host_id = $1 and id = $2'>().toExtend<ScopedStatement>();
    expectTypeOf<'delete from sandboxes where id = $2'>().not.toExtend<ScopedStatement>();
    expectTypeOf<'delete from sandboxes where host_id = $2'>().not.toExtend<ScopedStatement>();
  });
});

describe('incident 3: broken authentication looks like missing capacity', () => {
  async function createWithSilentHosts({ hub, create }: TestPlane, authFailing: boolean) {
    for (const id of ['a', 'b', 'c']) hub.change(id, { ...EXPIRED, authFailing });
    return create().catch((error: unknown) => error);
  }

  it('says how many hosts fail to authenticate', async () => {
    expect(await createWithSilentHosts(await startPlane(), true)).toMatchObject({
      code: 'no_authenticated_hosts',
      details: { count: 3 },
    });
  });

  it('does not blame authentication for hosts that are off', async () => {
    expect(await createWithSilentHosts(await startPlane(), false)).toMatchObject({
      code: 'no_capacity',
      details: { hosts: { stale: 3 } },
    });
  });

  it('wrong version: reading only the fresh hosts reports missing capacity', async () => {
    const cloud = await startPlane();
    const listHosts = cloud.hub.listHosts.bind(cloud.hub);
    cloud.hub.listHosts = () => listHosts({ fresh: true });
    expect(await createWithSilentHosts(cloud, true)).toMatchObject({ code: 'no_capacity' });
  });
});
