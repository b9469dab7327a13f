import { disablingOf } from '@rollcall/core/auth-methods';
import { limits } from '@rollcall/core/limits';
import { quietSinceMs } from '@rollcall/core/rotation';
import { FakeClock } from '@rollcall/core/testing';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { createSignedTime } from '../../continuity/clock/signed-time.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import {
  codeOf,
  createTestHub,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  START_MS,
  type TestHub,
} from '../../hub.fixture.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { signOffline } from '../../keys/authority/sign-offline.ts';
import { signPending } from '../../keys/hub-keys/rotate-hub-keys.fixture.ts';
import { activateHubKeys, createHubKeys } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { callersOfVersion } from '../../secrets/shared-tokens/evaluate-callers.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { acceptTime, followTime } from '../restore/accept-time.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { runReplicas } from './sync-replica.fixture.ts';
import { listReplicas, ReplicaJob } from './sync-replica.ts';

let a: TestHub;
let b: TestHub;
let host: TestHost;
beforeEach(async () => {
  a = await createTestHub();
  host = await joinNew(a, 'web-1');
  await importToken(a);
  b = await a.replica('b', new FakeClock(START_MS + 2 * MINUTE_MS));
  for (const hub of [a, b]) hub.ask.replica = (token) => probeHub(hub, token);
  await runReplicas([a, b]);
  await host.heartbeat(a);
  await host.heartbeat(a);
});

const blockersOfB = async (secret: string) =>
  (await showRotation(a, secret)).blockers.filter(({ who }) => who === 'replica:b').map(({ code }) => code);

describe('the job of an idle replica', () => {
  let job: ReplicaJob;
  beforeEach(async () => {
    job = new ReplicaJob(b);
    for (let round = 0; round < 3; round += 1) {
      await b.wall.advance(limits.replicaRenewMs);
      await job.run();
    }
  });

  it('loads nothing until trust changes, and then loads the change in its next round', async () => {
    const transaction = vi.spyOn(b.db, 'transaction');
    await job.run();
    expect(transaction).not.toHaveBeenCalled();
    await suspendHost(a, 'web-1', operator);
    await job.run();
    expect(b.registry.get('web-1')?.status).toBe('suspended');
  });

  it('keeps reporting a rotation that does not change', async () => {
    await rotateSecret(a);
    for (let round = 0; round < 4; round += 1) {
      await job.run();
      expect(await blockersOfB('master')).toEqual([]);
      await b.wall.advance(2 * limits.replicaRenewMs);
    }
  });

  it('reports a rotation again when a replica returns after this one was alone', async () => {
    const runRounds = async () => {
      for (let round = 0; round < 4; round += 1) {
        await b.wall.advance(limits.replicaRenewMs);
        await job.run();
      }
    };
    await transact(a.db, (tx) => a.replicas.leave(tx));
    await rotateSecret(a);
    await runRounds();
    await a.replicas.renew();
    // Any job can be the first to notice the other replica.
    await b.replicas.read(b.db);
    await runRounds();
    expect(await blockersOfB('master')).toEqual([]);
  });
});

