import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { verifyStatement } from '@rollcall/core/seal';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { attackerBearer, joinNew, type TestHost } from '../../host.fixture.ts';
import {
  auditOf,
  codeOf,
  createTestHub,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  START_MS,
  type TestHub,
} from '../../hub.fixture.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { addHost } from '../join/add-host.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { acceptTime } from './accept-time.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

/** Each write of the time takes two seconds. */
function writeSlowly(): void {
  const { save } = hub.clock;
  Object.assign(hub.clock, {
    save: async (...args: Parameters<typeof save>) => {
      await hub.wall.advance(2_000);
      return save(...args);
    },
  });
}

const verifies = (version: number) =>
  codeOf(() => hub.secrets.verifyBearer('agent-7', 1, attackerBearer(hub, 'agent-7', 1, version)));

/** Sets a wrong wall clock and accepts it. */
async function acceptWrong(ms: number): Promise<void> {
  hub.wall.setWall(ms);
  await acceptTime(hub, operator);
}

it('after a clock jump, a rotation cannot start until the time is accepted', async () => {
  hub.wall.setWall(START_MS + 3_650 * DAY_MS);
  expect(await codeOf(rotateSecret(hub))).toBe('hub_time_jumped');
  expect(await acceptTime(hub, operator)).toMatchObject({ masterVersion: null, after: '2036-02-27T12:00:00.000Z' });
  expect(await codeOf(rotateSecret(hub))).toBe('done');
  expect(await auditOf(hub)).toContain('hub.time_accepted hub done');
});

it('after a clock jump, a rotation can start once the clock is corrected', async () => {
  hub.wall.setWall(START_MS + 3_650 * DAY_MS);
  expect(await codeOf(rotateSecret(hub))).toBe('hub_time_jumped');
  hub.wall.setWall(START_MS);
  expect(await codeOf(rotateSecret(hub))).toBe('done');
});

it('the accepted time survives a restart', async () => {
  await acceptWrong(START_MS + 3_650 * DAY_MS);
  hub.wall.setWall(START_MS + HOUR_MS);
  await acceptTime(hub, operator);
  const again = await hub.restart();
  expect(again.clock.read()).toMatchObject({ aheadMs: 0 });
  expect(again.clock.now()).toBeLessThan(START_MS + DAY_MS);
});

it('a concurrent save of the clock does not undo the change', async () => {
  await acceptWrong(START_MS + 3_650 * DAY_MS);
  hub.wall.setWall(START_MS + HOUR_MS);
  const { catchUp } = hub.secrets;
  Object.assign(hub.secrets, {
    catchUp: async () => {
      Object.assign(hub.secrets, { catchUp });
      await hub.clock.save(hub.db);
    },
  });
  await acceptTime(hub, operator);
  const again = await hub.restart();
  expect([again.clock.read().aheadMs, again.clock.now() < START_MS + DAY_MS]).toEqual([0, true]);
});

it('only setting the time back starts a new epoch, because agents require increasing times within an epoch', async () => {
  const stated = (of: TestHub) => {
    const context = { hubRoot: of.identity.hubTrust.root, highestSerial: 0 };
    return (JSON.parse(of.statements()) as JsonValue[]).map((json) => verifyStatement(json, context));
  };
  await acceptWrong(START_MS + 3_650 * DAY_MS);
  const before = stated(hub);
  hub.wall.setWall(START_MS + HOUR_MS);
  await acceptTime(hub, operator);
  // Statements must change immediately, without waiting for their one-minute cache to expire.
  const after = stated(hub);
  expect(after.map(({ kind, epoch }) => [kind, epoch])).toEqual(before.map(({ kind, epoch }) => [kind, epoch + 1]));
  expect(after.every(({ timeMs }) => timeMs === START_MS + HOUR_MS)).toBe(true);
  const again = await hub.restart();
  expect(again.epoch).toBe(2);
  again.wall.setWall(START_MS + 400 * DAY_MS);
  await acceptTime(again, operator);
  expect([again.epoch, (await again.restart()).epoch]).toEqual([2, 2]);
});

