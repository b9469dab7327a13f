import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { quietSinceMs } from '@rollcall/core/rotation';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost, rejoinHost } from '../../operations/join/add-host.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { changeParticipants, createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { acceptTime } from '../../operations/restore/accept-time.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import {
  excludeRotation,
  pauseRotation,
  resumeRotation,
  setDeadline,
} from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHost, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { retireRotation } from '../master-key/retire.ts';
import { readRotation } from '../master-key/view.ts';
import { findRotation } from '../rotation/rotations.ts';
import type { StartInput } from '../rotation/rotator.ts';
import { listVersions } from '../versions/secrets.ts';
import { viewToken } from './view-token.ts';

/** The longest time between two reports that does not count as a gap. */
const WINDOW_MS = 30_000;
let hub: TestHub;
let fleet: TestHost[];
/** The tokens that other programs send to the hub. */
let callers: string[];

beforeEach(async () => {
  fleet = [];
  callers = [OLD_TOKEN];
  hub = await createTestHub({
    settings: { quietWindowMs: WINDOW_MS },
    ask: {
      replica: (token) => probeHub(hub, token),
      host: ({ host }, token) => probeHost(fleet, host, token),
    },
  });
  for (const id of ['a', 'b']) {
    fleet.push(await joinNew(hub, id, '127.0.0.1:1'));
  }
  await importToken(hub, ['all', 'caller:deploy']);
  await acceptUnverified(hub, 'fleet', { code: 'caller_unseen', reason: 'the tests update it' }, operator);
  await heartbeatAll();
});

/** Runs the probes, then a step of each rotation. */
async function jobs(): Promise<boolean> {
  // In the hub these are two jobs, so a failure of the first does not stop the second.
  await observeRotations(hub, new AbortController().signal).catch(() => undefined);
  return stepRotations(hub);
}

async function accepts(token: string): Promise<boolean> {
  return (await probeHub(hub, token)) === 'accepted';
}

/** Every host sends heartbeats, and other programs send their tokens. All must be accepted. */
async function heartbeatAll(): Promise<void> {
  while (await jobs());
  for (const host of fleet) {
    const report = () => ({ tokens: [{ secret: 'fleet', counter: COUNTER, uses: zeroes(host), samples: [] }] });
    await host.heartbeat(hub, { body: report() });
    await host.heartbeat(hub, { body: report() });
  }
  for (const token of callers) expect(await accepts(token)).toBe(true);
  while (await jobs());
}

const COUNTER = 'AAAAAAAAAAAAAAAAAAAAAA';
/** The report of an agent whose listener has seen no uses. */
const zeroes = ({ tokens }: TestHost) =>
  (tokens.get('fleet')?.accept ?? []).map(({ version }) => ({ version, count: 0 }));
const start = (changes: Partial<StartInput> = {}) => rotateSecret(hub, { secret: 'fleet', batch: 1, ...changes });
const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;
const newText = () => fleet[0]?.tokenText('fleet', 2) ?? '';
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);
const sets = () =>
  fleet.map(({ tokens }) => {
    const { accept = [], send } = tokens.get('fleet') ?? {};
    return `${accept.map(({ version }) => version).join('+')} sends ${send}`;
  });

async function runUntil(wanted: string): Promise<void> {
  for (let round = 0; round < 12 && (await phase()) !== wanted; round += 1) {
    if ((await phase()) === 'observe') {
      callers = callers.map(() => newText());
      await hub.wall.advance(WINDOW_MS);
    }
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', undefined, operator).catch(() => undefined);
  }
  expect(await phase()).toBe(wanted);
}

