/** A restored database row or a false report of a refusal does not stop a rotation. */
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { observeRotations } from './observe-rotations.ts';
import { probeHost, probeHub, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

let hub: TestHub;
let fleet: TestHost[];

beforeEach(async () => {
  fleet = [];
  hub = await createTestHub({
    ask: {
      replica: (token) => probeHub(hub, token),
      host: ({ host }, token) => probeHost(fleet, host, token),
    },
  });
  for (const id of ['a', 'b']) {
    fleet.push(await joinNew(hub, id, '127.0.0.1:1'));
  }
  await createSecret(hub, { name: 'fleet', usedBy: ['all'] }, operator);
  await heartbeatAll();
});

async function jobs(): Promise<void> {
  await observeRotations(hub, new AbortController().signal);
  for (let round = 0; round < 20 && ((await stepRotations(hub)) || (await stepRotations(hub))); round += 1);
  await hub.registry.catchUp();
}

async function heartbeatAll(): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    await jobs();
    for (const host of fleet) await host.heartbeat(hub);
  }
  await jobs();
}

const keepRows = () => hub.tamper('create table kept as select * from assignments');
const restoreRow = (host: string, secret: string) =>
  hub.tamper(`insert or replace into assignments select * from kept where host = '${host}' and secret = '${secret}'`);
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);

const start = () => rotateSecret(hub, { secret: 'fleet', batch: 1 });
const versions = () => fleet.map(({ tokens }) => tokens.get('fleet')?.accept.map(({ version }) => version));
const sends = () => fleet.map(({ tokens }) => tokens.get('fleet')?.send);
const pausedBecause = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.pausedBecause;

describe('a host whose assignment was restored during a rotation', () => {
  it.each([
    ['untouched', false],
    ['restored', true],
  ])('gets both versions: row %s', async (_what, isRestored) => {
    keepRows();
    await start();
    if (isRestored) restoreRow('b', 'fleet');
    await heartbeatAll();
    expect(versions()).toEqual([
      [2, 1],
      [2, 1],
    ]);
    expect((await blockers()).filter((line) => line.startsWith('b '))).toEqual([]);
  });

  it('gets the latest revision of the master key again', async () => {
    await rotateSecret(hub);
    await heartbeatAll();
    keepRows();
    await hub.wall.advance(8 * DAY_MS);
    await jobs();
    const phase = async () => (await findRotation(hub.db, hub.vault, 'master'))?.phase;
    expect(await phase()).toBe('disable');
    restoreRow('b', 'master');
    await hub.registry.reload('b');
    await heartbeatAll();
    expect(await phase()).toBe('done');
  });
});

describe('a host that reports a refused delivery', () => {
  const refuse = (at: number) =>
    fleet[at]?.heartbeat(hub, { lost: true, body: { refused: [{ secret: 'fleet', reason: 'disk_full' }] } });

  beforeEach(async () => {
    await start();
    await heartbeatAll();
  });

  it('does not pause the rotation if it already uses that revision', async () => {
    await advanceRotation(hub, 'fleet', undefined, operator);
    await jobs();
    for (let heartbeat = 0; heartbeat < 2; heartbeat += 1) await fleet[0]?.heartbeat(hub);
    await refuse(1);
    await jobs();
    expect(await pausedBecause()).toBeNull();
    await heartbeatAll();
    expect(sends()).toEqual([2, 2]);
  });

  it('pauses the rotation until it uses the new version', async () => {
    await advanceRotation(hub, 'fleet', undefined, operator);
    await jobs();
    await refuse(0);
    await jobs();
    expect(await pausedBecause()).toEqual({ host: 'a', problem: 'disk_full' });
    await fleet[1]?.heartbeat(hub);
    await jobs();
    expect(await pausedBecause()).toEqual({ host: 'a', problem: 'disk_full' });
    await heartbeatAll();
    expect(await pausedBecause()).toBeNull();
    expect(sends()).toEqual([2, 2]);
    expect(await auditOf(hub)).toContain(
      `rotation.resumed ${(await findRotation(hub.db, hub.vault, 'fleet'))?.id} done`,
    );
  });
});
