import { policyFields } from '@rollcall/core/internal/policy';
import { findAttention } from '@rollcall/core/rotation';
import type { SecretPolicy } from '@rollcall/protocol/internal/policy';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { toTime } from '../../http/to-time.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { quietWindowOf } from '../../secrets/policy/policy.ts';
import { addHost } from '../join/add-host.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { deleteSecret } from '../manage-secrets/delete-secret.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../rotate/rotation.ts';
import { rotatorOf } from '../rotate/rotator-of.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { listRotationRows } from './calendar.ts';
import { changePolicy, showPolicy } from './policies.ts';
import { scheduleRehearsals, scheduleRotations } from './schedules.ts';
import { scheduleCheckMs, startDueRuns } from './start-due-runs.ts';

// The hub's clock starts on Sunday, 2026-03-01.
const MONDAY = '2026-03-02T09:00:00.000Z';
const weekdays: SecretPolicy = { allowedHours: ['Mon-Fri 10:00-17:00'], timeZone: 'Europe/Berlin' };

let hub: TestHub;
let hosts: TestHost[];
beforeEach(async () => {
  hub = await createTestHub({ settings: { quietWindowMs: 1_000 }, ask: { replica: (token) => probeHub(hub, token) } });
  hosts = [await joinNew(hub, 'web-1'), await joinNew(hub, 'web-2')];
  await importToken(hub);
  await run(2);
  return () => hub.close();
});

const set = (policy: SecretPolicy, secret = 'fleet'): Promise<void> =>
  changePolicy(hub, secret, { set: policy }, operator);
const phase = (secret = 'fleet'): string | undefined => hub.secrets.rotation(secret)?.phase;

/** Each host probes its own listener. Returns the phase that the rotation has reached. */
async function run(rounds = 16, until = 'done'): Promise<string | undefined> {
  for (let round = 0; round < rounds && phase() !== until; round += 1) {
    await hub.wall.advance(10_000);
    for (const host of hosts) {
      const { revision = 1, accept = [] } = host.tokens.get('fleet') ?? {};
      const accepts = accept.map(({ version }) => version);
      const refuses = [1, 2].filter((version) => !accepts.includes(version));
      const probes = [
        { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: toTime(hub.clock.now()) },
      ];
      const uses = accepts.map((version) => ({ version, count: 0 }));
      const tokens = [{ secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] }];
      await host.heartbeat(hub, { body: { listener: { address: '127.0.0.1:1', open: true }, probes, tokens } });
    }
    do await observeRotations(hub, new AbortController().signal);
    while (phase() !== until && (await stepRotations(hub)));
  }
  return phase();
}

async function after(ms: number): Promise<unknown> {
  await hub.wall.advance(ms);
  await hub.secrets.reload();
  await startDueRuns(hub);
  return (await listRotationRows(hub))[0];
}

async function startBySchedule(policy: SecretPolicy): Promise<void> {
  await set({ schedule: `${(new Date(hub.clock.now()).getUTCMinutes() + 1) % 60} * 1 3 *`, ...policy });
  await after(60_000);
  await set({ every: '30d' });
}

