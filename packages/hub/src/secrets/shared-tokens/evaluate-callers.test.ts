/** What the hub remembers of callers, from the reports of a service to the status of a rotation. */
import { nameLastCall } from '@rollcall/core/internal/risks';
import { beforeEach, describe, expect, it } from 'vitest';
import { keyedRecord } from '../../database/records.ts';
import { addWebPool, joinWith, leave } from '../../fleet/pools/pool.fixture.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { scanHosts } from '../../operations/manage-secrets/scan-hosts.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { changePolicy } from '../../operations/schedule/policies.ts';

/** The rounds in one quiet window. */
const WINDOW = 6;
const heartbeatMs = 10_000;

type Call = readonly [userAgent: string, address: string, version: number, ageMs?: number];

let hub: TestHub;
let api: TestHost;
let counts: number[];
/** An agent of 0.5.0 states only wall times. */
let isDated: boolean;

beforeEach(async () => {
  hub = await createTestHub({ settings: { heartbeatMs }, ask: { replica: (token) => probeHub(hub, token) } });
  api = await joinNew(hub, 'api-1');
  counts = [0, 0, 0];
  isDated = true;
  await importToken(hub);
  await changePolicy(hub, 'fleet', { set: { unattended: true, quietWindow: '1m' } }, operator);
  await rounds(2);
});

async function rounds(times: number, callsOf: (sent: number) => readonly Call[] = () => []): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    const { revision = 0, accept = [], refuse = [], send } = api.tokens.get('fleet') ?? {};
    const nowMs = hub.wall.monotonic();
    const clock = isDated && { clock: { nowMs, answer: { hubMs: hub.clock.now() - 50, receivedMs: nowMs } } };
    const samples = callsOf(send ?? 1).map(([userAgent, address, version, ageMs = 0]) => {
      counts[version - 1] = (counts[version - 1] ?? 0) + 1;
      const atMs = nowMs - ageMs;
      const time = isDated && { time: { earliestMs: atMs, latestMs: atMs, firstMs: atMs } };
      return {
        at: new Date(hub.wall.now() - ageMs).toISOString(),
        ...time,
        address,
        userAgent,
        route: '',
        host: null,
        version,
      };
    });
    const accepts = accept.map(({ version }) => version);
    const refuses = refuse.map(({ version }) => version);
    const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
    const uses = counts.map((count, at) => ({ version: at + 1, count }));
    const usage = { secret: 'fleet', counter: api.instance, uses, samples };
    await api.heartbeat(hub, { body: { ...clock, services: [{ name: 'api', secret: 'fleet', probe, usage }] } });
    await hub.callers.flushIfDue();
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function status(): Promise<string> {
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'fleet');
  const items = unverified.map(({ code, until }) => (until === undefined ? code : 'awaited'));
  return [rotation.phase, ...new Set(blockers.map(({ code }) => code)), ...items].join(' ');
}

const start = (): Promise<unknown> => rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 10 });
const pod = (version: number): Call[] => [['shop/1', `10.0.0.${version}`, version]];
const runJob = (version: number, address = '10.0.9.9'): Promise<void> =>
  rounds(1, () => [['report/1', address, version]]);

async function forgetJob(): Promise<void> {
  await runJob(1);
  await start();
  await rounds(2 * WINDOW);
  await runJob(1);
}

it('settles a restarted pod using the history that the hub stored before its own restart', async () => {
  await rounds(WINDOW + 2, pod);
  hub = await hub.restart();
  await start();
  await rounds(3 * WINDOW, pod);
  expect(await status()).toBe('done');
});

it('waits for a job that ran before the start, reports it if it sends the old version, and finishes after its fix', async () => {
  await runJob(1);
  await start();
  await rounds(2 * WINDOW);
  expect(await status()).toBe('observe awaited');
  await runJob(1);
  expect(await status()).toBe('observe old_version_used caller_not_switched');
  await runJob(2);
  await rounds(2 * WINDOW);
  expect(await status()).toBe('done');
  await start();
  await rounds(2 * WINDOW);
  expect(await status()).toBe('observe awaited');
});

