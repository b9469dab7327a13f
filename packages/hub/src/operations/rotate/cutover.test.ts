/** Rotations with the policy `--switch together`, from the heartbeats to the restart slots. */
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { changePolicy } from '../schedule/policies.ts';
import { excludeRotation } from './change-rotation.ts';
import { Peer } from './cutover.fixture.ts';
import { observeRotations } from './observe-rotations.ts';
import { planRotation } from './plan.ts';
import { importToken, probeHub, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

const heartbeatMs = 10_000;

let hub: TestHub;
let peers: [Peer, Peer, Peer];

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: MINUTE_MS, heartbeatMs },
    ask: { replica: (token) => probeHub(hub, token) },
  });
  peers = [new Peer(await joinNew(hub, 'a')), new Peer(await joinNew(hub, 'b')), new Peer(await joinNew(hub, 'c'))];
  await importToken(hub);
  await changePolicy(hub, 'fleet', { set: { switch: 'together', unattended: true } }, operator);
  await rounds(3);
});

const status = () => showRotation(hub, 'fleet');
const phase = async () => (await status()).rotation.phase;
const step = async () => (await status()).cutover?.step;
const blockers = async () => (await status()).blockers.map(({ who, code }) => `${who} ${code}`);
const loaded = () => peers.map((peer) => peer.loaded);
const restarts = () => peers.map((peer) => peer.restarts);
const start = () => rotateSecret(hub, { secret: 'fleet', auto: 'all' });

async function rounds(times: number, after: () => void = () => undefined): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    for (const peer of peers) await peer.beat(hub);
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
    after();
  }
}

async function until(read: () => Promise<string | undefined>, wanted: string, after?: () => void): Promise<void> {
  for (let round = 0; round < 60 && (await read()) !== wanted; round += 1) await rounds(1, after);
  expect(await read(), (await blockers()).join()).toBe(wanted);
}

function expectAgreement(): void {
  expect(new Set(loaded()).size).toBe(1);
}

/** Gives all checks one server that stores the secret itself, and the first `setters` hosts a command for it. */
function shareServer(setters: number) {
  const server = { version: 1, isBroken: false, changes: [] as number[] };
  for (const [at, peer] of peers.entries()) {
    peer.accepts = (version) => version === server.version;
    if (at >= setters) continue;
    peer.set = (version) => {
      if (server.isBroken) return;
      server.version = version;
      server.changes.push(version);
    };
  }
  return server;
}

