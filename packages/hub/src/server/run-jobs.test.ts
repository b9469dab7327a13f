import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { attackerBearer, joinNew, type TestHost } from '../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../hub.fixture.ts';
import { createSecret } from '../operations/manage-secrets/create-secret.ts';
import { rotateSecret } from '../operations/rotate/rotation.fixture.ts';
import { changePolicy } from '../operations/schedule/policies.ts';
import { findRotation } from '../secrets/rotation/rotations.ts';
import { type Jobs, LIVENESS_FLUSH_MS, runJobs } from './run-jobs.ts';

let hub: TestHub;
let host: TestHost;
let jobs: Jobs;
beforeEach(async () => {
  hub = await createTestHub({ settings: { heartbeatMs: 1_000 } });
  host = await joinNew(hub, 'agent-7');
});

function start(): Jobs {
  jobs = runJobs({ ...hub, nudgeRotation: () => jobs.nudge() }, hub.wall, { renewIfDue: async () => undefined });
  onTestFinished(() => jobs.stop());
  return jobs;
}

/** Queries take several event loop iterations, which the fake clock does not wait for. */
async function pass(ms: number): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
  await hub.wall.advance(ms);
  for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
}

const phase = async () => (await findRotation(hub.db, hub.vault, 'master'))?.phase;
const rotate = (windowMs = 30_000) => rotateSecret(hub, { deadlineMs: hub.wall.now() + windowMs });

