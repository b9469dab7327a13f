import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { readLastChange } from '../../database/changes.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { removeHost } from '../../operations/manage-hosts/end-host.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';
import { watchHosts } from '../../operations/show-fleet/watch-hosts.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub({ settings: { leaseTimeoutMs: 60_000 } });
  host = await joinNew(hub, 'web-7');
  await renew();
});
afterEach(() => hub.close());

const renew = async (leaseHolder = 'a', from = host) =>
  (await from.heartbeat(hub, { body: { leaseHolder } })).lease?.fencingNumber;
const reclaim = async () => (await hub.leases.reclaim('web-7', operator)).fencingNumber;

/** Lets time pass while the jobs run. */
async function pass(seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 10) {
    await hub.wall.advance(10_000);
    await hub.secrets.catchUp();
    await hub.registry.catchUp();
    await hub.updates.catchUp();
    await hub.leases.expire();
  }
}

async function expectReclaimAfter(seconds: number): Promise<void> {
  await pass(seconds - 10);
  expect(await codeOf(reclaim())).toBe('lease_not_expired');
  await pass(10);
  expect(await codeOf(reclaim())).toBe('done');
}

it('renews without a transaction', async () => {
  await pass(50);
  const transaction = vi.spyOn(hub.db, 'transaction');
  expect(await renew()).toBe(1);
  expect(transaction).not.toHaveBeenCalled();
  expect((await showHost(hub, 'web-7')).host.lease).toEqual({ state: 'held', fencingNumber: 1, remainingMs: 60_000 });
  await expectReclaimAfter(60);
});

it('renews on a full disk, but counts a host as online only once its new report is stored', async () => {
  const send = () =>
    host.heartbeat(hub, { body: { leaseHolder: 'a', listener: { address: '192.0.2.1:7444', open: true } } });
  const failWith = (code: string) =>
    vi.spyOn(hub.reports, 'write').mockRejectedValueOnce(Object.assign(new Error(code), { code }));
  const isOnline = async () => (await showHost(hub, 'web-7')).host.fresh;
  await pass(50);

  // Another replica may have a working database, so this error must reach the agent.
  failWith('POSTGRES_ECONNREFUSED');
  await expect(send()).rejects.toThrow('POSTGRES_ECONNREFUSED');

  failWith('SQLITE_FULL');
  expect((await send()).lease?.fencingNumber).toBe(1);
  expect(await isOnline()).toBe(false);
  await send();
  expect(await isOnline()).toBe(true);
});

it('reclaims once, and gives the returning host the new number', async () => {
  const change = await readLastChange(hub.db);
  await pass(60);
  expect(await Promise.all([reclaim(), reclaim()])).toEqual([2, 2]);
  expect((await auditOf(hub)).filter((line) => line.includes('reclaimed'))).toEqual(['host.reclaimed web-7 done']);
  expect(hub.trust.record.changes).toBe(change + 1);
  expect(await renew()).toBe(2);
  expect(await codeOf(reclaim())).toBe('lease_not_expired');
});

it('causes an event for each change, and none for a renewal or a repeated reclaim', async () => {
  const watch = watchHosts(hub);
  const states: unknown[] = [];
  for (const act of [renew, renew, () => pass(60), reclaim, reclaim, renew]) {
    await act();
    for (const event of [...watch()].flat()) {
      if (event.type === 'host' && event.changed.includes('lease')) states.push(event.host.lease?.state);
    }
  }
  expect(states).toEqual(['expired', 'reclaimed', 'held']);
});

it('renews nothing while it writes the expiry', async () => {
  await pass(50);
  await hub.wall.advance(10_000);
  const expiring = hub.leases.expire();
  expect(hub.leases.renew('web-7', 'a', hub.clock.monotonic())).toBeUndefined();
  await expiring;
  expect(await renew()).toBe(1);
});

it('keeps the number after an expiry, and after restarts of hub and agent', async () => {
  await pass(60);
  hub = await hub.restart();
  host.newInstance();
  expect(await renew()).toBe(1);
});

it('waits for the grants of an earlier process, even if the timeout was lowered', async () => {
  await pass(10);
  hub.settings.leaseTimeoutMs = 120_000;
  await renew();
  hub = await hub.restart();
  await hub.leases.expire();
  await expectReclaimAfter(150);
});

it('does not expire a lease early when the wall clock jumps forward', async () => {
  hub.wall.setWall(hub.wall.now() + DAY_MS);
  hub.clock.accept(hub.clock.wallTime());
  await expectReclaimAfter(60);
});

it('gives hosts a full timeout after the hub was suspended', async () => {
  await hub.wall.advance(HOUR_MS);
  expect(await codeOf(reclaim())).toBe('lease_not_expired');
  await expectReclaimAfter(70);
});

it('gives a clone a higher number, and stops renewing the original', async () => {
  const original = { instance: host.instance, seq: 100, leaseHolder: 'a' };
  host.newInstance();
  expect(await renew('b')).toBeUndefined();
  await pass(10);
  expect(await renew('b')).toBe(2);
  await pass(10);
  expect((await host.heartbeat(hub, { body: original })).lease).toBeUndefined();
});

it('reclaims a removed host, and never repeats its numbers', async () => {
  await removeHost(hub, 'web-7', operator);
  await expectReclaimAfter(60);
  expect(await renew('a', await joinNew(hub, 'web-7'))).toBe(2);
  expect(await codeOf(hub.leases.reclaim('web-8', operator))).toBe('host_unknown');
});

it('does not reuse a fencing number that is missing from a restored database', async () => {
  const row = await hub.db.selectFrom('leases').selectAll().executeTakeFirstOrThrow();
  await expectReclaimAfter(60);
  await hub.db.updateTable('leases').set(row).execute();
  await hub.db.deleteFrom('changes').where('host', '=', 'web-7').execute();
  hub = await hub.restart();
  expect(await renew()).toBeUndefined();
  await acceptRestore(hub, operator);
  expect(await renew()).toBeGreaterThan(2);
});

it('replaces a forged row with a higher number', async () => {
  await expectReclaimAfter(60);
  await hub.db.updateTable('leases').set({ state: 'held', holder: 'a', fencing_number: 1 }).execute();
  hub = await hub.restart();
  expect(hub.leases.describe('web-7')?.state).toBe('held');
  expect(await renew()).toBeGreaterThan(2);
});

it('answers a heartbeat without a lease if it cannot store one', async () => {
  await pass(60);
  await hub.db.schema.alterTable('leases').renameTo('away').execute();
  expect(await renew()).toBeUndefined();
  await hub.db.schema.alterTable('away').renameTo('leases').execute();
  await pass(10);
  expect(await renew()).toBe(1);
});

it('rolls a reclaim back if its audit record cannot be written', async () => {
  await pass(60);
  await hub.db.schema.alterTable('audit').renameTo('away').execute();
  expect(await codeOf(reclaim())).not.toBe('done');
  await hub.db.schema.alterTable('away').renameTo('audit').execute();
  expect(await renew()).toBe(1);
});

it('waits for a replica that renews from its cache, even if a failover has lost every lease', async () => {
  await hub.db.deleteFrom('leases').execute();
  hub = await hub.restart();
  await expectReclaimAfter(30 + 60);
});
