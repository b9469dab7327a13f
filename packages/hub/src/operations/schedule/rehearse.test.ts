import { copyFileSync, rmSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { changeOwners } from '../../secrets/versions/owners.ts';
import { enableVersion } from '../manage-secrets/disabled-versions.ts';
import { syncReplica } from '../replicate/sync-replica.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { excludeRotation, pauseRotation, setDeadline } from '../rotate/change-rotation.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHost, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotation } from '../rotate/rotation.ts';
import { showCalendar } from './calendar.ts';
import { startRehearsal } from './rehearse.ts';
import { removeSchedule, scheduleRehearsals } from './schedules.ts';
import { showRehearsal, showRehearsals } from './show-rehearsals.ts';
import { startDueRuns } from './start-due-runs.ts';

const ROUND_MS = 10_000;
const PHASES = ['accept', 'switch', 'observe', 'reverting', 'withdrawing'] as const;
let hub: TestHub;
/** `a` has a listener, and `b` only calls. */
let fleet: TestHost[];
let asleep: string[];
let hasForgottenJob: boolean;

beforeEach(async () => {
  asleep = [];
  hasForgottenJob = false;
  hub = await createTestHub({
    settings: { quietWindowMs: 3 * ROUND_MS },
    ask: { replica: (token) => probeHub(hub, token), host: ({ host }, token) => probeHost(fleet, host, token) },
  });
  fleet = [await joinNew(hub, 'a', '127.0.0.1:1'), await joinNew(hub, 'b')];
  await importToken(hub);
  await round();
  return () => hub.close();
});

const rehearse = () => startRehearsal(hub, { secret: 'fleet', phaseTimeoutMs: 6 * ROUND_MS }, operator);
const phase = async () => (await readRotation(hub, hub.db, 'fleet')).phase;
const report = () => showRehearsal(hub, 'fleet');
const sets = () =>
  fleet.map(
    ({ tokens }) => `${tokens.get('fleet')?.accept.map(({ version }) => version)} ${tokens.get('fleet')?.send}`,
  );

/** Heartbeats, probes and one step. Before and after, every verifier must accept what each host sends. */
async function round(): Promise<void> {
  await hub.wall.advance(ROUND_MS);
  await hub.replicas.renew();
  await hub.secrets.catchUp();
  await hub.registry.catchUp();
  for (const host of fleet.filter(({ id }) => !asleep.includes(id))) {
    await expectNobodyRefused();
    for (let beat = 0; beat < 2; beat += 1) {
      const uses = (host.tokens.get('fleet')?.accept ?? []).map(({ version }) => ({ version, count: 0 }));
      const tokens = [{ secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] }];
      await host.heartbeat(hub, { body: host.id === 'a' ? { tokens } : {} });
    }
  }
  const job = { address: '10.0.0.9', userAgent: 'cron/1', host: null, verifier: 'replica:local' };
  if (hasForgottenJob) hub.callers.note('fleet', { ...job, version: 1, atMs: hub.clock.now() });
  await observeRotations(hub, new AbortController().signal);
  await stepRotation(hub, 'fleet');
  await expectNobodyRefused();
}

async function expectNobodyRefused(): Promise<void> {
  expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
  if (!fleet.every(({ tokens }) => tokens.has('fleet'))) return;
  for (const host of fleet) {
    const token = host.tokenText('fleet') ?? '';
    expect([await probeHub(hub, token), await probeHost(fleet, 'a', token)]).toEqual(['accepted', 'accepted']);
  }
}

async function runUntil(wanted: string): Promise<void> {
  for (let rounds = 0; rounds < 40 && (await phase()) !== wanted; rounds += 1) await round();
  expect(await phase()).toBe(wanted);
}

async function expectPutBack(): Promise<void> {
  await runUntil('rolled_back');
  await round();
  expect(sets()).toEqual(['1 1', '1 1']);
}