describe('a rotation waits for the other replica', () => {
  it.each(['master', 'fleet', 'authority', disablingOf['shared-token']])('of %s', async (secret) => {
    const { request } = await requestAuthority(a, operator);
    const ports = { random: a.random, nowMs: a.clock.now(), generateKeyPair: generateP256KeyPair };
    const { chain } = signOffline(request, { trustDomain: 'fleet.example' }, ports);
    const { id } = await rotateSecret(a, { secret, chain });
    expect(await blockersOfB(secret)).toEqual(['replica_outdated']);
    expect((await listReplicas(a))[1]?.lacks).toContain(`rotation ${id}`);
    await runReplicas([a, b]);
    expect(await blockersOfB(secret)).toEqual([]);
    expect((await listReplicas(a))[1]).toMatchObject({ state: 'current', leader: false, lacks: [] });
  });

  it('while its listener fails the probe', async () => {
    b.ask.replica = async () => 'refused';
    await rotateSecret(a, { secret: 'fleet' });
    await runReplicas([a, b]);
    expect(await blockersOfB('fleet')).toEqual(['replica_outdated']);
  });

  it('for as long as it may accept requests without the database', async () => {
    await rotateSecret(a);
    await runReplicas([a], limits.cachedAcceptanceMs + 2 * limits.replicaRenewMs);
    expect(await blockersOfB('master')).toEqual(['replica_silent']);
    await runReplicas([a]);
    expect(await blockersOfB('master')).toEqual([]);
  });

  it('of the hub’s keys', async () => {
    const nextSpki = (await createHubKeys(a, operator)).pending?.spki ?? '';
    await host.heartbeat(a, { body: { nextSpki } });
    const activate = () => codeOf(activateHubKeys(a, { ...signPending(a, 2), now: false }, operator));
    expect(await activate()).toBe('hub_key_blocked');
    await runReplicas([a, b]);
    expect(await activate()).toBe('done');
    await runReplicas([a, b]);
    expect([b.hubKey.serial, b.trust.record.hubKeySerial]).toEqual([2, 2]);
  });
});

describe('evidence', () => {
  const use = (hub: TestHub, address = '192.0.2.1') => ({
    address,
    userAgent: 'cron',
    route: '/',
    host: null,
    atMs: hub.clock.now(),
  });
  const quietSince = (hub: TestHub) => quietSinceMs(hub.evidence.watch('fleet', 1));

  it('adds up the uses and refusals of all replicas, and ends on all', async () => {
    for (const [at, hub] of [a, b, b].entries()) {
      hub.evidence.note('fleet', 1, use(hub, `192.0.2.${at}`));
      hub.refused.note('fleet', 1, { ...use(hub), verifier: 'web-1', count: 2 });
    }
    await runReplicas([a, b]);
    for (const hub of [a, b]) {
      expect(hub.evidence.watch('fleet', 1)).toMatchObject({ uses: 3, sources: { length: 3 } });
      expect(hub.refused.of('fleet', 1)).toMatchObject([{ count: 6 }]);
    }
    await transact(a.db, (tx) => a.evidence.forget(tx, 'fleet'));
    await runReplicas([a, b]);
    expect(b.evidence.watch('fleet', 1).uses).toBe(0);
  });

  it('merges the recent callers of all replicas', async () => {
    for (const [at, hub] of [a, b].entries()) {
      hub.callers.note('fleet', { ...use(hub, `192.0.2.${at}`), verifier: 'web-1/api', version: 1 });
      await hub.callers.flush();
    }
    for (const hub of [a, b]) expect(await hub.callers.recent(hub.db, 'fleet')).toHaveLength(2);
  });

  it('follows a caller that switches at another replica', async () => {
    await rotateSecret(a, { secret: 'fleet' });
    for (const [hub, version, behind] of [
      [a, 1, 1],
      [b, 2, 0],
    ] as const) {
      hub.callers.note('fleet', { ...use(hub), verifier: 'web-1', version });
      await runReplicas([a, b]);
      for (const one of [a, b]) expect(await callersOfVersion(one, one.db, 'fleet', 1)).toHaveLength(behind);
    }
  });

  it('of a host continues when the host changes replicas', async () => {
    const fromMs = a.clock.now();
    const stepMs = 4 * limits.replicaRenewMs;
    for (const hub of [a, b, b, b, b]) {
      hub.evidence.report('web-1', { secret: 'fleet', version: 1, recorder: 'r', count: 0, sources: [] }, hub.settings);
      await runReplicas([a, b], stepMs);
    }
    expect(a.evidence.of('web-1', 'fleet', 1)).toMatchObject({ fromMs, untilMs: b.clock.now() - stepMs });
  });

  it('survives a rolling restart, but not a crash', async () => {
    const sinceMs = quietSince(a);
    await b.evidence.close();
    b = await b.replica('b');
    await a.evidence.close();
    a = await a.replica('a');
    await runReplicas([a, b]);
    expect([quietSince(a), quietSince(b)]).toEqual([sinceMs, sinceMs]);
    b = await b.replica('b');
    await a.updates.catchUp();
    expect(quietSince(a)).toBe(b.clock.now());
  });

  it('does not cover the downtime of replicas that start together', async () => {
    const sinceMs = quietSince(a);
    for (const hub of [a, b]) await hub.evidence.close();
    await b.wall.advance(4 * MINUTE_MS);
    const started = await Promise.all([b.replica('a'), b.replica('b')]);
    await runReplicas(started);
    for (const hub of started) expect(quietSince(hub)).toBe(sinceMs + 4 * MINUTE_MS);
  });

  it('covers no time after a replica fell silent, and restarts when that replica is removed', async () => {
    const sinceMs = quietSince(a);
    await runReplicas([a]);
    expect(a.evidence.watch('fleet', 1).untilMs).toBe(b.clock.now());
    await runReplicas([a], limits.replicaGoneMs);
    expect(quietSince(a)).toBeGreaterThan(sinceMs + limits.replicaGoneMs);
  });
});

