/** Rotations of a shared token with real processes: blocked, rolled back, and ended by a deadline. */
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { acceptedBy, type Callers, refusedOf, startCallers } from './harness/token-callers.ts';
import { createTokenFleet, hosts, listening, type TokenFleet, verifierNames } from './harness/token-fleet.ts';
import { during } from './harness/wait-until.ts';

const quietWindowMs = 3_000;
const TEST_MS = 180_000;
/** The verifiers that restart during the rotation. */
const restarted = ['a', 'replica:local'];

let world: TokenFleet;
/** Runs throughout all tests, with the current token from each host's file. */
let valid: Callers;

beforeAll(async () => {
  world = await createTokenFleet(`${quietWindowMs}ms`);
  const tokens = Object.fromEntries(hosts.map((host) => [host, () => world.tokenToSend(host)]));
  valid = startCallers(tokens, targets());
}, TEST_MS);
afterAll(async () => {
  await valid?.stop();
  await world?.fleet.close();
});

describe('a forgotten cron job', () => {
  it('blocks disable and is listed by address; counters lost in a crash block it too', {
    timeout: TEST_MS,
  }, async () => {
    const { fleet, first } = world;
    let tokenToSend = () => first;
    const cron = startCallers(
      { cron: () => tokenToSend() },
      targets({ localAddress: '127.0.0.23', userAgent: 'cron-job' }).filter(({ name }) => name === 'b'),
      200,
    );
    await world.start({ auto: 'to_disable' });
    await world.waitForPhase('observe');
    const held = await fleet.waitUntil('only the cron job blocks the phase', async () => {
      const status = await world.rotation();
      return isUsedAt(status, 'b') && status.blockers.length === 1 && status;
    });
    expect(held.blockers[0]).toMatchObject({ address: '127.0.0.23', userAgent: 'cron-job' });
    expect(held.oldUses.sources).toContainEqual(
      expect.objectContaining({ address: '127.0.0.23', userAgent: 'cron-job', verifier: 'b', route: '/v1/echo' }),
    );
    const refused = await fleet.rollcall('rotation', 'advance', 'fleet');
    expect([refused.code, refused.stdout]).toEqual([3, expect.stringContaining('127.0.0.23')]);
    // The quiet window never passes while the job sends the old token.
    await during(quietWindowMs + 1_000, async () => {
      const { rotation, blockers } = await world.rotation();
      expect([rotation.phase, blockers.length > 0]).toEqual(['observe', true]);
    });

    // Control: fixing the job unblocks the phase.
    tokenToSend = () => world.tokenToSend('c');
    await world.waitUntilUnblocked();
    expect((await world.rotation()).rotation.phase).toBe('observe');

    // A clean stop preserves the counters and the quiet window.
    await world.agent('a').kill('SIGTERM');
    await fleet.hub().kill('SIGTERM');
    world.startAgent('a');
    await fleet.startHub();
    const resetByStop: string[] = [];
    await fleet.waitUntil('both have reported again', async () => {
      const status = await world.rotation();
      resetByStop.push(...restarted.filter((verifier) => isUsedAt(status, verifier)));
      return status.blockers.length === 0;
    });
    expect(resetByStop).toEqual([]);

    // A kill loses counts, and unknown usage must not count as zero.
    await world.agent('a').kill('SIGKILL');
    await fleet.hub().kill('SIGKILL');
    world.startAgent('a');
    await fleet.startHub();
    const resetByKill = new Set<string>();
    await fleet.waitUntil('both quiet windows restart', async () => {
      const status = await world.rotation();
      for (const verifier of restarted) if (isUsedAt(status, verifier)) resetByKill.add(verifier);
      return resetByKill.size === restarted.length;
    });
    expect((await fleet.askRaw('POST', '/v1/rotations/fleet/advance', {})).json()['code']).toBe('phase_blocked');
    await world.waitUntilUnblocked();

    await world.advance();
    await world.waitForPhase('done');
    await assertOnly(world.tokenToSend('c'), first);
    const status = await world.fleet.rollcall('status');
    expect(status.stdout).toMatch(/^callers +test at 127\.0\.0\.1 .*disabled.*`rollcall secret show fleet`/ms);
    expect((await world.fleet.rollcall('secret', 'show', 'fleet')).stdout).toContain('test at 127.0.0.1 was refused');
    expect(refusedOf(await cron.stop())).toEqual([]);
    assertNoRefusals();
  });
});

describe('two operators', () => {
  it('who start or advance concurrently get one success and one conflict', {
    timeout: TEST_MS,
  }, async () => {
    const starts = await both(() => world.fleet.askRaw('POST', '/v1/rotations', { secret: 'fleet' }));
    expect(starts).toEqual([
      [200, undefined],
      [409, 'rotation_running'],
    ]);
    const { rotations } = await world.fleet.ask<{ rotations: { secret: string; phase: string }[] }>(
      'GET',
      '/v1/rotations',
    );
    const running = rotations.filter(({ secret, phase }) => secret === 'fleet' && phase !== 'done');
    expect(running).toHaveLength(1);
    expect((await world.versions()).map(({ state }) => state)).toEqual(['disabled', 'current', 'next']);

    await world.waitUntilUnblocked();
    const body = { from: 'accept' };
    expect(await both(() => world.fleet.askRaw('POST', '/v1/rotations/fleet/advance', body))).toEqual([
      [200, undefined],
      [409, 'rotation_moved_on'],
    ]);
    expect((await world.rotation()).rotation.phase).toBe('switch');
  });
});

