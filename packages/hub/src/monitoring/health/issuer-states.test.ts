import type { IssuerEvidence } from '@rollcall/core/issuers';
import { beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { importToken, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { showCalendar } from '../../operations/schedule/calendar.ts';
import { scheduleRehearsals, scheduleRotations } from '../../operations/schedule/schedules.ts';
import { startDueRuns } from '../../operations/schedule/start-due-runs.ts';
import { writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { scrape } from '../metrics/metrics.fixture.ts';
import { listNotices } from '../webhook/notices.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
  await (await joinNew(hub, 'ops')).heartbeat(hub);
  await importToken(hub);
  await report();
  return () => hub.close();
});

function report(more: Partial<IssuerEvidence> = {}): Promise<void> {
  const order = { rotation: null, phase: null, everyMs: 10_000, failedRequest: null };
  const evidence: IssuerEvidence = {
    ...order,
    kind: 'command',
    accepts: [1],
    refuses: [],
    atMs: hub.clock.now(),
    ...more,
  };
  return transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'fleet', { host: 'ops', evidence }));
}

async function observe(): Promise<unknown[][]> {
  const { value } = await scrape(hub);
  const gauges = ['silent', 'failing', 'unknown_credentials'].map((name) =>
    value(`rollcall_issuer_${name}{secret="fleet"}`),
  );
  const notices = await listNotices(hub, 0);
  return [gauges, notices.flatMap(({ data }) => data['items'] as { code: string }[]).map(({ code }) => code)];
}

const unknown = [{ name: 'key-7', isHeld: false, isRetiring: false }];
const damage = () => hub.tamper(`update meta set value = '{}' where key = 'issuer fleet'`);

it.each<readonly [string, () => unknown, number[], string[]]>([
  ['is silent', () => hub.wall.advance(HOUR_MS), [1, 0, 0], ['issuer_silent']],
  ['could not create a version', () => report({ obstacle: 'quota' }), [0, 1, 0], ['issuer_problem']],
  ['has an unknown credential', () => report({ unknown }), [0, 0, 1], ['unknown_credentials']],
  [
    'has one and fails',
    () => report({ unknown, problem: 'denied' }),
    [0, 1, 1],
    ['issuer_problem', 'unknown_credentials'],
  ],
  ['has a damaged record', damage, [0, 1, 0], ['issuer_problem']],
])('reports an issuer that %s, until it recovers', async (_what, act, gauges, codes) => {
  await act();
  expect(await observe()).toEqual([gauges, codes]);
  await report();
  expect(await observe()).toEqual([[0, 0, 0], []]);
});

const yearly = { secret: 'fleet', cron: '0 9 2 3 *' };

it.each([
  ['is silent', async () => {}, 'issuer_unavailable'],
  ['fails', () => report({ problem: 'denied' }), expect.stringMatching(/^issuer_/)],
  ['now works by hand', () => report({ kind: 'manual' }), 'not_supported'],
])('calls a yearly rotation overdue if its issuer %s', async (_what, act, problem) => {
  await scheduleRotations(hub, yearly, operator);
  for (const hours of [24, 1]) {
    await hub.wall.advance(hours * HOUR_MS);
    await act();
    await startDueRuns(hub);
  }
  expect((await showCalendar(hub)).rotations).toMatchObject([{ overdue: true, problem }]);
  expect((await scrape(hub)).value('rollcall_rotation_overdue{secret="fleet"}')).toBe(1);
});

it('refuses schedules only for a credential that a person issues', async () => {
  const set = async () => [
    await codeOf(scheduleRotations(hub, yearly, operator)),
    await codeOf(scheduleRehearsals(hub, yearly, operator)),
  ];
  expect(await set()).toEqual(['done', 'done']);
  await report({ kind: 'manual' });
  expect(await set()).toEqual(['not_supported', 'issuer_not_rehearsed']);
  // The earlier schedules show this long before they are due.
  expect(await showCalendar(hub)).toMatchObject({
    rotations: [{ problem: 'not_supported', overdue: false }],
    schedules: [{ problem: 'issuer_not_rehearsed' }],
  });
});

it('measures the age of each current version', async () => {
  await hub.wall.advance(HOUR_MS);
  await rotateSecret(hub);
  const { value } = await scrape(hub);
  expect(['master', 'fleet'].map((name) => value(`rollcall_secret_age_seconds{secret="${name}"}`))).toEqual([0, 3_600]);
});

it('announces a rotation that lacks its value with the item that receivers know, and the cause', async () => {
  await rotateSecret(hub, { secret: 'fleet' });
  await hub.wall.advance(HOUR_MS);
  const [, codes] = await observe();
  expect(codes?.[0]).toBe('issuer_pending');
  expect(codes).toContain('issuer_silent');
});