it('revisions in the new epoch supersede earlier ones, and their proofs count', async () => {
  await acceptWrong(START_MS + 3_650 * DAY_MS);
  hub.wall.setWall(START_MS + HOUR_MS);
  await acceptTime(hub, operator);
  await rotateSecret(hub);
  for (let turn = 0; turn < 3; turn += 1) {
    while (await stepRotations(hub));
    await host.heartbeat(hub);
  }
  expect(hub.registry.get('agent-7')).toMatchObject({ assignments: [{ wanted: { epoch: 2 } }], provenVersion: 2 });
});

it('a deadline stays open if it is after both the old and the new time, and never reopens', async () => {
  await rotateSecret(hub);
  await acceptWrong(START_MS + limits.gracePeriodMs - HOUR_MS);
  hub.wall.setWall(START_MS + HOUR_MS);
  await acceptTime(hub, operator);
  expect([await verifies(1), await verifies(2)]).toEqual(['done', 'done']);

  await hub.wall.advance(limits.gracePeriodMs);
  expect([await verifies(1), await verifies(2)]).toEqual(['unauthenticated', 'done']);
  hub.wall.setWall(START_MS + 2 * HOUR_MS);
  expect(await acceptTime(hub, operator)).toMatchObject({ masterVersion: 1 });
  expect([await verifies(1), await verifies(2)]).toEqual(['unauthenticated', 'done']);
});

it('setting the time back revokes all join tokens and lists their hosts; setting it forward does not', async () => {
  const { token } = await addHost(hub, { host: 'agent-8' }, operator);
  expect(token).toBeDefined();
  await hub.wall.advance(MINUTE_MS);
  expect((await acceptTime(hub, operator)).hosts).toEqual([]);
  hub.wall.setWall(START_MS);
  expect((await acceptTime(hub, operator)).hosts).toEqual(['agent-8']);
  expect((await acceptTime(hub, operator)).hosts).toEqual([]);
});

it('a deadline that passes during the change does not reopen', async () => {
  await rotateSecret(hub);
  const endsMs = START_MS + limits.gracePeriodMs;
  await hub.wall.advance(limits.gracePeriodMs - 1_000);
  hub.wall.setWall(START_MS + HOUR_MS);
  writeSlowly();
  await acceptTime(hub, operator);
  expect(hub.clock.now()).toBeLessThan(endsMs - DAY_MS);
  expect([await verifies(1), await verifies(2)]).toEqual(['unauthenticated', 'done']);
});

it('a passed deadline does not reopen, even if the database cannot be read during the change', async () => {
  await rotateSecret(hub);
  await hub.wall.advance(limits.gracePeriodMs + HOUR_MS);
  // The secrets were just loaded, and nothing was verified since.
  await hub.secrets.reload();
  hub.wall.setWall(START_MS + HOUR_MS);
  const { catchUp } = hub.secrets;
  Object.assign(hub.secrets, { catchUp: () => Promise.reject(new Error('gone')) });
  await expect(acceptTime(hub, operator)).rejects.toThrow();
  expect(await verifies(1)).toBe('unauthenticated');
  Object.assign(hub.secrets, { catchUp });
  await acceptTime(hub, operator);
  expect(hub.clock.now()).toBeLessThan(START_MS + DAY_MS);
  expect([await verifies(1), await verifies(2)]).toEqual(['unauthenticated', 'done']);
});

it.each([
  ['stays refused if it was refused before', 'unauthenticated', () => hub.secrets.catchUp()],
  ['is accepted again if no request was refused', 'done', async () => {}],
])('a leaked version that expired under an accepted but unsaved time %s', async (_, expected, beforeKill) => {
  await rotateSecret(hub, { reason: 'leak', deadlineMs: START_MS + DAY_MS });
  hub.wall.setWall(START_MS + 2 * DAY_MS);
  const { save } = hub.clock;
  Object.assign(hub.clock, { save: () => Promise.reject(new Error('full')) });
  await expect(acceptTime(hub, operator)).rejects.toThrow('full');
  Object.assign(hub.clock, { save });
  await beforeKill();
  hub.wall.setWall(START_MS + HOUR_MS);
  hub = await hub.restart();
  expect([await verifies(1), await verifies(2)]).toEqual([expected, 'done']);
});