describe('unattended', () => {
  it.each(['to_disable', 'all'] as const)('finishes the waiting run of a schedule with auto %s', async (auto) => {
    await scheduleRotations(hub, { secret: 'fleet', cron: '* * * * *', auto }, operator);
    await after(60_000);
    expect(await run()).toBe('observe');
    expect(await showRotation(hub, 'fleet')).toMatchObject({ blockers: [], policy: { isScheduled: true } });
    await set({ unattended: true });
    expect(await run()).toBe('done');
  });

  it('leaves a schedule with auto off to its operator', async () => {
    await startBySchedule({ unattended: true, auto: 'off' });
    expect(await run(4)).toBe('accept');
  });

  it('can be withdrawn during a run, on another replica', async () => {
    await startBySchedule({ unattended: true });
    expect(await run(16, 'switch')).toBe('switch');
    const other = await hub.replica('b');
    await changePolicy(other, 'fleet', { set: { unattended: false } }, operator);
    await other.evidence.close();
    expect(await run()).toBe('observe');
    expect((await showRotation(hub, 'fleet')).blockers).toEqual([]);
  });

  it.each([
    ['off', 'accept'],
    ['to_disable', 'observe'],
    ['all', 'done'],
  ] as const)('advances an operator’s rotation with auto %s to %s', async (auto, reached) => {
    await set({ unattended: true });
    await rotateSecret(hub, { secret: 'fleet', auto });
    expect(await run()).toBe(reached);
  });

  it('still waits for the quiet window of the secret', async () => {
    await startBySchedule({ unattended: true, quietWindow: '1h' });
    expect(await run()).toBe('observe');
    await set({ quietWindow: '20s' });
    expect(await run()).toBe('done');
  });
});