describe('background jobs', () => {
  it('write liveness within a second', async () => {
    start();
    await pass(0);
    await host.heartbeat(hub, { from: '198.51.100.9' });
    await pass(LIVENESS_FLUSH_MS);
    expect((await hub.db.selectFrom('liveness').selectAll().execute())[0]).toMatchObject({ address: '198.51.100.9' });
  });

  it('tick the evidence recorder once a second, so that it can detect gaps', async () => {
    let ticks = 0;
    Object.assign(hub.evidence, { tick: () => (ticks += 1) });
    start();
    for (let round = 0; round < 5; round += 1) await pass(LIVENESS_FLUSH_MS);
    expect(ticks).toBeGreaterThanOrEqual(5);
  });

  it('advance a rotation and disable the old version at the deadline', async () => {
    start();
    await rotate();
    for (let round = 0; round < 4; round += 1) {
      await pass(limits.rotationStepMs);
      await host.heartbeat(hub);
      await host.heartbeat(hub);
    }
    await pass(limits.rotationStepMs);
    expect(await phase()).toBe('observe');
    for (let step = 0; step < 61; step += 1) await pass(limits.rotationStepMs);
    expect(await phase()).toBe('disable');
  });

  it('start a scheduled rotation while another rotation is damaged', async () => {
    await createSecret(hub, { name: 'api', usedBy: ['all'] }, operator);
    await changePolicy(hub, 'api', { set: { every: '5s' } }, operator);
    await rotate(3_600_000);
    hub.tamper(`update rotations set phase = 'switch'`);
    start();
    for (let second = 0; second < 20; second += 1) await pass(1_000);
    expect(jobs.states().find(({ name }) => name === 'rotation')?.failuresInARow).toBeGreaterThan(0);
    expect(await findRotation(hub.db, hub.vault, 'api')).toMatchObject({ reason: 'planned' });
  });

  it('run immediately when nudged, even during a round', async () => {
    start();
    await pass(0);
    await rotate();
    expect(await phase()).toBe('accept');
    jobs.nudge();
    jobs.nudge();
    await pass(0);
    expect(await phase()).toBe('switch');
  });

  it('are reported as stopped during a database failure, and resume afterward', { tags: ['injects-bug'] }, async () => {
    start();
    await pass(0);
    const bearer = host.bearer();
    hub.tamper('alter table secrets rename to away');
    for (let second = 0; second < 40; second += 1) await pass(LIVENESS_FLUSH_MS);
    expect(() => hub.secrets.verifyBearer('agent-7', 1, bearer)).toThrow(
      expect.objectContaining({ code: 'unavailable' }),
    );
    expect(hub.logged.some((line) => line.includes('"job":"secrets"'))).toBe(true);
    expect(jobs.areAlive()).toBe(true);
    for (let second = 0; second < 30; second += 1) await pass(LIVENESS_FLUSH_MS);
    expect(jobs.areAlive()).toBe(false);
    hub.tamper('alter table away rename to secrets');
    await pass(limits.storePollMs);
    expect(hub.secrets.verifyBearer('agent-7', 1, bearer)).toEqual({ version: 1 });
    expect(jobs.areAlive()).toBe(true);
  });

  it('retry failed rounds with backoff, throttle their logging, and return to the normal interval on success', async () => {
    start();
    await pass(0);
    const lines = (text: string) => hub.logged.filter((line) => line.includes(text) && line.includes('"rotation"'));
    const state = () => jobs.states().find(({ name }) => name === 'rotation');
    expect(state()).toMatchObject({ failuresInARow: 0, failures: 0 });
    await rotate(3_600_000);
    hub.tamper(`update rotations set phase = 'switch'`);
    let waitedMs = 0;
    for (; waitedMs < 300_000; waitedMs += 100) {
      jobs.nudge();
      await pass(100);
    }
    const failures = state()?.failures ?? 0;
    // The delays are 0.5, 1, 2 and 4 seconds, and then always 5.
    expect(failures).toBeGreaterThan(50);
    expect(failures).toBeLessThan(4 + waitedMs / limits.jobRetryMaxMs + 2);
    expect(state()?.failuresInARow).toBe(failures);
    expect(lines('a job failed').length).toBe(
      limits.jobFailuresLogged + Math.floor(failures / limits.jobFailuresPerLog),
    );
    expect(lines('a job failed')[0]).toContain('store_unreadable');

    hub.tamper(`update rotations set phase = 'accept'`);
    await pass(limits.jobRetryMaxMs);
    expect(state()).toMatchObject({ failuresInARow: 0, failures });
    expect(lines('a job recovered')).toHaveLength(1);
    expect(await phase()).toBe('switch');
    hub.tamper(`update rotations set phase = 'done'`);
    await pass(limits.rotationStepMs);
    await pass(limits.jobRetryFirstMs);
    expect(state()).toMatchObject({ failuresInARow: 2, failures: failures + 2 });
    expect(state()?.durations.read().count).toBeGreaterThan(failures);
  });

  it.each([
    ['a bug', new TypeError('hunter2\n    at hunter2'), true],
    ['an unknown code', Object.assign(new Error('hunter2'), { code: 'ERR_OUT_OF_RANGE' }), true],
    ['a known error', new RollcallError('store_unreadable'), false],
    ['a database failure', Object.assign(new Error('hunter2'), { code: 'SQLITE_BUSY' }), false],
  ])(
    'log a stack only for unexpected errors, and never the message: %s',
    { tags: ['injects-bug'] },
    async (_, error, hasStack) => {
      Object.assign(hub.auditCheckpoints, { refresh: () => Promise.reject(error) });
      start();
      await pass(0);
      const line = hub.logged.find((one) => one.includes('a job failed'));
      expect(line?.includes('run-jobs.test.ts')).toBe(hasStack);
      expect(line).not.toContain('hunter2');
    },
  );

  it('stay alive while a verifier hangs, which delays only the probe job', async () => {
    let giveUp: (reason: Error) => void = () => undefined;
    const asked: string[] = [];
    const silent = new Promise<never>((_resolve, reject) => {
      giveUp = reject;
    });
    silent.catch(() => undefined);
    hub = await createTestHub({
      ask: {
        replica: async () => 'refused',
        host: ({ host: id }) => {
          asked.push(id);
          return silent;
        },
      },
    });
    host = await joinNew(hub, 'agent-7', '127.0.0.1:1');
    await createSecret(hub, { name: 'fleet', usedBy: ['agent-7'] }, operator);
    await host.heartbeat(hub);
    await rotateSecret(hub, { secret: 'fleet' });
    await host.heartbeat(hub);
    await host.heartbeat(hub);
    start();
    for (let second = 0; second < 70; second += 1) await pass(1_000);
    expect(asked).toEqual(['agent-7']);
    expect(jobs.areAlive()).toBe(true);
    expect(
      jobs
        .states()
        .find(({ name }) => name === 'rotation')
        ?.durations.read().count,
    ).toBeGreaterThan(10);
    // The hub retries the probe with backoff.
    giveUp(new RollcallError('hub_unreachable'));
    for (let second = 0; second < 70; second += 1) await pass(1_000);
    expect(asked.length).toBeGreaterThan(3);
    expect(asked.length).toBeLessThan(10);
  });

  it('stop immediately and flush liveness', async () => {
    start();
    await pass(0);
    await host.heartbeat(hub, { from: '198.51.100.9' });
    const waiting = hub.wall.pending;
    await jobs.stop();
    expect(waiting).toBeGreaterThan(0);
    expect(hub.wall.pending).toBe(0);
    expect((await hub.db.selectFrom('liveness').selectAll().execute())[0]).toMatchObject({ address: '198.51.100.9' });
  });

  it('can be stopped during a round', async () => {
    start();
    await jobs.stop();
    expect(hub.wall.pending).toBe(0);
  });

  it('cannot delay the expiry of the old version by running late', async () => {
    const old = attackerBearer(hub, 'agent-7', 1, 1);
    await rotate();
    await hub.wall.advance(30_000);
    expect(() => hub.secrets.verifyBearer('agent-7', 1, old)).toThrow(
      expect.objectContaining({ code: 'unauthenticated' }),
    );
    expect(await phase()).toBe('accept');
    start();
    await pass(limits.rotationStepMs);
    expect(await phase()).toBe('disable');
  });
});