describe('a shared token', () => {
  beforeEach(async () => {
    await importToken(hub);
  });
  const leak = (secret = 'fleet') =>
    rotateSecret(hub, { secret, reason: 'leak', deadlineMs: hub.clock.now() + DAY_MS });
  const verifyOld = () => codeOf(() => hub.secrets.verifyToken(OLD_TOKEN));
  const setTo = async (ms: number) => {
    hub.wall.setWall(ms);
    await acceptTime(hub, operator);
    await hub.secrets.reload();
  };

  it('that leaked is accepted until its deadline, even after two changes of the time', async () => {
    await leak();
    await setTo(START_MS + DAY_MS - HOUR_MS);
    await setTo(START_MS + HOUR_MS);
    expect(await verifyOld()).toBe('done');
    await hub.wall.advance(DAY_MS - 2 * HOUR_MS);
    expect(await verifyOld()).toBe('done');
    await hub.wall.advance(HOUR_MS);
    expect(await verifyOld()).toBe('unauthenticated');
  });

  it('that leaked stays rejected if a wrong clock was confirmed past its deadline and then corrected', async () => {
    await leak();
    hub.wall.setWall(START_MS + 400 * DAY_MS);
    expect(await verifyOld()).toBe('unavailable');
    await acceptTime(hub, operator);
    expect(await verifyOld()).toBe('unauthenticated');
    await setTo(START_MS + HOUR_MS);
    expect(await verifyOld()).toBe('unauthenticated');
  });

  it('that leaked while the time was wrong is accepted for as long as intended', async () => {
    await setTo(START_MS + 400 * DAY_MS);
    await leak();
    await hub.wall.advance(HOUR_MS);
    await setTo(START_MS);
    expect(await verifyOld()).toBe('done');
    await hub.wall.advance(DAY_MS - HOUR_MS - 1);
    expect(await verifyOld()).toBe('done');
    await hub.wall.advance(1);
    expect(await verifyOld()).toBe('unauthenticated');
    const records = await listAudit(hub.db, 0, 1_000, { action: 'hub.time_accepted' });
    expect(records.at(-1)?.details).toMatchObject({ rotations: [expect.stringMatching(/ ends 2026-03-02T11:00:00/)] });
  });

  it('that leaked while the time was wrong is accepted during the change', async () => {
    await setTo(START_MS + 400 * DAY_MS);
    await leak();
    const { catchUp } = hub.secrets;
    const results = new Set<string>();
    Object.assign(hub.secrets, { catchUp: () => catchUp().then(async () => results.add(await verifyOld())) });
    await setTo(START_MS);
    expect([...results]).toEqual(['done']);
    await hub.wall.advance(DAY_MS);
    expect(await verifyOld()).toBe('unauthenticated');
  });

  it('that leaked stays rejected if its deadline passes during the change', async () => {
    await leak();
    await hub.wall.advance(DAY_MS - 1_000);
    hub.wall.setWall(START_MS + HOUR_MS);
    writeSlowly();
    await acceptTime(hub, operator);
    expect([hub.clock.now() < START_MS + 2 * HOUR_MS, await verifyOld()]).toEqual([true, 'unauthenticated']);
  });

  it('has no phase that starts in the future after the clock was set back', async () => {
    await setTo(START_MS + 400 * DAY_MS);
    await leak();
    await setTo(START_MS + DAY_MS);
    const nowMs = hub.clock.now();
    expect(await findRotation(hub.db, hub.vault, 'fleet')).toMatchObject({
      startedAtMs: nowMs,
      phaseStartedAtMs: nowMs,
    });
  });

  it('can be rotated again after the clock was set back to before its last rotation', async () => {
    await setTo(START_MS + 400 * DAY_MS);
    const first = await leak();
    await hub.wall.advance(DAY_MS);
    while (await stepRotations(hub));
    expect(await findRotation(hub.db, hub.vault, 'fleet')).toMatchObject({ id: first.id, phase: 'done' });
    await setTo(START_MS + DAY_MS);
    const second = await leak();
    expect([(await findRotation(hub.db, hub.vault, 'fleet'))?.id, hub.secrets.accepts('fleet')]).toEqual([
      second.id,
      [2, 3],
    ]);
    expect(await codeOf(leak())).toBe('rotation_running');
  });
});
