import { afterEach, beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { markUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';
import { showLenience } from '../../monitoring/health/lenience.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { showStop } from '../../operations/rotate/plan.ts';
import { importToken, probeHub } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { writePolicy } from '../../operations/schedule/policies.ts';
import { scheduleRotations } from '../../operations/schedule/schedules.ts';
import { startDueRuns } from '../../operations/schedule/start-due-runs.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { writeSecret } from '../versions/secrets.ts';
import { readStrictness } from './strictness.ts';

let hub: TestHub;
let host: TestHost;
const whyWarnOnly = async (...given: Parameters<typeof readStrictness>) =>
  (await readStrictness(...given)).warnsBecause;
const upgrade = () => transact(hub.db, (tx) => markUpgradedSecrets(tx, hub.vault));

beforeEach(async () => {
  hub = await createTestHub({ settings: { quietWindowMs: 1_000 }, ask: { replica: (token) => probeHub(hub, token) } });
  host = await joinNew(hub, 'web-1');
  await importToken(hub);
});
afterEach(() => hub.close());

async function rounds(times: number): Promise<void> {
  const gaps = [{ code: 'path_missing', place: '/jobs' }];
  host.scan = undefined;
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(10_000);
    const scan = { id: hub.clock.now(), copies: [], more: 0, unread: 0, skipped: [], isComplete: true, gaps };
    await host.heartbeat(hub, { body: { scan } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

it.each([
  [false, undefined, 'observe'],
  [false, 'warn', 'done'],
  [true, undefined, 'done'],
  [true, 'stop', 'observe'],
] as const)('upgraded: %s, setting: %s, a scheduled rotation reaches %s', async (isUpgraded, setting, phase) => {
  if (isUpgraded) await upgrade();
  hub.settings.unverified = setting;
  await scheduleRotations(hub, { secret: 'fleet', cron: '* * * * *', auto: 'all' }, operator);
  await rounds(7);
  await startDueRuns(hub);
  expect((await showStop(hub, 'fleet')).willStop?.phase ?? 'done').toBe(phase);
  await rounds(20);
  expect(await showRotation(hub, 'fleet')).toMatchObject({ rotation: { phase }, blockers: [] });
});

it('only warns for an upgraded secret on another replica too, but not for a later secret of the same name, even if the row is edited', async () => {
  const other = await hub.replica('b');
  const why = () => whyWarnOnly(other, other.db, 'fleet');
  await upgrade();
  expect(await why()).toBe('upgrade');
  await transact(hub.db, (tx) => writeSecret(tx, hub.vault, { name: 'fleet', weak: false, createdAtMs: 5 }));
  expect(await why()).toBeUndefined();
  await hub.db.updateTable('meta').set({ value: '[["fleet",5]]' }).where('key', '=', 'upgraded_secrets').execute();
  expect(await why()).toBeUndefined();
});

it('becomes strict for an upgraded secret that becomes unattended', async () => {
  await upgrade();
  expect(await whyWarnOnly(hub, hub.db, 'fleet')).toBe('upgrade');
  await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
  expect(await whyWarnOnly(hub, hub.db, 'fleet')).toBeUndefined();
});

it('lists where an upgraded hub is more lenient, until the suggested settings make it strict', async () => {
  expect(await showLenience(hub)).toEqual({});
  await upgrade();
  await hub.db.deleteFrom('meta').where('key', '=', 'strict_dependents').execute();
  expect((await showLenience(hub)).lenient).toEqual([
    expect.stringMatching(/before version 0\.3\.0: fleet.*`unverified: stop`/),
    expect.stringMatching(/^Stores that no agent updates.*`unverified: stop`/),
    expect.stringMatching(/former keys.*`host_key\.overlap: 60d`/),
  ]);
  Object.assign(hub.settings, { unverified: 'stop', hostKeyOverlapMs: 60 * 86_400_000 });
  expect(await showLenience(hub)).toEqual({});
});