it('does not blame a job that ran before the switch, and names its host', async () => {
  await start();
  await runJob(1, '192.0.2.1');
  await rounds(WINDOW - 1);
  expect(await status()).toBe('observe quiet_window awaited');
  expect((await showRotation(hub, 'fleet')).unverified).toMatchObject([{ place: 'api-1' }]);
});

it.each([
  ['before', 30_000, 'observe old_version_used caller_not_switched'],
  ['at about the same time as', 9_980, 'observe old_version_used caller_not_switched'],
  ['after', 9_000, 'observe quiet_window'],
])('orders a call with the new version that came %s the old one, and is reported later', async (_, ageMs, expected) => {
  await forgetJob();
  await rounds(1, () => [['report/1', '10.0.9.9', 2, ageMs]]);
  await hub.callers.flush();
  expect(await status()).toBe(expected);
});

it('does not let the wall clock of an earlier agent put an old call before a new one', async () => {
  await forgetJob();
  await runJob(2);
  isDated = false;
  await rounds(1, () => [['report/1', '10.0.9.9', 1, 86_400_000]]);
  expect(await status()).toBe('observe old_version_used caller_not_switched');
  await runJob(2);
  expect(await status()).toBe('observe quiet_window');
});

it.each([
  [60_000, true, 'observe quiet_window'],
  [1_000, true, 'observe quiet_window awaited'],
  [60_000, false, 'observe quiet_window'],
  [1_000, false, 'observe quiet_window awaited'],
])('dates two uses of a delayed report that are %i ms apart, monotonic: %s', async (apartMs, hasTimes, expected) => {
  isDated = hasTimes;
  await start();
  await rounds(WINDOW - 1);
  await hub.wall.advance(4 * heartbeatMs);
  await rounds(1, () => [
    ['curl/8', '10.0.0.1', 1, apartMs],
    ['curl/8', '10.0.0.1', 2],
  ]);
  expect(await status()).toBe(expected);
});

it.each([
  ['its own address', '192.0.2.9', {}, 'done'],
  ['another address', '192.0.2.10', {}, 'observe awaited'],
  ['its own address, but may return', '192.0.2.9', { keepsKey: true }, 'observe awaited'],
])('evaluates the caller of a pool host that leaves from %s', async (_name, address, how, expected) => {
  const host = await joinWith(hub, await addWebPool(hub), 'web-1');
  await runJob(1, address);
  await leave(hub, host, how);
  await start();
  await rounds(3 * WINDOW);
  expect(await status()).toBe(expected);
});

it.each([
  ['/etc/cron.d/report', 'done'],
  [undefined, 'observe awaited'],
])('after the fix of a curl job whose copy the search found in %s, the rotation is: %s', async (place, expected) => {
  api.copies = place === undefined ? [] : [{ secret: 'fleet', version: 1, place }];
  await start();
  await rounds(2 * WINDOW - 4, () => [['curl/8', '192.0.2.1', 1]]);
  api.copies = [];
  await scanHosts(hub, 'fleet', operator);
  await rounds(2 * WINDOW, () => [['curl/8', '192.0.2.1', 2]]);
  // A second job with an unsearched copy has until it is overdue to show itself.
  expect((await showRotation(hub, 'fleet')).outlook).toBe('awaiting');
  await rounds(3 * WINDOW, () => [['curl/8', '192.0.2.1', 2]]);
  expect(await status()).toBe(expected);
});

