import { nameScheduleState } from '@rollcall/core/internal/schedule-wording';
import { countUnplanned, evaluatePlan, isWorthListing } from '@rollcall/core/internal/summary';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { pauseRotation } from '../../operations/rotate/change-rotation.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { showCalendar } from '../../operations/schedule/calendar.ts';
import { changePolicy } from '../../operations/schedule/policies.ts';
import { writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { listNotices } from '../webhook/notices.ts';
import { SecretList } from './secret-list.ts';

let hub: TestHub;
let host: TestHost;
let list: SecretList;

beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'web-1');
  await importToken(hub);
  await createSecret(hub, { name: 'api', usedBy: ['web-1'] }, operator);
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  list = new SecretList(hub);
  return () => hub.close();
});

const read = async (name: string): Promise<SecretSummary | undefined> => (await list.read({ name }))[0];
const namesOf = (rows: readonly SecretSummary[]): string[] => rows.map(({ name }) => name);

it('knows the age of a generated value, and a lower bound for an imported one', async () => {
  await rotateSecret(hub);
  expect(await read('api')).toMatchObject({ kind: 'shared_token', age: { isExact: true }, schedule: null });
  expect(await read('fleet')).toMatchObject({ age: { isExact: false } });
  expect(await read('master')).toMatchObject({ kind: 'master_key', age: { version: 2, isExact: true } });
});

it('puts an overdue secret first, and keeps its age while it rotates', async () => {
  await changePolicy(hub, 'fleet', { set: { every: '1h', owner: 'Payments' } }, operator);
  expect(namesOf((await list.read({})).filter(isWorthListing))).toEqual(['api', 'fleet']);
  await hub.wall.advance(1.5 * HOUR_MS);
  await host.heartbeat(hub);
  const [first] = await list.read({});
  expect(first).toMatchObject({ name: 'fleet', owner: 'Payments', overdue: true, schedule: { every: '1h' } });
  await rotateSecret(hub, { secret: 'fleet' });
  await pauseRotation(hub, 'fleet', 'freeze', operator);
  expect(await read('fleet')).toMatchObject({ age: first?.age, readiness: 'running', running: { isPaused: true } });
});

it('agrees with the calendar while a run waits for the allowed hours', async () => {
  const weekday = new Date(hub.clock.now() + 72 * HOUR_MS).toUTCString().slice(0, 3);
  await changePolicy(hub, 'fleet', { set: { every: '1h', allowedHours: [weekday] } }, operator);
  expect((await showCalendar(hub)).rotations?.map(nameScheduleState)).toEqual(['scheduled']);
  await hub.wall.advance(3 * HOUR_MS);
  const { rotations } = await showCalendar(hub);
  expect([(await read('fleet'))?.overdue, rotations?.map(nameScheduleState)]).toEqual([true, ['overdue']]);
  expect(rotations).toMatchObject([{ overdue: false, outlived: true }]);
});

it('agrees with the plan, also right after a host has gone offline', async () => {
  const before = (await read('fleet'))?.readiness;
  expect(before).toBe(evaluatePlan(await planRotation(hub, 'fleet')));
  await hub.wall.advance(HOUR_MS);
  const after = (await read('fleet'))?.readiness;
  expect(after).toBe(evaluatePlan(await planRotation(hub, 'fleet')));
  expect(after).not.toBe(before);
  expect((await read('fleet'))?.obstacle).toBe('host_offline');
});

it.each([false, true])('puts first what the webhook would announce (unattended: %s)', async (unattended) => {
  await changePolicy(hub, 'fleet', { set: { unattended } }, operator);
  await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'fleet', { host: 'web-1' }));
  await hub.wall.advance(HOUR_MS);
  const [notice] = await listNotices(hub, 0);
  expect(await list.read({})).toMatchObject([
    { name: 'fleet', kind: 'issued', needs: [{ text: notice?.text }] },
    { needs: [] },
    { needs: [] },
  ]);
});

it('needs no operator for an unattended rotation that only needs time', async () => {
  await changePolicy(hub, 'fleet', { set: { unattended: true } }, operator);
  await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
  expect(await listNotices(hub, 0)).not.toEqual([]);
  expect((await read('fleet'))?.needs).toEqual([]);
});

it('shows a damaged secret as unknown, beside the others', async () => {
  hub.tamper(`update secret_versions set created_at = 1 where secret = 'fleet'`);
  await hub.secrets.reload();
  const [damaged, other] = await list.read({});
  expect(damaged).toMatchObject({ name: 'fleet', age: null, readiness: 'unknown', needs: [{}] });
  expect(other).toMatchObject({ name: 'api', age: { version: 1 } });
});

it('searches names and owners among the visible secrets', async () => {
  await changePolicy(hub, 'fleet', { set: { owner: 'API team' } }, operator);
  expect(namesOf(await list.read({ search: ' Api' }))).toEqual(['api', 'fleet']);
  expect(namesOf(await list.read({ search: 'api' }, ['api']))).toEqual(['api']);
  expect(await list.read({ name: 'fleet' }, ['api'])).toEqual([]);
});

it('spreads slow plans over requests, and reaches every secret although the fleet keeps changing', async () => {
  for (let at = 0; at < 8; at += 1) await createSecret(hub, { name: `more-${at}`, usedBy: ['all'] }, operator);
  let spentMs = 0;
  const of: TestHub['callers']['recent'] = (...args) => {
    spentMs += 250;
    return hub.callers.recent(...args);
  };
  const clock = { ...hub.clock, monotonic: () => hub.clock.monotonic() + spentMs };
  const slow = new SecretList({ ...hub, clock, callers: { ...hub.callers, recent: of } });
  expect(countUnplanned(await slow.read({}))).toBe(10);
  expect(countUnplanned(await slow.read({}))).toBe(9);
  const renewed = new Set<string>();
  for (let round = 0; round < 22; round += 1) {
    await changePolicy(hub, 'fleet', { set: { owner: `team ${round}` } }, operator);
    const rows = await slow.read({});
    const current = rows.filter(({ plannedAt, isOutdated }) => plannedAt !== null && !isOutdated);
    // The plan of the master key takes no time here.
    expect(current.length).toBeLessThanOrEqual(2);
    if (countUnplanned(rows) === 0) for (const { name } of current) renewed.add(name);
  }
  expect(renewed.size).toBe(11);
});
