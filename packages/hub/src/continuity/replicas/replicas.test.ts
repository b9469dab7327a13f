import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, type TestHub } from '../../hub.fixture.ts';
import { runReplicas } from '../../operations/replicate/sync-replica.fixture.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';

let a: TestHub;
let b: TestHub;
beforeEach(async () => {
  a = await createTestHub();
  b = await a.replica('b');
});

it('a paused leader cannot write, even after it has become the leader again', async () => {
  await (await joinNew(a, 'web-1')).heartbeat(a);
  await rotateSecret(a);
  const paused = a.replicas.lead();
  await runReplicas([b], limits.replicaCurrentMs - limits.replicaRenewMs);
  expect([a.replicas.isCurrent(), b.replicas.lead()]).toEqual([true, undefined]);
  expect(await codeOf(stepRotations(a, paused))).toBe('done');
  await runReplicas([b], limits.replicaRenewMs);
  expect([a.replicas.isCurrent(), b.replicas.leader()]).toEqual([false, b.replicas.id]);
  expect(await codeOf(stepRotations(a, paused))).toBe('unavailable');
  await b.evidence.close();
  await a.replicas.renew();
  expect(a.replicas.leader()).toBe(a.replicas.id);
  expect(await codeOf(stepRotations(a, paused))).toBe('unavailable');
  expect(await stepRotations(a, a.replicas.lead())).toBe(true);
});

it('an outage of the database makes no replica silent', async () => {
  await a.wall.advance(HOUR_MS);
  await b.replicas.renew();
  expect(b.replicas.stateOf(a.replicas.id)).toBe('current');
});

it('a new process replaces its predecessor without waiting', async () => {
  const { replicas } = await a.replica(a.replicas.name);
  expect(replicas.leader()).toBe(replicas.id);
  expect(replicas.others().map(({ name }) => name)).toEqual(['b']);
});

it('a replica with a forged row counts as having loaded nothing', async () => {
  await runReplicas([a, b]);
  expect(b.replicas.others()[0]?.holds).not.toEqual({});
  await a.db.updateTable('replicas').set({ renewals: 99 }).execute();
  await b.replicas.read(b.db);
  expect(b.replicas.others()[0]?.holds).toEqual({});
});
