import { beforeEach, describe, expect, it } from 'vitest';
import { addExisting, attackerBearer, createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, operator, START_MS, type TestHub } from '../../hub.fixture.ts';
import { listAssignments } from '../../secrets/assignments/assignments.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { readRotation, viewRotation } from '../../secrets/master-key/view.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { listMasterVersions } from '../../secrets/versions/master-versions.ts';
import { listVersions } from '../../secrets/versions/secrets.ts';
import { addHost } from '../join/add-host.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { resumeHost, suspendHost } from '../manage-hosts/suspend-host.ts';
import { approvePin } from '../pin-keys/decide-pin.ts';
import { showHost } from '../show-fleet/show-host.ts';
import { excludeRotation, pauseRotation, resumeRotation, setDeadline } from './change-rotation.ts';
import { rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

let hub: TestHub;
let fleet: TestHost[];
beforeEach(async () => {
  hub = await createTestHub();
  fleet = [];
  for (const id of ['a', 'b', 'c']) fleet.push(await joinNew(hub, id));
});

const start = (changes: Partial<StartInput> = {}) => rotateSecret(hub, changes);
const phase = async () => (await findRotation(hub.db, hub.vault, 'master'))?.phase;
const assignments = async () =>
  [...(await listAssignments(hub.db, hub.vault, 'master')).values()].filter(
    (assignment) => assignment !== 'unreadable',
  );
const steps = async () => {
  while (await stepRotations(hub));
};
const states = async () =>
  (await listVersions(hub.db, hub.vault, 'master')).map(({ version, state }) => `${version} ${state}`);
const blockers = async () =>
  (await viewRotation(hub, hub.db, await readRotation(hub, hub.db, 'master'))).blockers.map(
    ({ who, code }) => `${who} ${code}`,
  );

/** Every host sends two heartbeats: one to get its delivery, one to prove it. None may be rejected. */
async function heartbeatAll(hosts: readonly TestHost[] = fleet): Promise<void> {
  for (const host of hosts) {
    await host.heartbeat(hub);
    await host.heartbeat(hub);
  }
  await steps();
}

/** Sends heartbeats until the rotation reaches the phase `wanted`. */
async function runUntil(wanted: string): Promise<void> {
  for (let round = 0; round < 6 && (await phase()) !== wanted; round += 1) await heartbeatAll();
  expect(await phase()).toBe(wanted);
}

describe('a rotation of the master key', () => {
  it('switches a canary first, then all hosts, and disables the old version at the deadline', async () => {
    await start();
    expect(await states()).toEqual(['1 previous', '2 current']);
    await steps();
    expect(await phase()).toBe('switch');
    const switched = async () => (await assignments()).filter(({ send }) => send === 2).map(({ host }) => host);
    expect(await switched()).toHaveLength(1);
    await heartbeatAll();
    expect((await switched()).sort()).toEqual(['a', 'b', 'c']);
    await runUntil('observe');
    expect(await blockers()).toEqual(['master deadline_pending']);
    await hub.wall.advance(7 * DAY_MS);
    await heartbeatAll();
    await runUntil('done');
    expect(fleet.map(({ assignment }) => assignment?.accept.map(({ version }) => version))).toEqual([[2], [2], [2]]);
    expect((await showRotation(hub, 'master')).verification).toEqual({ verified: true, reasons: [] });
    // The hub rejects the old version, but keeps its value until it is retired.
    expect(await states()).toEqual(['1 previous', '2 current']);
    await retireRotation(hub, 'master', { now: false, exclude: [] }, operator);
    expect(await states()).toEqual(['1 destroyed', '2 current']);
  });

  it('counts a host only once it has used the new version, not when it has only received it', async () => {
    await start();
    await steps();
    await heartbeatAll();
    // All hosts have the new version, but still send the old one.
    for (const host of fleet) await host.heartbeat(hub, { version: 1 });
    await steps();
    expect(await phase()).toBe('switch');
    expect((await blockers()).length).toBeGreaterThan(0);
    await runUntil('observe');
  });

  it('can retire the old version early only if no host needs it', async () => {
    await start();
    await steps();
    expect(await codeOf(retireRotation(hub, 'master', { now: false, exclude: [] }, operator))).toBe('window_open');
    expect(await codeOf(retireRotation(hub, 'master', { now: true, exclude: [] }, operator))).toBe('would_strand');
    expect(await states()).toEqual(['1 previous', '2 current']);
    await runUntil('observe');
    const old = attackerBearer(hub, 'a', 1, 1);
    expect(await codeOf(retireRotation(hub, 'master', { now: false, exclude: [] }, operator))).toBe('window_open');
    await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
    expect(await codeOf((fleet[0] as TestHost).heartbeat(hub, { bearer: old }))).toBe('unauthenticated');
    expect(await phase()).toBe('disable');
    await runUntil('done');
  });

  it('can retire the old version early if the hosts that need it are excluded', async () => {
    const [, , silent] = fleet as [TestHost, TestHost, TestHost];
    await start();
    await steps();
    fleet.pop();
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(await phase()).toBe('switch');
    expect(await blockers()).toEqual(['c version_unused']);
    expect(await codeOf(retireRotation(hub, 'master', { now: true, exclude: ['unknown-host'] }, operator))).toBe(
      'exclude_unknown',
    );
    expect(await codeOf(retireRotation(hub, 'master', { now: true, exclude: ['b'] }, operator))).toBe('would_strand');
    await retireRotation(hub, 'master', { now: true, exclude: ['c'] }, operator);
    await runUntil('done');
    expect((await findRotation(hub.db, hub.vault, 'master'))?.excluded).toEqual(['c']);
    expect(await codeOf(silent.heartbeat(hub))).toBe('unauthenticated');
  });

  it('continues without an excluded host, and records the reason', async () => {
    await start();
    await steps();
    fleet.pop();
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    const { total } = (await showRotation(hub, 'master')).progress;
    await excludeRotation(hub, 'master', { exclude: ['c'], reason: 'in storage' }, operator);
    expect((await showRotation(hub, 'master')).progress.total).toBe(total - 1);
    await runUntil('observe');
    expect(await auditOf(hub)).toContain(
      `rotation.excluded ${(await findRotation(hub.db, hub.vault, 'master'))?.id} done`,
    );
  });

  it('switches no hosts while paused, but still ends at the deadline', async () => {
    await start();
    await steps();
    await pauseRotation(hub, 'master', 'lunch', operator);
    await heartbeatAll();
    expect(await phase()).toBe('switch');
    expect((await assignments()).filter(({ send }) => send === 2)).toHaveLength(1);
    expect(await codeOf(advanceRotation(hub, 'master', undefined, operator))).toBe('rotation_paused');
    await resumeRotation(hub, 'master', operator);
    await heartbeatAll();
    expect((await assignments()).filter(({ send }) => send === 2)).toHaveLength(3);
    await pauseRotation(hub, 'master', 'supper', operator);
    await hub.wall.advance(7 * DAY_MS);
    await steps();
    expect(await phase()).toBe('disable');
  });

  it('chooses another canary if one refuses the delivery, because an attacker could have sent the refusal', async () => {
    await start();
    await steps();
    const canary = (await findRotation(hub.db, hub.vault, 'master'))?.canary;
    const host = fleet.find(({ id }) => id === canary) as TestHost;
    const refused = [{ secret: 'master', reason: 'delivery_unopenable' }];
    await host.heartbeat(hub, { lost: true, body: { refused } });
    await steps();
    expect(await findRotation(hub.db, hub.vault, 'master')).toMatchObject({ pausedBecause: null, phase: 'switch' });
    expect((await findRotation(hub.db, hub.vault, 'master'))?.canary).not.toBe(canary);
    await heartbeatAll(fleet.filter(({ id }) => id !== canary));
    await heartbeatAll(fleet.filter(({ id }) => id !== canary));
    expect(await blockers()).toEqual([`${canary} delivery_refused`]);
    await runUntil('observe');
  });

  it('waits only six heartbeats for a canary that stays online and never proves', async () => {
    hub.settings.heartbeatMs = 2_000;
    await start();
    await steps();
    const [canary, ...others] = fleet as [TestHost, ...TestHost[]];
    for (let beat = 0; beat < 6; beat += 1) {
      expect((await canary.heartbeat(hub, { lost: true })).deliveries).toHaveLength(1);
      for (const host of others) expect((await host.heartbeat(hub)).deliveries).toEqual([]);
      await hub.wall.advance(2_001);
      await steps();
    }
    for (const _batch of [1, 2]) await heartbeatAll(others);
    const shown = await Promise.all(fleet.map(({ id }) => showHost(hub, id)));
    expect(shown.map(({ host }) => host.proven['master']?.version)).toEqual([1, 2, 2]);
  });

  it('accepts an earlier deadline, but not a later one', async () => {
    await start();
    await runUntil('observe');
    const at = (ms: number) => ({ untilMs: START_MS + ms, exclude: [] });
    expect(await codeOf(setDeadline(hub, 'master', at(8 * DAY_MS), operator))).toBe('window_not_shortened');
    await setDeadline(hub, 'master', at(DAY_MS), operator);
    const old = attackerBearer(hub, 'a', 1, 1);
    await hub.wall.advance(DAY_MS - 1);
    expect(await codeOf((fleet[0] as TestHost).heartbeat(hub, { bearer: old }))).toBe('done');
    await hub.wall.advance(1);
    expect(await codeOf((fleet[0] as TestHost).heartbeat(hub, { bearer: old }))).toBe('unauthenticated');
    expect(await codeOf((fleet[0] as TestHost).heartbeat(hub))).toBe('done');
  });

  it('continues after a restart between any two steps, and repeats nothing', async () => {
    await start();
    for (let turn = 0; turn < 12; turn += 1) {
      hub = await hub.restart();
      for (const host of fleet) await host.heartbeat(hub);
      await stepRotations(hub);
    }
    expect(await phase()).toBe('observe');
    const lines = (await auditOf(hub)).filter((line) => line.startsWith('rotation.'));
    expect(lines.map((line) => line.split(' ')[0])).toEqual([
      'rotation.started',
      'rotation.advanced',
      'rotation.batch',
      'rotation.batch',
      'rotation.advanced',
    ]);
  });
});

describe('a start', () => {
  it('is rejected if a host has no usable pin, unless that host is excluded', async () => {
    await addExisting(hub, 'unpinned');
    expect(await codeOf(start())).toBe('hosts_without_pin');
    expect(await states()).toEqual(['1 current']);
    await start({ exclude: ['unpinned'] });
    expect((await findRotation(hub.db, hub.vault, 'master'))?.excluded).toEqual(['unpinned']);
  });

  it('after a leak is accepted despite unpinned hosts, and excludes none', async () => {
    await addExisting(hub, 'unpinned');
    await start({ reason: 'leak' });
    expect((await findRotation(hub.db, hub.vault, 'master'))?.excluded).toEqual([]);
    expect((await listMasterVersions(hub.db, hub.vault))[0]).toMatchObject({
      state: 'previous',
      leaked: true,
    });
  });

  it('by two operators at once starts one rotation', async () => {
    const codes = await Promise.all([codeOf(start()), codeOf(start())]);
    expect(codes.sort()).toEqual(['done', 'rotation_running']);
    expect(await states()).toEqual(['1 previous', '2 current']);
  });

  it('is rejected for an invalid deadline, without a master key, and if the deadline may have passed by the wall clock', async () => {
    expect(await codeOf(start({ deadlineMs: START_MS + 1 }))).toBe('window_out_of_bounds');
    expect(await codeOf(start({ deadlineMs: START_MS + 8 * DAY_MS }))).toBe('window_out_of_bounds');
    const bare = await createTestHub({ master: false });
    expect(await codeOf(rotateSecret(bare))).toBe('no_current_version');
    hub.wall.setWall(START_MS + 7 * DAY_MS);
    expect(await codeOf(start())).toBe('hub_time_jumped');
    expect(await states()).toEqual(['1 current']);
    hub.wall.setWall(START_MS + DAY_MS);
    expect(await codeOf(start())).toBe('done');
  });

  it('replaces a running rotation only if no host needs the oldest version, and destroys that version', async () => {
    const first = await start();
    expect(first.supersedes).toBeNull();
    await steps();
    expect(await codeOf(start())).toBe('rotation_running');
    await runUntil('observe');
    expect(await start()).toMatchObject({ supersedes: first.id });
    expect(await states()).toEqual(['1 destroyed', '2 previous', '3 current']);
    await runUntil('observe');
    expect(fleet.map(({ assignment }) => assignment?.send)).toEqual([3, 3, 3]);
  });

  it('that destroys a version replaces all assignments that contain it, so that heartbeats still succeed', async () => {
    await start();
    await steps();
    await heartbeatAll();
    const [a, b, c] = fleet as [TestHost, TestHost, TestHost];
    // `c` uses the new version, but has not proven the revision that also contains the old one.
    await c.heartbeat(hub, { lost: true });
    const two = attackerBearer(hub, 'c', 1, 2);
    await heartbeatAll([a, b]);
    await c.heartbeat(hub, { bearer: two, lost: true, body: { held: {} } });
    await start();
    expect(await states()).toEqual(['1 destroyed', '2 previous', '3 current']);
    expect(await codeOf(c.heartbeat(hub, { bearer: two, body: { held: {} } }))).toBe('done');
    expect(c.assignment?.accept.map(({ version }) => version)).toEqual([2]);
  });
});

describe('after a leak', () => {
  it('hosts get only the new version, and the attacker is rejected from the deadline on', async () => {
    const [a, b, c] = fleet as [TestHost, TestHost, TestHost];
    const attacker = attackerBearer(hub, 'c', 1, 1);
    await start({ reason: 'leak', deadlineMs: START_MS + DAY_MS });
    await steps();
    await heartbeatAll([a, b]);
    await heartbeatAll([a, b]);
    expect(a.assignment?.accept.map(({ version }) => version)).toEqual([2]);
    await hub.wall.advance(DAY_MS - 1);
    expect(await codeOf(c.heartbeat(hub, { bearer: attacker, lost: true }))).toBe('done');
    await hub.wall.advance(1);
    expect(await codeOf(c.heartbeat(hub, { bearer: attacker, lost: true }))).toBe('unauthenticated');
    await heartbeatAll([a, b]);
    expect(await phase()).toBe('done');
  });
});

describe('during a rotation, the right versions go to', () => {
  /** Runs the rotation to the phase `wanted`, adds a host with `arrive`, and expects the rotation to end. */
  async function joins(wanted: string, arrive: () => Promise<TestHost>): Promise<void> {
    await start();
    await steps();
    if (wanted !== 'switch') await runUntil('observe');
    if (wanted === 'disable') {
      await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
      expect(await phase()).toBe('disable');
    }
    const host = await arrive();
    if (!fleet.includes(host)) fleet.push(host);
    // With the token of the former incarnation, a heartbeat only gets deliveries.
    for (let heartbeat = 0; heartbeat < 2; heartbeat += 1) expect(await codeOf(host.heartbeat(hub))).toBe('done');
    if (wanted !== 'disable') {
      await runUntil('observe');
      await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
    }
    await runUntil('done');
    for (const { assignment } of fleet) expect(assignment).toMatchObject({ send: 2, accept: [{ version: 2 }] });
  }

  const phases = ['switch', 'observe', 'disable'];

  it.each(phases)('a new host, in %s', async (wanted) => {
    await joins(wanted, async () => {
      const host = createTestHost('new');
      await host.join(hub, (await addHost(hub, { host: 'new' }, operator)).token ?? '');
      return host;
    });
  });

  it.each(phases)('a host that rejoins, in %s', async (wanted) => {
    await joins(wanted, async () => {
      const [host] = fleet as [TestHost];
      await host.rejoin(hub);
      return host;
    });
  });

  it.each(phases)('a host that is re-pinned, in %s', async (wanted) => {
    await joins(wanted, async () => {
      const [host] = fleet as [TestHost];
      const { key } = createTestHost('a');
      await approvePin(hub, 'a', key.public.fingerprint, operator);
      await host.heartbeat(hub, { key, lost: true });
      host.key = key;
      return host;
    });
  });

  it.each(phases)('a host that was suspended and comes back, in %s', async (wanted) => {
    const [host] = fleet as [TestHost];
    await start();
    await steps();
    if (wanted !== 'switch') await runUntil('observe');
    await suspendHost(hub, 'a', operator);
    if (wanted === 'disable') await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
    expect(await codeOf(host.heartbeat(hub))).toBe('unauthenticated');
    await resumeHost(hub, 'a', operator);
    if (wanted === 'disable') {
      await runUntil('done');
    } else {
      await runUntil('observe');
    }
    expect(host.assignment?.send).toBe(2);
  });

  it('a host that returns after the end gets the current version only', async () => {
    const [host] = fleet as [TestHost];
    await start();
    await runUntil('observe');
    await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
    fleet.shift();
    expect(await phase()).toBe('disable');
    await host.heartbeat(hub);
    expect(host.assignment).toMatchObject({ send: 2, accept: [{ version: 2 }] });
  });
});

describe('a lagging host during a rotation', () => {
  it.each<[string, (id: string) => Promise<unknown>]>([
    ['removed', (id) => removeHost(hub, id, operator)],
    ['evicted', (id) => evictHost(hub, id, false, operator)],
  ])('no longer blocks it once it is %s', async (_how, end) => {
    await start();
    await steps();
    fleet.pop();
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(await blockers()).toEqual(['c version_unused']);
    await end('c');
    await runUntil('observe');
  });
});

describe('advance', () => {
  it('is rejected for a blocked phase, a past phase and an unknown rotation', async () => {
    await start();
    await steps();
    expect(await codeOf(advanceRotation(hub, 'master', 'switch', operator))).toBe('phase_blocked');
    expect(await codeOf(advanceRotation(hub, 'master', 'accept', operator))).toBe('rotation_moved_on');
    expect(await codeOf(advanceRotation(hub, 'unknown-secret', undefined, operator))).toBe('rotation_unknown');
    expect(await phase()).toBe('switch');
    await runUntil('observe');
  });

  it('by two operators at once starts one phase, and the second operator gets an error', async () => {
    await start();
    const codes = await Promise.all([
      codeOf(advanceRotation(hub, 'master', 'accept', operator)),
      codeOf(advanceRotation(hub, 'master', 'accept', operator)),
    ]);
    expect(codes.sort()).toEqual(['done', 'rotation_moved_on']);
    expect(await phase()).toBe('switch');
  });
});