describe('a rotation that is rolled back', () => {
  it('returns switched hosts to the old version without rejecting a request', {
    timeout: TEST_MS,
  }, async () => {
    const { fleet } = world;
    const back = (await world.rotation()).rotation.from;
    const switched = await fleet.waitUntil('one host has switched', async () => {
      const found = hosts.find((host) => world.tokenToSend(host) === world.newest(host));
      return (await world.rotation()).progress.proven > 0 && found;
    });
    const given = world.tokenToSend(switched);
    const rollback = await fleet.rollcall('rotation', 'rollback', 'fleet', '--reason', 'not today', '--yes', '--json');
    expect([rollback.code, rollback.stderr]).toEqual([0, '']);
    await world.waitForPhase('rolled_back');
    await fleet.waitUntil('each sends the old one again', async () => {
      const statuses = await Promise.all(hosts.map((host) => fleet.agentStatus(host)));
      return statuses.every(({ tokens }) => tokens?.[0]?.sends === back && tokens[0].accepts.length === 1);
    });
    await fleet.waitUntil('its token file is updated', () => world.tokenToSend(switched) !== given);
    await assertOnly(world.tokenToSend(switched), given);
    assertNoRefusals();
  });
});

describe('an attacker who keeps sending the old token', () => {
  it('is rejected everywhere within a heartbeat of the deadline, and the rotation ends', {
    timeout: TEST_MS,
  }, async () => {
    const { fleet } = world;
    const stolen = world.tokenToSend('a');
    const attacker = startCallers(
      { attacker: () => stolen },
      targets({ localAddress: '127.0.0.66', userAgent: 'attacker' }),
      20,
    );
    const deadline = new Date(Date.now() + 600_000).toISOString();
    expect((await fleet.askRaw('POST', '/v1/rotations', { secret: 'fleet', reason: 'leak' })).json()['code']).toBe(
      'deadline_missing',
    );
    await world.start({ reason: 'leak', deadline, auto: 'all' });
    await world.waitForPhase('observe');
    await during(quietWindowMs + 1_000, async () => {
      const { rotation, blockers } = await world.rotation();
      expect([rotation.phase, blockers.length > 0]).toEqual(['observe', true]);
    });

    const shortened = await fleet.rollcall('rotation', 'set-deadline', 'fleet', '--until', '2s', '--yes', '--json');
    expect([shortened.code, shortened.stderr]).toEqual([0, '']);
    const until = Date.parse((await world.rotation()).rotation.terms?.deadline ?? '');
    await fleet.waitUntil('the deadline has passed', async () => {
      const { phase } = (await world.rotation()).rotation;
      return phase === 'disable' || phase === 'done';
    });
    const dropped = new Map<string, number>([['hub', until]]);
    for (const host of listening) {
      const before = await heartbeatsOf(host);
      // One heartbeat may already have been in flight.
      await fleet.waitUntil(`${host} has sent a new heartbeat`, async () => (await heartbeatsOf(host)) >= before + 2);
      dropped.set(host, Date.now());
    }
    await world.waitForPhase('done');
    await assertOnly(world.tokenToSend('a'), stolen);
    const lateAt = (name: string) =>
      attacker.calls().filter((call) => call.to === name && call.startedAtMs > (dropped.get(name) ?? 0));
    await fleet.waitUntil('the attacker has retried every verifier', () =>
      [...dropped.keys()].every((name) => lateAt(name).some(({ status }) => status !== undefined)),
    );
    const tried = await attacker.stop();
    for (const name of dropped.keys()) {
      const late = lateAt(name);
      expect([name, new Set(late.map(({ status }) => status))]).toEqual([name, new Set([401])]);
      // Control: the stolen token worked before the deadline.
      expect(acceptedBy(tried, name)).toBeGreaterThan(10);
    }
    assertNoRefusals();
  });
});

function targets(as: Parameters<TokenFleet['ask']>[2] = {}) {
  return verifierNames.map((name) => ({ name, ask: (token: string) => world.ask(name, token, as) }));
}

/** Whether this verifier's quiet window is still running. */
function isUsedAt({ blockers }: RotationStatus, verifier: string): boolean {
  return blockers.some(({ who, code }) => who === verifier && /^(?:old_version_used|quiet_window)$/.test(code));
}

async function heartbeatsOf(host: string): Promise<number> {
  return (await world.fleet.agentStatus(host)).heartbeats['ok'] ?? 0;
}

async function assertOnly(accepted: string, refused: string): Promise<void> {
  expect(accepted).not.toBe(refused);
  for (const name of verifierNames) {
    expect([name, await world.ask(name, accepted)]).toEqual([name, 200]);
    expect([name, await world.ask(name, refused)]).toEqual([name, 401]);
  }
}

function assertNoRefusals(): void {
  expect(refusedOf(valid.calls())).toEqual([]);
  for (const name of verifierNames) expect(acceptedBy(valid.calls(), name)).toBeGreaterThan(50);
}

/** Sorts the results, because either request may win. */
async function both(act: () => Promise<{ status: number; json: () => Record<string, unknown> }>) {
  const answers = await Promise.all([act(), act()]);
  return answers
    .map((answer) => [answer.status, answer.json()['code']])
    .sort(([one], [other]) => Number(one) - Number(other));
}