describe('the hub’s time', () => {
  it('is the same on replicas whose clocks are two minutes apart', () => {
    expect(b.clock.now() - a.clock.now()).toBeLessThanOrEqual(limits.replicaRenewMs);
    expect(a.clock.read().aheadMs).toBe(0);
  });

  it('needs only one confirmation after all replicas were down for a day', async () => {
    const wall = new FakeClock(START_MS + DAY_MS);
    [a, b] = [await a.replica('a', wall), await b.replica('b', wall)];
    await acceptTime(a, operator);
    await wall.advance(500);
    expect(b.clock.read().aheadMs).toBeGreaterThan(0);
    await followTime(b);
    expect(b.clock.read()).toMatchObject({ nowMs: wall.now(), aheadMs: 0 });
  });

  it('ignores one clock that is a day ahead', async () => {
    b.wall.setWall(START_MS + DAY_MS);
    await runReplicas([a, b]);
    expect(a.clock.now()).toBeLessThan(START_MS + HOUR_MS);
  });

  it.each([
    [DAY_MS, 1],
    [-DAY_MS, 2],
  ])('jumps by %d ms together with its deadlines and its epoch', async (jumpMs, epoch) => {
    await rotateSecret(a, { deadlineMs: a.clock.now() + HOUR_MS });
    a.wall.setWall(START_MS + jumpMs);
    await acceptTime(a, operator);
    await b.secrets.catchUp();
    expect([b.clock.now(), b.epoch, b.secrets.accepts('master')]).toEqual([a.clock.now(), epoch, [2, 1]]);
    await runReplicas([b, a]);
    expect(a.clock.now()).toBe(a.wall.now());
  });
});

it('a replica without its database refuses no host, and stops signing its keys and roots', async () => {
  const unknownToB = await joinNew(a, 'web-2');
  const ask = async () => [
    await codeOf(host.heartbeat(b)),
    await codeOf(unknownToB.heartbeat(b)),
    await codeOf(() => createSignedTime(b)({ nonce: 'A'.repeat(22) }, '192.0.2.1')),
  ];
  a.tamper('alter table changes rename to away');
  expect((await ask()).slice(1)).toEqual(['unavailable', 'done']);
  await b.wall.advance(limits.cachedAcceptanceMs);
  expect(await ask()).toEqual(['unavailable', 'unavailable', 'unavailable']);
  expect((await listReplicas(b))[0]?.state).toBe('silent');
  a.tamper('alter table away rename to changes');
  expect(await ask()).toEqual(['done', 'done', 'done']);
});
