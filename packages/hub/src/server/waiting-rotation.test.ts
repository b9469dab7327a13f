/** What the background work reads while a rotation waits for its quiet window. */
import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { joinNew } from '../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, operator, type TestHub } from '../hub.fixture.ts';
import { viewTokens } from '../monitoring/metrics/rotation-values.ts';
import { listNotices } from '../monitoring/webhook/notices.ts';
import { createSecret } from '../operations/manage-secrets/create-secret.ts';
import { ReplicaJob } from '../operations/replicate/sync-replica.ts';
import { excludeRotation } from '../operations/rotate/change-rotation.ts';
import { observeRotations } from '../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../operations/rotate/rotation.ts';
import { changeVerifiers } from '../secrets/probes/change-verifiers.ts';
import { tokenRotator } from '../secrets/shared-tokens/token-rotator.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub({
    settings: { heartbeatMs: 10_000, quietWindowMs: DAY_MS },
    ask: { replica: (token) => probeHub(hub, token) },
  });
});

const probe = (at: TestHub = hub): Promise<void> => observeRotations(at, new AbortController().signal);

async function reachObserve(terms: { deadlineMs?: number } = {}): Promise<void> {
  const host = await joinNew(hub, 'web-1');
  await importToken(hub);
  for (let round = 0; round < 2; round += 1) await host.heartbeat(hub);
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', ...terms });
  for (let round = 0; round < 6; round += 1) {
    await host.heartbeat(hub);
    do await probe();
    while (await stepRotations(hub));
  }
  expect(hub.secrets.rotation('fleet')?.phase).toBe('observe');
}

async function countStatements(work: (at: TestHub) => Promise<unknown>): Promise<number> {
  const transformResult = vi.fn(async ({ result }) => result);
  await work({ ...hub, db: hub.db.withPlugin({ transformQuery: ({ node }) => node, transformResult }) });
  return transformResult.mock.calls.length;
}

it('the probe job takes two statements until a probe is due', async () => {
  await reachObserve();
  const ask = vi.spyOn(hub.ask, 'url').mockResolvedValue('accepted');
  await changeVerifiers(hub, 'fleet', { add: { name: 'shop', url: 'https://shop/', header: 'X-Token' } }, operator);
  await probe();
  expect([await countStatements(probe), ask.mock.calls.length]).toEqual([2, 1]);
  await hub.wall.advance(60_000);
  await probe();
  expect(ask).toHaveBeenCalledTimes(2);
});

it('the probe job reports damage that the list of changes lacks', async () => {
  await reachObserve();
  const { version } = await hub.db.selectFrom('changes').selectAll().where('host', '=', '').executeTakeFirstOrThrow();
  hub.tamper('update rotations set batch = batch + 1');
  hub.tamper(`update changes set version = ${version} where host = ''`);
  await hub.wall.advance(limits.storePollMs);
  expect(await codeOf(probe())).toBe('store_unreadable');
});

it('a replica loads nothing, keeps reporting the rotation, and follows its next change', async () => {
  await reachObserve();
  const other = await hub.replica('b');
  const job = new ReplicaJob(other);
  const publish = vi.spyOn(other.replicas, 'publish');
  for (let round = 0; round < 3; round += 1) {
    await other.wall.advance(limits.replicaRenewMs);
    await job.run();
  }
  const save = vi.spyOn(other.trust, 'save');
  await job.run();
  expect([job.isQuiet, job.isIdle, save.mock.calls.length]).toEqual([true, false, 0]);
  expect(publish.mock.lastCall?.[0].holds).toHaveProperty([`rotation ${hub.secrets.rotation('fleet')?.id}`]);
  await rollBackRotation(hub, 'fleet', 'a test', operator);
  await job.run();
  expect([job.isQuiet, other.secrets.rotation('fleet')?.phase]).toEqual([false, 'reverting']);
});

it('the metrics of tokens take no statement for a secret that does not rotate', async () => {
  await reachObserve();
  const before = await countStatements(viewTokens);
  await createSecret(hub, { name: 'other', usedBy: ['all'] }, operator);
  expect(await countStatements(viewTokens)).toBe(before);
  expect((await viewTokens(hub)).map(({ unproven }) => unproven)).toEqual([0, 1]);
});

it.each(['all', 'web-1'])('a host that has lost its assignment counts as unproven, as %s', async (participant) => {
  const host = await joinNew(hub, 'web-1');
  await createSecret(hub, { name: 'api', usedBy: [participant] }, operator);
  for (let round = 0; round < 2; round += 1) await host.heartbeat(hub);
  expect(await viewTokens(hub)).toMatchObject([{ unproven: 0 }]);
  hub.tamper(`delete from assignments where secret = 'api'`);
  expect(await viewTokens(hub)).toMatchObject([{ unproven: 1 }]);
});

it('metrics reuse their view of a phase once it has lasted ten minutes', async () => {
  await joinNew(hub, 'web-1');
  await importToken(hub);
  await rotateSecret(hub, { secret: 'fleet' });
  vi.spyOn(hub.registry, 'size', 'get').mockReturnValue(limits.sharedReadHosts);
  const view = vi.spyOn(tokenRotator, 'view');
  onTestFinished(() => view.mockRestore());
  const views = [];
  for (const afterMs of [0, 15_000, 600_000, 15_000]) {
    await hub.wall.advance(afterMs);
    await viewTokens(hub);
    views.push(view.mock.calls.length);
  }
  expect(views).toEqual([1, 2, 3, 3]);
});

it.each([
  [limits.sharedReadHosts, false, [2, 0, 2, 2]],
  [limits.sharedReadHosts, true, [2, 2, 2, 2]],
  [limits.sharedReadHosts - 1, false, [2, 2, 2, 2]],
])('with %i hosts and a deadline (%s), notices and metrics take %j views', async (size, hasDeadline, expected) => {
  await reachObserve(hasDeadline ? { deadlineMs: hub.clock.now() + 7 * DAY_MS } : {});
  vi.spyOn(hub.registry, 'size', 'get').mockReturnValue(size);
  const view = vi.spyOn(tokenRotator, 'view');
  onTestFinished(() => view.mockRestore());
  const countViews = async (afterMs: number): Promise<number> => {
    await hub.wall.advance(afterMs);
    view.mockClear();
    await listNotices(hub, 0);
    await viewTokens(hub);
    return view.mock.calls.length;
  };
  const counts = [await countViews(0), await countViews(49_000), await countViews(1_000)];
  await excludeRotation(hub, 'fleet', { exclude: ['web-1'], reason: 'a test' }, operator);
  expect([...counts, await countViews(0)]).toEqual(expected);
});