describe('an operator who accepts a single request', () => {
  const curl = (version: number, address = '10.0.7.7'): Call => ['curl/8', address, version];
  const listOpen = async () => (await showRotation(hub, 'fleet')).unverified?.filter(({ accepted }) => !accepted) ?? [];

  /** Returns a function that accepts the call that the status lists now. */
  async function prepareAccept(): Promise<() => Promise<void>> {
    const item = (await listOpen()).find(({ userAgent }) => userAgent === 'curl/8');
    const body = { code: item?.code ?? '', who: [(item && nameLastCall(item)) ?? ''], reason: 'my own test' };
    return () => acceptUnverified(hub, 'fleet', body, operator);
  }

  it('ends the wait for a weekly job, with an audit record and nothing left for later rotations', async () => {
    await start();
    await rounds(1, () => [curl(1)]);
    await rounds(WINDOW);
    await rounds(1, () => [curl(2, '10.0.8.8')]);
    await rounds(WINDOW);
    expect((await showRotation(hub, 'fleet')).callersBehind).toMatchObject([{ rule: 'maybe_weekly_job' }]);
    await (await prepareAccept())();
    expect((await planRotation(hub, 'fleet')).acceptances).toHaveLength(1);
    await rounds(WINDOW);
    expect(await status()).toBe('done');
    expect((await auditOf(hub)).filter((line) => line.startsWith('secret.unverified_accepted'))).toHaveLength(1);
    expect((await planRotation(hub, 'fleet')).acceptances).toEqual([]);
  });

  it('settles neither another program at that address nor a later call', async () => {
    await forgetJob();
    await rounds(1, () => [curl(1), ['backup/1', '10.0.7.7', 1]]);
    const accept = await prepareAccept();
    await accept();
    const openNames = async () => (await listOpen()).map(({ userAgent = '' }) => userAgent).sort();
    expect(await openNames()).toEqual(['backup/1', 'report/1']);
    await rounds(1, () => [curl(1)]);
    expect(await openNames()).toEqual(['backup/1', 'curl/8', 'report/1']);
    expect(await codeOf(accept())).toBe('item_unknown');
  });

  it('cannot accept the last call of a caller that has run before', async () => {
    await forgetJob();
    await rounds(1, () => [curl(1)]);
    await rounds(WINDOW);
    await rounds(1, () => [curl(1)]);
    const { code = '', at, count } = (await listOpen()).find(({ userAgent }) => userAgent === 'curl/8') ?? {};
    const body = { code, who: [`10.0.7.7 curl/8 at ${at}`], reason: 'my own test' };
    expect([count, await codeOf(acceptUnverified(hub, 'fleet', body, operator))]).toEqual([2, 'item_unknown']);
  });

  it('is not asked again after a request with the new version, but still waits for the quiet window', async () => {
    await forgetJob();
    await runJob(2);
    await rounds(1, () => [curl(1)]);
    await (await prepareAccept())();
    await rounds(1, () => [curl(2)]);
    expect(await showRotation(hub, 'fleet')).toMatchObject({
      blockers: expect.arrayContaining([expect.objectContaining({ code: 'quiet_window' })]),
      unverified: [{ code: 'caller_ambiguous', accepted: { reason: 'my own test' } }],
    });
    await rounds(2 * WINDOW);
    expect(await status()).toBe('done');
  });
});

describe('a forgotten curl job beside a correct one', () => {
  const correct = (version: number): Call[] => [['curl/8', '127.0.0.1', version]];
  const runForgotten = (): Promise<void> => rounds(1, () => correct(1));

  beforeEach(async () => {
    api.copies = [{ secret: 'fleet', version: 1, place: '/etc/cron.d/report' }];
    await start();
    await rounds(2 * WINDOW, correct);
    await runForgotten();
    await rounds(1, correct);
    expect(await status()).toMatch(/^observe .*caller_ambiguous$/);
    api.copies = [];
    await scanHosts(hub, 'fleet', operator);
  });

  it('is settled once its copy is gone and its next run is overdue', async () => {
    await rounds(3 * WINDOW, correct);
    expect(await status()).toBe('observe awaited');
    await rounds(2 * WINDOW, correct);
    expect(await status()).toBe('done');
  });

  it('still blocks the rotation if it calls after that', async () => {
    await rounds(4, correct);
    await runForgotten();
    await rounds(6 * WINDOW, correct);
    expect(await status()).toBe('observe awaited');
  });
});