describe('a rehearsal', () => {
  it('times every phase, has no findings in a healthy fleet, and uses its own audit actions', async () => {
    await rehearse();
    await expectPutBack();
    const { outcome, found, phases } = await report();
    expect([outcome, found, phases.map((ended) => ended.phase)]).toEqual(['completed', 0, PHASES]);
    expect(phases[0]?.durationMs).toBe(ROUND_MS);
    const actions = (await auditOf(hub)).map((line) => line.split(' ')[0]);
    expect(actions).toContain('rehearsal.rolled_back');
    expect(actions.filter((action) => action?.startsWith('rotation.'))).toEqual([]);
  });

  it('switches no caller while a verifier lacks the new version', async () => {
    asleep = ['a'];
    await rehearse();
    await runUntil('rolled_back');
    const { outcome, findings, phases } = await report();
    expect(phases.map((ended) => ended.phase)).toEqual(['accept', 'withdrawing']);
    expect([outcome, findings]).toMatchObject(['blocked', [{ who: 'a', code: 'host_offline', phase: 'accept' }]]);
  });

  it('ends without a caller that was offline all along', async () => {
    asleep = ['b'];
    for (let rounds = 0; rounds < 6; rounds += 1) await round();
    await rehearse();
    await runUntil('rolled_back');
    expect((await report()).findings).toMatchObject([{ who: 'b', code: 'host_offline', phase: 'switch' }]);
    asleep = [];
    await expectPutBack();
  });

  it('keeps accepting its version for a host that fell asleep with it, and becomes overdue', async () => {
    await rehearse();
    await runUntil('observe');
    asleep = ['b'];
    await runUntil('reverting');
    await hub.wall.advance(2 * HOUR_MS);
    for (let rounds = 0; rounds < 8; rounds += 1) await round();
    expect([await phase(), sets()[1]]).toEqual(['reverting', '2,1 2']);
    expect((await showCalendar(hub)).schedules).toMatchObject([{ overdue: true, problem: 'phase_blocked' }]);
    asleep = [];
    await expectPutBack();
  });

  it('remembers a host that reverted, and the owner of its value', async () => {
    const owner = { kind: 'image', place: 'base' } as const;
    await changeOwners(hub, 'fleet', { add: { ...owner, hosts: [] } }, operator);
    await rehearse();
    await runUntil('observe');
    await fleet[1]?.heartbeat(hub, { tokens: [OLD_TOKEN] });
    asleep = ['b'];
    await runUntil('reverting');
    expect((await report()).reverted).toMatchObject([{ host: 'b', version: 1, had: 2, owners: [owner] }]);
  });

  it('rolls back although its record is damaged', async () => {
    await rehearse();
    await runUntil('observe');
    hub.tamper(`update meta set value = '{}' where key like 'rehearsal %'`);
    await expectPutBack();
    expect((await report()).outcome).toBe('unreadable');
  });

  it.each([
    ['master', {}, 'no_rehearsal'],
    ['authority', {}, 'no_rehearsal'],
    ['auth-method:shared-token', {}, 'no_rehearsal'],
    ['other', {}, 'secret_unknown'],
    ['fleet', { observeMs: 31 * DAY_MS }, 'rehearsal_too_long'],
    ['fleet', { observeMs: 30 * DAY_MS }, 'done'],
  ])('of %s with %j: %s', async (secret, terms, code) => {
    expect(await codeOf(startRehearsal(hub, { secret, ...terms }, operator))).toBe(code);
  });

  it('does not start during another one, or while an old version is enabled', async () => {
    await rehearse();
    expect(await codeOf(rehearse())).toBe('rotation_running');
    await expectPutBack();
    await enableVersion(hub, 'fleet', { version: 2, forMs: HOUR_MS }, operator);
    expect(await codeOf(rehearse())).toBe('version_enabled');
  });
});