describe('allowed hours', () => {
  const untilMonday = (): number => Date.parse(MONDAY) - hub.clock.now();

  it.each(['fleet', 'master'])('delay a scheduled start of %s, without marking it as overdue', async (secret) => {
    await set({ every: '1s', ...weekdays }, secret);
    expect(await after(3 * HOUR_MS)).toMatchObject({ due: MONDAY, overdue: false, problem: null });
    // No hub runs during Monday's hours.
    expect(await after(untilMonday() + 12 * HOUR_MS)).toMatchObject({
      due: '2026-03-03T09:00:00.000Z',
      overdue: false,
    });
    expect(phase(secret)).toBeUndefined();
    expect(await after(12 * HOUR_MS)).toMatchObject({ running: true });
  });

  it('delay a scheduled rehearsal', async () => {
    await set(weekdays);
    await scheduleRehearsals(hub, { secret: 'fleet', cron: '* * * * *' }, operator);
    await after(HOUR_MS);
    expect(phase()).toBeUndefined();
    await after(untilMonday());
    expect(phase()).toBe('accept');
  });

  it('do not hide a start that has failed', async () => {
    await set({ every: '1s', ...weekdays }, 'master');
    await addHost(hub, { host: 'unjoined', existing: true }, operator);
    await after(untilMonday());
    expect(await after(12 * HOUR_MS)).toMatchObject({ due: MONDAY, overdue: true, problem: 'hosts_without_pin' });
  });

  it.each(['accept', 'switch', 'observe'])('keep a run in %s, and send no alert', async (held) => {
    await set({ every: '1s', unattended: true });
    await after(0);
    await run(16, held);
    await set(weekdays);
    expect(await run(10)).toBe(held);
    expect((await showRotation(hub, 'fleet')).policy?.heldUntil).toBe(MONDAY);
    const view = await rotatorOf('fleet').view(hub, hub.db, await readRotation(hub, hub.db, 'fleet'));
    expect(findAttention(view, false)).toBeNull();
    expect(await after(3 * HOUR_MS)).toMatchObject({ running: true, overdue: false, problem: null });
    await after(untilMonday());
    expect(await run()).toBe('done');
  });

  it('do not prevent an operator from advancing a run', async () => {
    await startBySchedule({ unattended: true });
    await set(weekdays);
    expect(await run(4)).toBe('accept');
    await advanceRotation(hub, 'fleet', 'accept', operator);
    expect(await run()).toBe('observe');
    await advanceRotation(hub, 'fleet', 'observe', operator);
    expect(await run()).toBe('done');
  });

  it('let an operator’s rotation switch and roll back, but not disable by itself', async () => {
    await set({ unattended: true, ...weekdays });
    await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
    expect(await run()).toBe('observe');
    await rollBackRotation(hub, 'fleet', 'test', operator);
    expect(await run(16, 'rolled_back')).toBe('rolled_back');
  });

  it('never delay a rotation after a leak', async () => {
    await set({ unattended: true, ...weekdays });
    await rotateSecret(hub, { secret: 'fleet', auto: 'all', reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
    expect(await run()).toBe('done');
  });
});

describe('a period', () => {
  const firstDue = (): string => toTime(hub.secrets.read('fleet', 1).createdAtMs + 30 * DAY_MS);

  it('counts from the current version, and restarts after a manual rotation', async () => {
    await set({ every: '30d', unattended: true });
    expect(await after(DAY_MS)).toMatchObject({ cron: '@every 30d', due: firstDue() });
    const { startedAtMs } = await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
    expect(await run()).toBe('done');
    expect(await after(0)).toMatchObject({ due: toTime(startedAtMs + 30 * DAY_MS), overdue: false });
  });

  it('is not prolonged by a rotation that was rolled back', async () => {
    await set({ every: '30d' });
    await rotateSecret(hub, { secret: 'fleet' });
    await after(0);
    await rollBackRotation(hub, 'fleet', 'test', operator);
    expect(await run(16, 'rolled_back')).toBe('rolled_back');
    expect(await after(0)).toMatchObject({ due: firstDue() });
  });

  it('may be shorter than a run, but a run that never finishes still becomes overdue', async () => {
    await set({ every: '1s', quietWindow: '1h', unattended: true });
    await after(0);
    expect(await run(16, 'observe')).toBe('observe');
    expect(await after(4 * HOUR_MS)).toMatchObject({ overdue: false, problem: null });
    expect(await after(3 * HOUR_MS)).toMatchObject({ overdue: true, problem: 'rotation_running' });
  });

  it('still tracks its running rotation after it is changed', async () => {
    await startBySchedule({});
    expect(await run()).toBe('observe');
    await set({ every: '7d' });
    expect((await showPolicy(hub, 'fleet')).next).toMatchObject({ running: true, problem: 'advance_needed' });
  });

  it('of seconds makes the hub check schedules more often', async () => {
    expect(scheduleCheckMs(hub)).toBe(30_000);
    await set({ every: '10s' });
    expect(scheduleCheckMs(hub)).toBe(1_000);
  });
});

it('keeps a due run when other fields change, and audits only changes', async () => {
  const policy = { schedule: '0 10 * * *', timeZone: 'Europe/Berlin' };
  await set(policy);
  await hub.wall.advance(3 * DAY_MS);
  await set(policy);
  await set({ batch: 2 });
  expect(await codeOf(set({ owner: 'a', schedule: 'daily' }))).toBe('policy_invalid');
  expect(await codeOf(set(policy, 'other'))).toBe('secret_unknown');
  const shown = await showPolicy(hub, 'fleet');
  expect([shown.policy, shown.next?.due]).toEqual([{ ...policy, batch: 2 }, MONDAY]);
  expect((await auditOf(hub)).filter((line) => line.startsWith('secret.policy_changed'))).toHaveLength(2);
});

it('gives a later secret of the same name no policy', async () => {
  const create = (): Promise<unknown> => createSecret(hub, { name: 'api', usedBy: ['caller:ci'] }, operator);
  await create();
  await set({ every: '1d', unattended: true, quietWindow: '1h' }, 'api');
  expect(quietWindowOf(hub, 'api')).toBe(HOUR_MS);
  await deleteSecret(hub, 'api', operator);
  await create();
  expect(await showPolicy(hub, 'api')).toEqual({ secret: 'api', policy: {}, quietWindowMs: 1_000 });
});

it('takes no step on a damaged policy, until that is replaced', async () => {
  await startBySchedule({ unattended: true });
  await hub.db.updateTable('meta').set({ value: '{}' }).where('key', '=', 'policy fleet').execute();
  expect(await after(0)).toMatchObject({ overdue: true, problem: 'store_unreadable' });
  expect(await run(4)).toBe('accept');
  expect(await codeOf(set({ owner: 'a' }))).toBe('store_unreadable');
  await changePolicy(hub, 'fleet', { set: { unattended: true }, unset: [...policyFields] }, operator);
  expect(await run()).toBe('done');
});