describe('a shared token', () => {
  it('is imported unchanged, delivered to its participants, and accepted by the hub', async () => {
    expect(sets()).toEqual(['1 sends 1', '1 sends 1']);
    expect(fleet[0]?.tokenText('fleet')).toBe(OLD_TOKEN);
    expect(await accepts(OLD_TOKEN)).toBe(true);
    expect(await accepts(`${OLD_TOKEN}x`)).toBe(false);
  });

  it('is not disabled while a forgotten program sends the old value, and the address of that program is shown', async () => {
    await start({ auto: 'to_disable' });
    for (let round = 0; round < 6; round += 1) await heartbeatAll();
    expect(await phase()).toBe('observe');
    hub.evidence.note('fleet', 1, {
      address: '127.0.0.23',
      userAgent: 'cron/1',
      route: '/v1/whoami',
      host: null,
      atMs: hub.clock.now(),
    });
    const { blockers, oldUses } = await showRotation(hub, 'fleet');
    const hub23 = blockers.find(({ who }) => who === 'replica:local');
    expect(hub23).toMatchObject({ code: 'old_version_used', address: '127.0.0.23', userAgent: 'cron/1' });
    expect(oldUses.sources[0]).toMatchObject({ address: '127.0.0.23', verifier: 'replica:local' });
    await hub.wall.advance(WINDOW_MS - 1);
    callers = [];
    await heartbeatAll();
    expect(await codeOf(advanceRotation(hub, 'fleet', 'observe', operator))).toBe('phase_blocked');
    await hub.wall.advance(1);
    await heartbeatAll();
    expect(await codeOf(advanceRotation(hub, 'fleet', 'observe', operator))).toBe('done');
  });

  it('remembers a caller that a listener reported once, timestamped by the hub', async () => {
    await start({ auto: 'to_disable' });
    for (let round = 0; round < 6; round += 1) await heartbeatAll();
    const sample = {
      at: '2020-01-01T00:00:00.000Z',
      address: '127.0.0.23',
      userAgent: 'cron/1',
      route: '/v1/echo',
      host: null,
      version: 1,
    };
    const uses = [{ version: 1, count: 1 }];
    await fleet[0]?.heartbeat(hub, {
      body: { tokens: [{ secret: 'fleet', counter: COUNTER, uses, samples: [sample] }] },
    });
    for (let round = 0; round < 2; round += 1) {
      const { oldUses } = await showRotation(hub, 'fleet');
      const at = new Date(hub.clock.now()).toISOString();
      const named = oldUses.sources.find(({ address }) => address === '127.0.0.23');
      expect(named).toMatchObject({ verifier: 'a', userAgent: 'cron/1', at });
      await fleet[0]?.heartbeat(hub, { body: { tokens: [{ secret: 'fleet', counter: COUNTER, uses, samples: [] }] } });
    }
  });

  it('with `auto: all`, rotates automatically once the old value is no longer used', async () => {
    await start({ auto: 'all' });
    for (let round = 0; round < 5; round += 1) await heartbeatAll();
    expect(await phase()).toBe('observe');
    callers = [newText()];
    await heartbeatAll();
    await hub.wall.advance(WINDOW_MS);
    for (let round = 0; round < 4; round += 1) await heartbeatAll();
    expect(await phase()).toBe('done');
  });

  it('can be rolled back: callers switch back first, then verifiers', async () => {
    await start();
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', undefined, operator);
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(sets()).toEqual(['2+1 sends 2', '2+1 sends 2']);
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    await heartbeatAll();
    expect(sets()).toEqual(['2+1 sends 1', '2+1 sends 1']);
    expect(await phase()).toBe('reverting');
    await hub.wall.advance(WINDOW_MS);
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(await phase()).toBe('rolled_back');
    expect(sets()).toEqual(['1 sends 1', '1 sends 1']);
    // Version numbers are never reused.
    expect((await start()).to).toBe(3);
  });

  it('after a leak, is rejected from the deadline on even if it is still used', async () => {
    expect(await codeOf(start({ reason: 'leak' }))).toBe('deadline_missing');
    await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
    await heartbeatAll();
    expect(await accepts(OLD_TOKEN)).toBe(true);
    await hub.wall.advance(HOUR_MS - 1);
    expect(await accepts(OLD_TOKEN)).toBe(true);
    await hub.wall.advance(1);
    // The clock decides, before any job has run.
    expect(await accepts(OLD_TOKEN)).toBe(false);
    expect(await codeOf(rollBackRotation(hub, 'fleet', 'x', operator))).toBe('no_rollback');
    callers = [];
    while (await jobs());
    expect(await phase()).not.toBe('accept');
  });

  it('cannot be retired like the master key', async () => {
    const now = { now: true, exclude: [] };
    await start();
    expect(await codeOf(retireRotation(hub, 'fleet', now, operator))).toBe('not_retired');
    await rotateSecret(hub, { reason: 'leak' });
    expect(await codeOf(retireRotation(hub, 'master', now, operator))).toBe('would_strand');
  });

  it('with a deadline, all other hosts switch even if one refuses', async () => {
    const [refusing] = fleet;
    const last = await joinNew(hub, 'c', '127.0.0.1:1');
    fleet.push(last);
    const refusal = { refused: [{ secret: 'fleet', reason: 'disk_full' }] };
    const toSwitch = async () => {
      await heartbeatAll();
      await jobs();
      for (let round = 0; round < 4; round += 1) {
        for (const host of fleet) await host.heartbeat(hub, host === refusing ? { body: refusal, lost: true } : {});
        await jobs();
      }
    };
    await start({ auto: 'to_disable' });
    await toSwitch();
    // Control: without a deadline, a refusal pauses the rotation.
    expect((await findRotation(hub.db, hub.vault, 'fleet'))?.pausedBecause).toEqual({
      host: 'a',
      problem: 'disk_full',
    });
    expect(last.tokens.get('fleet')?.send).toBe(1);
    await rollBackRotation(hub, 'fleet', 'again', operator);
    await heartbeatAll();
    await hub.wall.advance(WINDOW_MS);
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(await phase()).toBe('rolled_back');

    await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
    await toSwitch();
    await hub.wall.advance(limits.canaryMs);
    for (let round = 0; round < 4; round += 1) {
      for (const host of fleet) await host.heartbeat(hub, host === refusing ? { body: refusal, lost: true } : {});
      await jobs();
    }
    expect((await findRotation(hub.db, hub.vault, 'fleet'))?.pausedBecause).toBeNull();
    expect(last.tokens.get('fleet')?.send).toBe(3);
  });

  it('does not count a clock jump as quiet time', async () => {
    await start({ auto: 'all' });
    for (let round = 0; round < 6; round += 1) await heartbeatAll();
    callers = [newText()];
    expect(await phase()).toBe('observe');
    hub.wall.setWall(hub.wall.now() + DAY_MS + HOUR_MS);
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(hub.clock.read().aheadMs).toBeGreaterThan(DAY_MS);
    expect(await phase()).toBe('observe');
    expect(await codeOf(advanceRotation(hub, 'fleet', 'observe', operator))).toBe('phase_blocked');
    await acceptTime(hub, operator);
    for (let round = 0; round < 3; round += 1) await heartbeatAll();
    expect(await phase()).toBe('observe');
  });

  it('waits again for an excluded host that was removed and comes back', async () => {
    await start();
    await removeHost(hub, 'b', operator);
    const excluded = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.excluded;
    expect(await excluded()).toEqual(['b']);
    await addHost(hub, { host: 'b', address: '127.0.0.1:1' }, operator);
    expect(await excluded()).toEqual([]);
    await excludeRotation(hub, 'fleet', { exclude: ['a'], reason: 'in transit' }, operator);
    await changeParticipants(hub, 'fleet', { add: ['a'] }, operator);
    expect(await excluded()).toEqual([]);
  });

  it('has only one rotation at a time, which does not advance while paused', async () => {
    const [first, second] = await Promise.all([codeOf(start()), codeOf(start())]);
    expect([first, second].sort()).toEqual(['done', 'rotation_running']);
    await heartbeatAll();
    await pauseRotation(hub, 'fleet', 'lunch', operator);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('rotation_paused');
    await resumeRotation(hub, 'fleet', operator);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('done');
  });

  it('waits for every verifier that is not excluded', async () => {
    const [, silent] = fleet;
    fleet = fleet.slice(0, 1);
    await start();
    await heartbeatAll();
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('phase_blocked');
    expect(await codeOf(excludeRotation(hub, 'fleet', { exclude: ['z'], reason: 'x' }, operator))).toBe(
      'exclude_unknown',
    );
    const { total } = (await showRotation(hub, 'fleet')).progress;
    await excludeRotation(hub, 'fleet', { exclude: [silent?.id ?? ''], reason: 'in transit' }, operator);
    expect((await showRotation(hub, 'fleet')).progress.total).toBe(total - 1);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('done');
    expect((await findRotation(hub.db, hub.vault, 'fleet'))?.excluded).toEqual(['b']);
  });

  it('is rotated even if the rows of another token are damaged', async () => {
    await createSecret(hub, { name: 'a-token', usedBy: ['all'] }, operator);
    await heartbeatAll();
    await rotateSecret(hub, { secret: 'a-token', batch: 1 });
    await start({ auto: 'to_disable' });
    hub.tamper("update participants set mac = x'00' where secret = 'a-token'");
    for (let round = 0; round < 3; round += 1) {
      for (const host of fleet) await host.heartbeat(hub);
      await codeOf(jobs());
    }
    expect(await phase()).toBe('switch');
    expect(await codeOf(jobs())).toBe('store_unreadable');
  });

  it('stays in the accept phase until programs have reloaded the token file for that revision', async () => {
    const keeper = await joinNew(hub, 'c');
    const tell = async (revision: number | null) => {
      const tokenFile = {
        name: 'web',
        secret: 'fleet',
        version: 1,
        revision,
        digest: null,
        state: 'reloaded',
      } as const;
      await keeper.heartbeat(hub, { body: { tokenFiles: [tokenFile] } });
      await jobs();
    };
    const held = () => keeper.tokens.get('fleet')?.revision ?? 0;
    const former = held();
    await tell(former);
    await start();
    await heartbeatAll();
    // The program reloaded the previous revision, which does not include version 2.
    await tell(former);
    expect(await blockers()).toEqual(['c token_file_not_reloaded']);
    expect(held()).toBeGreaterThan(former);
    await tell(null);
    expect(await blockers()).toEqual(['c token_file_not_reloaded']);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('phase_blocked');

    await tell(held());
    expect(await blockers()).toEqual([]);

    // Without token files, no program has to reload anything.
    await tell(former);
    expect(await blockers()).toEqual(['c token_file_not_reloaded']);
    await keeper.heartbeat(hub);
    expect(await blockers()).toEqual([]);
    await advanceRotation(hub, 'fleet', undefined, operator);
    expect(await phase()).toBe('switch');
  });

  it('waits for a service whose last report is older than the secret', async () => {
    const keeper = await joinNew(hub, 'c');
    const web = { name: 'web', secret: 'later' };
    const tokenFiles = [{ ...web, version: null, revision: null, digest: null, state: 'unwritten' as const }];
    await keeper.heartbeat(hub, { body: { tokenFiles, services: [{ ...web, probe: null, usage: null }] } });
    await createSecret(hub, { name: 'later', usedBy: ['c'] }, operator);
    await start({ secret: 'later' });
    while (await jobs());
    expect((await showRotation(hub, 'later')).blockers).toMatchObject([{ who: 'c', code: 'token_file_not_reloaded' }]);

    await keeper.heartbeat(hub);
    expect((await showRotation(hub, 'later')).blockers).toEqual([]);
  });

  it('needs evidence from hosts with a closed listener and from offline hosts, but not from hosts without a listener', async () => {
    const outboundOnly = await joinNew(hub, 'c');
    await start();
    await heartbeatAll();
    expect(await blockers()).toEqual([]);
    const say = async (open: boolean) => {
      const revision = outboundOnly.tokens.get('fleet')?.revision ?? 0;
      const at = new Date(hub.clock.now()).toISOString();
      const probe = { secret: 'fleet', revision, accepts: [1, 2], refuses: [], randomRefused: true, at };
      await outboundOnly.heartbeat(hub, {
        body: { listener: { address: '127.0.0.1:7444', open }, probes: open ? [probe] : [] },
      });
    };
    await outboundOnly.heartbeat(hub);
    // A restarted agent sends its first heartbeat before its listener is open.
    await say(false);
    expect(await blockers()).toEqual(['c listener_closed']);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('phase_blocked');
    await say(true);
    expect(await blockers()).toEqual([]);
    // The hub remembers these reports after a restart.
    await say(false);
    hub = await hub.restart();
    await heartbeatAll();
    expect(await blockers()).toEqual(['c host_offline']);
    const { participants } = await viewToken(hub, hub.db, await readRotation(hub, hub.db, 'fleet'));
    expect(participants.find(({ id }) => id === 'c')).toMatchObject({ verifies: true, isClosed: true });
    await outboundOnly.heartbeat(hub);
    expect(await blockers()).toEqual([]);
    hub = await hub.restart();
    await heartbeatAll();
    expect(await blockers()).toEqual([]);
  });

  it('accepts a heartbeat whose report cannot be stored, and continues to count', async () => {
    await start({ auto: 'to_disable' });
    for (let round = 0; round < 6; round += 1) await heartbeatAll();
    const count = (n: number) => ({
      tokens: [{ secret: 'fleet', counter: COUNTER, uses: [{ version: 1, count: n }], samples: [] }],
    });
    const quietSince = () => quietSinceMs(hub.evidence.of('a', 'fleet', 1) ?? expect.fail('no report'));
    const before = quietSince();
    await hub.wall.advance(HOUR_MS);
    hub.tamper('drop table evidence');
    await fleet[0]?.heartbeat(hub, { body: count(3) });
    expect(quietSince()).toBe(hub.clock.now());
    expect(quietSince()).not.toBe(before);
  });

  it('is delivered even if another token of the host is damaged', async () => {
    await createSecret(hub, { name: 'a-token', usedBy: ['all'] }, operator);
    const { read } = hub.secrets;
    const reading = vi.spyOn(hub.secrets, 'read').mockImplementation((secret, version) => {
      if (secret === 'fleet') throw new RollcallError('store_unreadable', { table: 'secret_versions', row: 'fleet/1' });
      return read(secret, version);
    });
    const joined = await joinNew(hub, 'c');
    expect([...joined.tokens.keys()]).toEqual(['a-token']);
    reading.mockRestore();
    await joined.heartbeat(hub);
    expect([...joined.tokens.keys()].sort()).toEqual(['a-token', 'fleet']);
  });

  it('is blocked by a host that sends the old value again, until it sends the new one', async () => {
    const [a] = fleet as [TestHost, TestHost];
    await start();
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', undefined, operator);
    for (let round = 0; round < 4; round += 1) await heartbeatAll();
    expect(await blockers()).toEqual([]);
    await createSecret(hub, { name: 'a-first', usedBy: ['a'] }, operator);
    await a.heartbeat(hub, { tokens: [newText()] });
    await a.heartbeat(hub, { tokens: [OLD_TOKEN, a.tokenText('a-first')] });
    expect(hub.registry.get('a')?.assignments.find(({ secret }) => secret === 'a-first')?.wanted?.ackedRevision).toBe(
      1,
    );
    const wentBack = async () => (await blockers()).some((text) => text.startsWith('a '));
    expect(await wentBack()).toBe(true);
    // An offline host has not switched back.
    await hub.wall.advance(DAY_MS);
    expect(await wentBack()).toBe(true);
    await a.heartbeat(hub);
    await a.heartbeat(hub);
    expect(await blockers()).toEqual([]);
  });

  it('shows which version is current, next and previous', async () => {
    const states = async () => (await showSecret(hub, hub.db, 'fleet')).versions.map(({ state }) => state);
    expect(await states()).toEqual(['current']);
    await start();
    expect(await states()).toEqual(['current', 'next']);
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', 'accept', operator);
    expect(await states()).toEqual(['previous', 'current']);
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    expect(await states()).toEqual(['current', 'previous']);
  });

  it('accepts a deadline only if the hosts it would lock out are excluded, and is disabled at that deadline', async () => {
    await start();
    const untilMs = hub.clock.now() + HOUR_MS;
    expect(await codeOf(setDeadline(hub, 'fleet', { untilMs, exclude: [] }, operator))).toBe('would_strand');
    await setDeadline(hub, 'fleet', { untilMs, exclude: ['a', 'b', 'caller:deploy'] }, operator);
    await hub.wall.advance(HOUR_MS - 1);
    await jobs();
    expect([await accepts(OLD_TOKEN), await phase()]).toEqual([true, 'switch']);
    await hub.wall.advance(1);
    expect(await accepts(OLD_TOKEN)).toBe(false);
    await jobs();
    expect(await phase()).toBe('disable');
    for (const host of fleet) await host.heartbeat(hub, { tokens: [] });
    expect(sets()).toEqual(['2 sends 2', '2 sends 2']);
  });

  it('gives a host that joins or rejoins the versions of the current phase', async () => {
    await start();
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', undefined, operator);
    const joined = await joinNew(hub, 'c', '127.0.0.1:1');
    expect(joined.tokens.get('fleet')?.accept.map(({ version }) => version)).toEqual([2, 1]);
    expect(joined.tokens.get('fleet')?.send).toBe(1);
    await evictHost(hub, 'b', false, operator);
    const again = createTestHost('b');
    const issued = await rejoinHost(hub, 'b', undefined, operator);
    await again.join(hub, issued.token ?? '');
    await again.heartbeat(hub);
    expect(again.tokens.get('fleet')?.accept.map(({ version }) => version)).toEqual([2, 1]);
    fleet = [fleet[0] as TestHost, joined, again];
    callers = [];
    await runUntil('done');
    expect(sets()).toEqual(['2 sends 2', '2 sends 2', '2 sends 2']);
  });

  it('does not treat a report without the retiring version as zero uses', async () => {
    await start({ auto: 'to_disable' });
    for (let round = 0; round < 6; round += 1) await heartbeatAll();
    expect(await phase()).toBe('observe');
    const [a, b] = fleet;
    await hub.wall.advance(WINDOW_MS);
    const of = (uses: ReturnType<typeof zeroes>) => ({
      tokens: [{ secret: 'fleet', counter: COUNTER, uses, samples: [] }],
    });
    await a?.heartbeat(hub, { body: of([{ version: 2, count: 0 }]) });
    await b?.heartbeat(hub, { body: of(zeroes(b)) });
    expect(await blockers()).toEqual(['a quiet_window']);
    await a?.heartbeat(hub, { body: of([{ version: 1, count: 0 }]) });
    expect(await blockers()).toEqual([]);
  });

  it('keeps the quiet period after a clean shutdown, and starts it again after a crash', async () => {
    await start({ auto: 'to_disable' });
    for (let round = 0; round < 5; round += 1) await heartbeatAll();
    const quietSince = () => quietSinceMs(hub.evidence.watch('fleet', 1));
    callers = [newText()];
    const before = quietSince();
    await hub.wall.advance(HOUR_MS);
    await hub.evidence.close();
    hub = await hub.restart();
    expect(quietSince()).toBe(before);
    hub = await hub.restart();
    expect(quietSince()).toBe(hub.clock.now());

    // Zero uses also remain after a clean shutdown.
    const restartedAt = quietSince();
    await hub.wall.advance(HOUR_MS);
    await hub.evidence.close();
    hub = await hub.restart();
    expect(quietSince()).toBe(restartedAt);
  });

  it('is rotated without a rejected request, and its old version is disabled', async () => {
    await start();
    expect(await blockers()).toEqual([
      'a listener_not_probed',
      'b listener_not_probed',
      'replica:local hub_not_probed',
    ]);
    expect(await codeOf(advanceRotation(hub, 'fleet', undefined, operator))).toBe('phase_blocked');
    await heartbeatAll();
    expect(sets()).toEqual(['2+1 sends 1', '2+1 sends 1']);
    expect(await blockers()).toEqual([]);
    expect(await phase()).toBe('accept');
    await advanceRotation(hub, 'fleet', 'accept', operator);
    expect(await codeOf(advanceRotation(hub, 'fleet', 'accept', operator))).toBe('rotation_moved_on');

    await heartbeatAll();
    expect(sets()).toEqual(['2+1 sends 2', '2+1 sends 1']);
    await heartbeatAll();
    expect(sets()).toEqual(['2+1 sends 2', '2+1 sends 2']);
    await heartbeatAll();
    await advanceRotation(hub, 'fleet', 'switch', operator);

    // The hosts sent the old version to the hub before they switched. That needs no fix, only time.
    expect(await blockers()).toEqual(['a quiet_window', 'b quiet_window', 'replica:local quiet_window']);
    await hub.wall.advance(WINDOW_MS);
    await heartbeatAll();
    expect(await blockers()).toEqual([]);
    await advanceRotation(hub, 'fleet', 'observe', operator);

    callers = [newText()];
    await runUntil('done');
    expect(sets()).toEqual(['2 sends 2', '2 sends 2']);
    expect(await accepts(OLD_TOKEN)).toBe(false);
    const versions = await listVersions(hub.db, hub.vault, 'fleet');
    expect(versions.map(({ version, state }) => `${version} ${state}`)).toEqual(['1 disabled', '2 current']);
    expect(
      (await auditOf(hub)).filter((line) => line.startsWith('rotation.')).map((line) => line.split(' ')[0]),
    ).toEqual([
      'rotation.started',
      'rotation.advanced',
      'rotation.batch',
      'rotation.batch',
      'rotation.advanced',
      'rotation.advanced',
      'rotation.advanced',
    ]);
  });
});