describe.each(PHASES)('a rehearsal that is interrupted in %s', (interrupted) => {
  const canRollBack = PHASES.indexOf(interrupted) < 3;

  beforeEach(async () => {
    hasForgottenJob = true;
    await rehearse();
    await runUntil(interrupted);
    // The canary switches.
    if (interrupted === 'switch') await round();
  });

  async function expectJobFound(): Promise<void> {
    await expectPutBack();
    expect(await report()).toMatchObject({ outcome: 'completed', findings: [{ userAgent: 'cron/1' }] });
  }

  it('continues after a restart of the hub', async () => {
    hub = await hub.restart();
    await expectJobFound();
  });

  it('continues on another replica', async () => {
    const first = hub;
    hub = await first.replica('second');
    await first.evidence.close();
    await syncReplica(hub);
    await expectJobFound();
  });

  it('lets an operator roll back, and nothing else', async () => {
    const everyone = ['a', 'b'];
    expect([
      await codeOf(advanceRotation(hub, 'fleet', undefined, operator)),
      await codeOf(setDeadline(hub, 'fleet', { untilMs: 0, exclude: everyone }, operator)),
      await codeOf(pauseRotation(hub, 'fleet', 'lunch', operator)),
      await codeOf(retireRotation(hub, 'fleet', { now: true, exclude: everyone }, operator)),
    ]).toEqual(['only_a_rehearsal', 'only_a_rehearsal', 'only_a_rehearsal', 'not_retired']);
    const excluded = await codeOf(excludeRotation(hub, 'fleet', { exclude: ['b'], reason: 'gone' }, operator));
    const rolledBack = await codeOf(rollBackRotation(hub, 'fleet', 'not today', operator));
    expect([excluded, rolledBack]).toEqual(canRollBack ? ['only_a_rehearsal', 'done'] : ['done', 'no_rollback']);
    await expectPutBack();
    expect((await report()).outcome).toBe(canRollBack ? 'canceled' : 'completed');
  });

  it.each(['planned', 'leak'] as const)(
    'is replaced by a real rotation (%s), which creates a new version',
    async (reason) => {
      const deadlineMs = reason === 'leak' ? hub.clock.now() + HOUR_MS : null;
      const real = await rotateSecret(hub, { secret: 'fleet', reason, deadlineMs, auto: 'to_disable' });
      expect(real).toMatchObject({ from: 1, to: 3, supersedes: (await report()).rotation.id });
      expect((await report()).outcome).toBe(canRollBack ? 'superseded' : 'completed');
      await runUntil('observe');
      expect(sets()).toEqual(['3,1 3', '3,1 3']);
      expect(hub.secrets.disabled('fleet')).toEqual([2]);
    },
  );
});

it('after a leak, a sleeping host cannot keep the version of the rehearsal valid', async () => {
  await rehearse();
  await runUntil('observe');
  const rehearsed = fleet[1]?.tokenText('fleet') ?? '';
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  expect([await stepRotation(hub, 'fleet'), await probeHub(hub, rehearsed)]).toEqual([false, 'accepted']);
  await hub.wall.advance(HOUR_MS / 10);
  while (await stepRotation(hub, 'fleet'));
  expect([await phase(), await probeHub(hub, rehearsed)]).toEqual(['accept', 'refused']);
});

it('a planned rotation waits for a program that still sends the version of the rehearsal', async () => {
  const program = { address: '10.0.0.9', userAgent: 'worker/1', host: null, verifier: 'replica:local' };
  const call = (version: number) => hub.callers.note('fleet', { ...program, version, atMs: hub.clock.now() });
  await rehearse();
  call(1);
  await runUntil('observe');
  const rehearsed = fleet[1]?.tokenText('fleet') ?? '';
  call(2);
  await rotateSecret(hub, { secret: 'fleet' });
  for (let rounds = 0; rounds < 5; rounds += 1) {
    await round();
    expect(await probeHub(hub, rehearsed)).toBe('accepted');
    call(2);
  }
  await runUntil('accept');
  expect(await probeHub(hub, rehearsed)).toBe('refused');
});