describe('a cutover', () => {
  it('restarts one instance as a test, then all at once, and ends verified with the measured interruption', async () => {
    const plan = await planRotation(hub, 'fleet');
    expect(plan.cutover).toMatchObject({ isTimed: true, trials: ['peer'] });
    expect([plan.unverified, plan.restarts?.[0]?.atOnce]).toEqual([[], 3]);
    await start();
    await until(phase, 'done', expectAgreement);
    expect(restarts()).toEqual([[1, 2], [2], [2]]);
    const { verification, cutover } = await status();
    expect(verification?.verified).toBe(true);
    expect(cutover?.interruptionMs).toBeGreaterThan(2_000);
    const records = (await listAudit(hub.db, 0, 500)).filter(({ action }) => action === 'rotation.cutover');
    expect(records.map(({ details }) => details)).toContainEqual(
      expect.objectContaining({ step: 'verified', interruptionMs: cutover?.interruptionMs }),
    );
  });

  it('tells the hosts about the cutover only while their programs restart together', async () => {
    await start();
    await until(step, 'switching', () => expect(peers[1].cutovers).toEqual([]));
    await rounds(1);
    expect(peers[1].cutovers).toEqual(['fleet']);
    await until(phase, 'done');
    expect(peers[1].cutovers).toEqual([]);
  });

  it('does not switch while a program has only just started', async () => {
    peers[1].program = { state: 'starting' };
    peers[0].program = { service: 'first' };
    peers[2].program = { service: 'third' };
    await start();
    await rounds(20);
    expect([await step(), await blockers()]).toEqual(['preparing', ['b cutover_pending', 'fleet cutover_pending']]);
    peers[1].program = {};
    await until(phase, 'done');
  });

  it('counts a restart that begins late towards the interruption', async () => {
    await start();
    await until(step, 'switching');
    peers[1].isLate = true;
    await rounds(6);
    peers[1].isLate = false;
    await until(step, 'verified');
    expect((await status()).cutover?.interruptionMs).toBeGreaterThan(6 * heartbeatMs);
  });

  it('is opt-in: without the policy, a server with one version stops the rotation', async () => {
    await changePolicy(hub, 'fleet', { unset: ['switch'] }, operator);
    await start();
    await rounds(10);
    const { rotation, unverified } = await status();
    expect([rotation.phase, unverified?.[0]?.code, restarts().flat()]).toEqual(['accept', 'one_version', []]);
  });

  it('switches no host while the trial restart fails', async () => {
    peers[0].failsWith = 1;
    await start();
    await rounds(20);
    expect([await step(), restarts(), peers.map(({ sends }) => sends)]).toEqual(['testing', [[1], [], []], [1, 1, 1]]);
    expect(await blockers()).toContain('a token_file_not_reloaded');
  });

  it.each([
    ['cutover_drains', { drains: true }],
    ['cutover_start_untestable', { passedTrials: undefined }],
  ])('stops in accept with %s, and continues once that is fixed', async (code, program) => {
    for (const peer of peers) peer.program = program as Peer['program'];
    await rounds(1);
    expect((await planRotation(hub, 'fleet')).blockers.map((one) => one.code)).toContain(code);
    await start();
    await rounds(8);
    expect([await phase(), (await blockers())[0]]).toEqual(['accept', `a ${code}`]);
    for (const peer of peers) peer.program = {};
    await until(phase, 'done');
  });

  it('does not let an operator end the switch phase before the checks have run', async () => {
    await start();
    await until(step, 'verifying');
    await expect(advanceRotation(hub, 'fleet', 'switch', operator)).rejects.toMatchObject({ code: 'phase_blocked' });
    await until(phase, 'done');
  });

  it('gives the new version to a host that joins after the switch', async () => {
    await start();
    await until(step, 'switching');
    const late = new Peer(await joinNew(hub, 'd'));
    await late.beat(hub);
    expect(late.sends).toBe(2);
  });

  it('repeats the trial restart before a later rollback', async () => {
    await start();
    await until(phase, 'done');
    await rounds(30);
    await rollBackRotation(hub, 'fleet', 'a forgotten client', operator);
    await until(phase, 'rolled_back', expectAgreement);
    expect(restarts()).toEqual([
      [1, 2, 2, 1],
      [2, 1],
      [2, 1],
    ]);
  });

  it('repeats the checks after a rollback, because one may have met a peer that had yet to return', async () => {
    await start();
    await until(phase, 'done');
    const [asking, late] = peers;
    // An agent runs a check once for each revision.
    const answers = new Map<number | undefined, number>();
    asking.accepts = (version) => {
      const revision = asking.host.tokens.get('fleet')?.revision;
      if (!answers.has(revision)) answers.set(revision, late.loaded);
      return version === answers.get(revision);
    };
    late.isLate = true;
    await rollBackRotation(hub, 'fleet', 'a forgotten client', operator);
    await until(step, 'returning');
    await rounds(3);
    expect(await blockers()).toContain('a/check version_rejected');
    late.isLate = false;
    await until(phase, 'rolled_back');
  });

  it('returns the hosts within the budget if that trial fails', async () => {
    await start();
    await until(phase, 'done');
    await rounds(30);
    for (const peer of peers) peer.failsWith = 'any';
    await rollBackRotation(hub, 'fleet', 'a forgotten client', operator);
    await rounds(15);
    expect(restarts().slice(1)).toEqual([[2], [2]]);
    // A client that has exited meanwhile must start again in its slot.
    expect(peers[1].cutovers).toEqual(['fleet']);
    for (const peer of peers) peer.repair();
    await until(phase, 'rolled_back');
    expect(loaded()).toEqual([1, 1, 1]);
  });

  it('refuses the policy together with a batch size', async () => {
    const set = { every: '30d', batch: 2 };
    await expect(changePolicy(hub, 'fleet', { set }, operator)).rejects.toMatchObject({ code: 'policy_invalid' });
    await changePolicy(hub, 'fleet', { set, unset: ['switch'] }, operator);
  });
});

describe('a cutover that fails', () => {
  it.each<[string, (peer: Peer) => void]>([
    ['a program does not start', (peer) => (peer.failsWith = 2)],
    ['a server keeps the old version', (peer) => (peer.accepts = (version) => version === 1)],
    ['a server rejects both versions', (peer) => (peer.accepts = (version) => version === 1 && peer.loaded === 1)],
  ])('returns all hosts at once and sends an alert, if %s', async (_, breakIt) => {
    breakIt(peers[1]);
    await start();
    await until(phase, 'reverting');
    expect((await status()).cutover?.failure).toContain('failed at b');
    expect((await listNotices(hub, 0)).map(({ text }) => text).join()).toContain('its cutover failed');
    await until(phase, 'rolled_back', () => expect(peers[0].loaded).toBe(peers[2].loaded));
    expect(loaded()).toEqual([1, 1, 1]);
  });

  it('never returns to a leaked version', async () => {
    peers[1].failsWith = 2;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + 10 * MINUTE_MS });
    await until(step, 'switching');
    await rounds(10);
    expect([await phase(), peers.map(({ sends }) => sends)]).toEqual(['switch', [2, 2, 2]]);
  });
});

