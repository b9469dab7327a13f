import { FakeClock } from '@rollcall/core/testing';
import { describe, expect, it } from 'vitest';
import { writeMeta } from '../../database/meta.ts';
import type { Db } from '../../database/schema.ts';
import { createTestDatabase } from '../../database/test-database.fixture.ts';
import { transact } from '../../database/transaction.ts';
import { attackerBearer, joinNew } from '../../host.fixture.ts';
import {
  codeOf,
  createTestHub,
  createTestVault,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  START_MS,
} from '../../hub.fixture.ts';
import { acceptTime } from '../../operations/restore/accept-time.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { createHubClock, encodeHubTime, NO_FLOOR } from './hub-clock.ts';

const vault = createTestVault('kek');

/** The database of a hub that was never started. */
async function createStore(): Promise<Db> {
  const { db } = await createTestDatabase();
  await writeMeta(db, vault, 'clock', encodeHubTime(NO_FLOOR));
  return db;
}

describe('the hub’s clock', () => {
  it('continues when the wall clock is set back', async () => {
    const db = await createStore();
    const wall = new FakeClock(START_MS);
    const clock = await createHubClock(db, vault, wall);
    await wall.advance(1_000);
    expect(clock.now()).toBe(START_MS + 1_000);
    wall.setWall(START_MS - 2 * HOUR_MS);
    expect(clock.now()).toBe(START_MS + 1_000);
    await wall.advance(500);
    expect(clock.now()).toBe(START_MS + 1_500);
    // The clock also reports the difference.
    expect(clock.read().aheadMs).toBe(-2 * HOUR_MS - 1_000);
  });

  it('starts at the stored time, or at the wall clock if that is a little later', async () => {
    const db = await createStore();
    const clock = await createHubClock(db, vault, new FakeClock(START_MS));
    await clock.save(db);
    expect((await createHubClock(db, vault, new FakeClock(START_MS - DAY_MS))).now()).toBe(START_MS);
    expect((await createHubClock(db, vault, new FakeClock(START_MS + MINUTE_MS))).now()).toBe(START_MS + MINUTE_MS);
    expect((await createHubClock(db, vault, new FakeClock(START_MS + DAY_MS))).read()).toMatchObject({
      nowMs: START_MS,
      aheadMs: DAY_MS,
    });
  });

  it('does not go back when the hub is killed soon after its first start and the wall clock is corrected', async () => {
    const hub = await createTestHub();
    const corrected = await hub.restart(new FakeClock(START_MS - 2 * HOUR_MS));
    // Agents ignore a signed statement that is older than the last one: they would ignore this hub for two hours.
    expect(corrected.clock.now()).toBe(START_MS);
    // Control: an operator can set it back, and then the new epoch tells agents to believe the earlier time.
    await acceptTime(corrected, operator);
    expect([corrected.clock.now(), corrected.epoch]).toEqual([START_MS - 2 * HOUR_MS, hub.epoch + 1]);
  });

  it('ignores a jump of the wall clock, and reports it until the wall clock is right again', async () => {
    const db = await createStore();
    const wall = new FakeClock(START_MS);
    const clock = await createHubClock(db, vault, wall);
    wall.setWall(START_MS + 4 * MINUTE_MS);
    expect(clock.read()).toMatchObject({ nowMs: START_MS + 4 * MINUTE_MS, aheadMs: 0 });
    wall.setWall(START_MS + DAY_MS);
    expect(clock.read()).toMatchObject({ nowMs: START_MS + 4 * MINUTE_MS, aheadMs: DAY_MS - 4 * MINUTE_MS });
    await clock.save(db);
    const again = await createHubClock(db, vault, new FakeClock(START_MS + 5 * MINUTE_MS));
    expect(again.read()).toMatchObject({ nowMs: START_MS + 5 * MINUTE_MS, aheadMs: 0 });
  });

  it.each(['', 'null', '{}', '{"floorMs":"1"}', '{"floorMs":1,"floorMs":2}'])(
    'a stored time of %j is an error, and not a first start',
    async (text) => {
      const db = await createStore();
      expect(await codeOf(createHubClock(db, vault, new FakeClock(START_MS)))).toBe('done');
      await writeMeta(db, vault, 'clock', text);
      expect(await codeOf(createHubClock(db, vault, new FakeClock(START_MS)))).not.toBe('done');
    },
  );
});

describe('a deadline that has passed', () => {
  it('while the hub was down expires a leaked version, but in a planned rotation gives hosts time to switch', async () => {
    for (const [reason, then] of [
      ['leak', 'unauthenticated'],
      ['planned', 'done'],
    ] as const) {
      const hub = await createTestHub();
      const host = await joinNew(hub, 'agent-7');
      const old = attackerBearer(hub, 'agent-7', 1, 1);
      const endsMs = START_MS + 2 * MINUTE_MS;
      await rotateSecret(hub, { reason, deadlineMs: endsMs });
      // Control: just before the deadline, the old version is accepted after the same restart.
      const before = await hub.restart(new FakeClock(endsMs - 1));
      expect(await codeOf(host.heartbeat(before, { bearer: old, lost: true }))).toBe('done');
      const after = await before.restart(new FakeClock(endsMs));
      expect([reason, await codeOf(host.heartbeat(after, { bearer: old, lost: true }))]).toEqual([reason, then]);
      expect(await codeOf(host.heartbeat(after, { bearer: attackerBearer(after, 'agent-7', 1, 2) }))).toBe('done');
    }
  });

  it('stays passed when the wall clock is set back, even after a restart', async () => {
    const hub = await createTestHub();
    const host = await joinNew(hub, 'agent-7');
    const old = attackerBearer(hub, 'agent-7', 1, 1);
    await rotateSecret(hub);
    await hub.wall.advance(7 * DAY_MS - 1);
    expect(await codeOf(host.heartbeat(hub, { bearer: old }))).toBe('done');
    await hub.wall.advance(1);
    expect(await codeOf(host.heartbeat(hub, { bearer: old }))).toBe('unauthenticated');
    await stepRotations(hub);
    hub.wall.setWall(START_MS + 7 * DAY_MS - 2 * HOUR_MS);
    expect(await codeOf(host.heartbeat(hub, { bearer: old }))).toBe('unauthenticated');
    const again = await hub.restart(new FakeClock(START_MS + 7 * DAY_MS - 2 * HOUR_MS));
    expect(await codeOf(host.heartbeat(again, { bearer: old }))).toBe('unauthenticated');
    expect(await codeOf(host.heartbeat(again, { bearer: attackerBearer(again, 'agent-7', 1, 2) }))).toBe('done');
  });
});

it('a stored time is not overwritten by an earlier one that waited for the connection', async () => {
  const db = await createStore();
  const wall = new FakeClock(START_MS);
  const clock = await createHubClock(db, vault, wall);
  let waiting: Promise<void> | undefined;
  await transact(db, async (tx) => {
    waiting = clock.save(db);
    await wall.advance(1_000);
    await clock.save(tx);
  });
  await waiting;
  expect((await createHubClock(db, vault, new FakeClock(START_MS))).now()).toBe(START_MS + 1_000);
});