it.each([
  ['one program that returns slowly', [2, 2, 2, 2, 2, 1], 'reverting quiet_window'],
  ['two programs', [1, 1, 1, 1, 2, 1], 'reverting quiet_window caller_ambiguous'],
])('recognizes %s in a rollback', async (_name, versions, expected) => {
  await changePolicy(hub, 'fleet', { set: { unattended: false } }, operator);
  await start();
  await rounds(WINDOW - 1, (version) => [['report/1', '10.0.9.9', version]]);
  await rollBackRotation(hub, 'fleet', 'a program broke', operator);
  for (const version of versions) await runJob(version);
  expect(await status()).toBe(expected);
});

describe('after an upgrade from 0.4.0,', () => {
  const job = { address: '10.0.9.9', userAgent: 'report/1', host: null, verifier: 'api-1/api' };
  const calls = (atMs: number) => [{ ...job, version: 1, atMs }];
  const rhythms = (ms: number) => ({
    rhythms: [{ ...job, breakMs: 60_000, runs: [{ version: 1, fromMs: ms, untilMs: ms, pauseMs: 0 }] }],
  });

  it.each([
    ['recent_callers', calls, ['observe awaited', 'done']],
    ['rhythms', rhythms, ['observe awaited', 'done']],
    ['callers', calls, ['observe awaited', 'observe caller_not_switched']],
    ['lost_callers', () => true, ['observe callers_forgotten', 'observe callers_forgotten']],
  ] as const)('the row %s still blocks the rotation', async (kind, value, expected) => {
    await start();
    await keyedRecord(kind).write(hub.db, hub.vault, 'fleet', value(hub.clock.now()));
    for (const state of expected) {
      hub = await hub.restart();
      await rounds(3 * WINDOW);
      expect(await status()).toBe(state);
    }
    expect(await hub.db.selectFrom('meta').select('key').where('key', 'like', '%callers fleet').execute()).toEqual([]);
  });
});

it.each([
  ['before the rotation', 2, 'done'],
  ['during the rotation', 0, 'observe callers_forgotten'],
])('does not treat a history as empty if it finds it damaged %s', async (_name, before, expected) => {
  const shop = (version: number): Call[] => [['shop/1', '10.0.0.1', version]];
  await runJob(1);
  await hub.callers.flush();
  await hub.db.updateTable('meta').set({ value: '{}' }).where('key', '=', 'rhythms fleet').execute();
  await rounds(before, shop);
  await start();
  await rounds(2 * WINDOW, shop);
  expect(await status()).toBe('observe callers_forgotten');
  await rounds(3 * WINDOW);
  expect(await status()).toBe(expected);
});

it.each([
  [2_000, false],
  [7_000, true],
])('with %i callers of the old version, reports a loss: %s', async (count, isLost) => {
  await start();
  await rounds(WINDOW - 1);
  const call = { address: '10.0.0.1', host: null, verifier: 'api-1/api', version: 1, atMs: hub.clock.now() };
  for (let n = 0; n < count; n += 1) hub.callers.note('fleet', { ...call, userAgent: `job-${n}` });
  await hub.callers.flush();
  expect((await status()).includes('callers_forgotten')).toBe(isLost);
});

it('lets no call from before the clock was set back hide a later one', async () => {
  await start();
  await rounds(WINDOW - 1);
  const job = { address: '10.0.9.9', userAgent: 'report/1', host: null, verifier: 'api-1/api' };
  hub.callers.note('fleet', { ...job, version: 2, atMs: hub.clock.now() + 86_400_000 });
  await hub.callers.flush();
  await runJob(1);
  expect((await showRotation(hub, 'fleet')).callersBehind).toMatchObject([job]);
});