describe('a host that disappears', () => {
  it('delays a cutover that has not begun', async () => {
    await start();
    await until(step, 'preparing');
    peers[2].isOnline = false;
    await rounds(40);
    expect([loaded(), await blockers()]).toEqual([[1, 1, 1], expect.arrayContaining(['c host_offline'])]);
    peers[2].isOnline = true;
    await until(phase, 'done', expectAgreement);
  });

  it('causes a rollback if it has not confirmed the switch', async () => {
    await start();
    await until(step, 'switching');
    peers[2].isOnline = false;
    await until(phase, 'reverting');
    await rounds(3);
    expect(loaded()).toEqual([1, 1, 1]);
    peers[2].isOnline = true;
    await until(phase, 'rolled_back');
    expect([loaded(), peers[2].restarts]).toEqual([[1, 1, 1], []]);
  });

  it('is waited for if it has confirmed the switch', async () => {
    await start();
    await until(step, 'verifying');
    peers[2].isOnline = false;
    await rounds(20);
    expect([await phase(), loaded()]).toEqual(['switch', [2, 2, 2]]);
    peers[2].isOnline = true;
    await until(phase, 'done');
  });

  it('delays the cutover after a leak only until the deadline is near', async () => {
    peers[2].isOnline = false;
    const deadlineMs = hub.clock.now() + 8 * MINUTE_MS;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs });
    await until(step, 'switching');
    await rounds(2);
    expect([loaded(), hub.clock.now() < deadlineMs - 3 * MINUTE_MS]).toEqual([[2, 2, 1], true]);
  });
});

describe('a set command', () => {
  it('runs once, before any program restarts, and in the same way in the rollback of a finished rotation', async () => {
    const server = shareServer(2);
    await rounds(1);
    await start();
    await until(phase, 'done', () => expect(Math.max(...loaded())).toBeLessThanOrEqual(server.version));
    await rollBackRotation(hub, 'fleet', 'a forgotten client', operator);
    await until(phase, 'rolled_back', () => expect(Math.min(...loaded())).toBeGreaterThanOrEqual(server.version));
    expect([server.changes, loaded()]).toEqual([
      [2, 1],
      [1, 1, 1],
    ]);
  });

  it('blocks the switch while its only host is excluded, until another host has one', async () => {
    shareServer(1);
    await rounds(1);
    await start();
    await until(step, 'testing');
    peers[0].isOnline = false;
    await excludeRotation(hub, 'fleet', { exclude: ['a'], reason: 'it is gone' }, operator);
    await rounds(15);
    expect([loaded(), await blockers()]).toEqual([[1, 1, 1], expect.arrayContaining(['a/check set_command_excluded'])]);
    const server = shareServer(2);
    await until(phase, 'done');
    expect([server.changes, loaded()]).toEqual([[2], [1, 2, 2]]);
  });

  it('causes a rollback if it fails, and no program restarts with the new version', async () => {
    shareServer(1).isBroken = true;
    await rounds(1);
    await start();
    await until(phase, 'rolled_back', () => expect(peers[1].sends).toBe(1));
    expect(restarts().flat()).not.toContain(2);
    expect((await status()).cutover?.failure).toContain('did not receive the new version');
  });

  it('gives its host no restart slot between the start of that rollback and its first step', async () => {
    shareServer(1).isBroken = true;
    await rounds(1);
    await start();
    await until(step, 'setting');
    for (let beat = 0; beat < 2; beat += 1) await peers[0].beat(hub);
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    for (let beat = 0; beat < 3; beat += 1) await peers[0].beat(hub);
    expect([await phase(), peers[0].sends, peers[0].restarts]).toEqual(['reverting', 2, [1]]);
    await until(phase, 'rolled_back');
    expect(restarts().flat()).not.toContain(2);
  });

  it('keeps all programs on the new version in a rollback, until the server has the old one again', async () => {
    const server = shareServer(1);
    await rounds(1);
    await start();
    await until(phase, 'observe');
    server.isBroken = true;
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    await rounds(10);
    expect([loaded(), peers[1].sends, await blockers()]).toEqual([
      [2, 2, 2],
      2,
      ['a/check set_command_failed', 'fleet cutover_pending'],
    ]);
    server.isBroken = false;
    await until(phase, 'rolled_back');
    expect(loaded()).toEqual([1, 1, 1]);
  });
});