it('a restored rehearsal rolls back at once if its version has been disabled since', async () => {
  await rehearse();
  await runUntil('observe');
  const backup = `${hub.file}.backup`;
  const database = hub.file;
  hub.tamper(`vacuum into '${backup}'`);
  await expectPutBack();
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${database}${journal}`, { force: true });
  copyFileSync(backup, database);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  expect([await phase(), (await report()).outcome]).toEqual(['withdrawing', 'canceled']);
  await expectPutBack();
});

describe('a schedule', () => {
  const schedule = (cron: string) => scheduleRehearsals(hub, { secret: 'fleet', cron }, operator);
  const calendar = async () => (await showCalendar(hub)).schedules;
  const runs = async () => {
    await startDueRuns(hub);
    return (await showRehearsals(hub, 9)).length;
  };

  it('uses UTC, and makes up for many missed runs with one', async () => {
    await schedule('30 9 * * *');
    expect([await runs(), await calendar()]).toMatchObject([0, [{ due: '2026-03-02T09:30:00.000Z', overdue: false }]]);
    await hub.wall.advance(5 * DAY_MS);
    expect(await calendar()).toMatchObject([{ overdue: true }]);
    await round();
    expect([await runs(), await runs(), await calendar()]).toMatchObject([1, 1, [{ due: null, overdue: false }]]);
    await expectPutBack();
    expect([await runs(), await calendar()]).toMatchObject([1, [{ due: '2026-03-07T09:30:00.000Z' }]]);
  });

  it('says that a due run waits for an earlier rehearsal, which then counts as that run', async () => {
    await hub.wall.advance(Date.parse('2026-03-02T09:29:50Z') - hub.clock.now());
    await round();
    await rehearse();
    await schedule('31 9 * * *');
    expect([await runs(), await calendar()]).toMatchObject([1, [{ due: null, problem: null }]]);
    for (let rounds = 0; rounds < 6; rounds += 1) await round();
    expect([await runs(), await calendar()]).toMatchObject([1, [{ overdue: false, problem: 'rotation_running' }]]);
    await expectPutBack();
    expect([await runs(), await calendar()]).toMatchObject([1, [{ due: '2026-03-03T09:31:00.000Z', problem: null }]]);
  });

  it('waits for a real rotation, says so, and can be removed', async () => {
    await schedule('0 * * * *');
    await rotateSecret(hub, { secret: 'fleet' });
    await hub.wall.advance(2 * HOUR_MS);
    expect([await runs(), await calendar()]).toMatchObject([0, [{ overdue: true, problem: 'rotation_running' }]]);
    await removeSchedule(hub, 'rehearsal', 'fleet', operator);
    expect([await calendar(), await codeOf(removeSchedule(hub, 'rehearsal', 'fleet', operator))]).toEqual([
      [],
      'schedule_unknown',
    ]);
  });

  it('leaves a quiet window after a real rotation, in which the old version can be enabled again', async () => {
    await schedule('* * * * *');
    await rotateSecret(hub, { secret: 'fleet', deadlineMs: hub.clock.now() + HOUR_MS });
    await hub.wall.advance(HOUR_MS);
    while (await stepRotation(hub, 'fleet'));
    await excludeRotation(hub, 'fleet', { exclude: ['a', 'b'], reason: 'asleep' }, operator);
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotation(hub, 'fleet'));
    expect([await phase(), await runs(), await calendar()]).toMatchObject(['done', 0, [{ overdue: false }]]);
    await hub.wall.advance(hub.settings.quietWindowMs);
    expect(await runs()).toBe(1);
  });

  it('starts nothing on a replica that has lost the job lease', async () => {
    await schedule('0 * * * *');
    await hub.wall.advance(HOUR_MS);
    await expect(startDueRuns(hub, () => Promise.reject(new Error('fenced')))).rejects.toThrow('fenced');
    expect([await showRehearsals(hub, 9), await runs()]).toEqual([[], 1]);
  });

  it('counts as overdue if it is damaged, until it is set again', async () => {
    await schedule('0 * * * *');
    hub.tamper(`update meta set value = '{}' where key = 'schedule fleet'`);
    expect([await runs(), await calendar()]).toMatchObject([0, [{ overdue: true, problem: 'store_unreadable' }]]);
    await schedule('0 * * * *');
    expect(await calendar()).toMatchObject([{ overdue: false }]);
  });

  it('rejects anything but five fields that match some time', async () => {
    for (const cron of ['', 'daily', '61 * * * *', '* * * * * *', '0 0 30 2 *', '2030-01-01T00:00:00']) {
      expect([cron, await codeOf(schedule(cron))]).toEqual([cron, 'schedule_invalid']);
    }
    expect(await codeOf(schedule('0 0 29 2 *'))).toBe('done');
  });
});
