import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { enableVersion, endEnabledVersion } from '../manage-secrets/disabled-versions.ts';
import { startRehearsal } from '../schedule/rehearse.ts';
import { excludeRotation, pauseRotation, resumeRotation, setDeadline } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { importToken, probeHost, probeHub, rotateSecret } from './rotation.fixture.ts';
import { rollBackRotation, stepRotation } from './rotation.ts';

const ROUND_MS = 10_000;
const DEADLINE_MS = 40 * ROUND_MS;
let hub: TestHub;
let fleet: TestHost[];
let asleep: string[];
/** Every value that a host has received. */
let received: Set<string>;

beforeEach(async () => {
  asleep = [];
  received = new Set();
  hub = await createTestHub({
    settings: { quietWindowMs: 3 * ROUND_MS, heartbeatMs: ROUND_MS },
    ask: { replica: (token) => probeHub(hub, token), host: ({ host }, token) => probeHost(fleet, host, token) },
  });
  fleet = [await joinNew(hub, 'a', '127.0.0.1:1'), await joinNew(hub, 'b')];
  await importToken(hub);
  await round();
  return () => hub.close();
});

const newest = () => readRotation(hub, hub.db, 'fleet');
const plan = () => rotateSecret(hub, { secret: 'fleet', auto: 'all' });
const rehearse = () => startRehearsal(hub, { secret: 'fleet' }, operator);
const leak = (exclude: string[] = []) =>
  rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + DEADLINE_MS, exclude });
const accepted = async (tokens: readonly string[]) =>
  (await Promise.all(tokens.map((token) => probeHub(hub, token)))).includes('accepted');

/** Heartbeats, probes and one step. Afterward, every verifier must accept what each online host sends. */
async function round(): Promise<void> {
  await hub.wall.advance(ROUND_MS);
  await hub.replicas.renew();
  await hub.secrets.catchUp();
  await hub.registry.catchUp();
  const online = fleet.filter(({ id }) => !asleep.includes(id));
  for (const host of [...online, ...online]) {
    const uses = (host.tokens.get('fleet')?.accept ?? []).map(({ version }) => ({ version, count: 0 }));
    const tokens = [{ secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] }];
    await host.heartbeat(hub, { body: host.id === 'a' ? { tokens } : {} });
    for (const { version } of host.tokens.get('fleet')?.accept ?? [])
      received.add(host.tokenText('fleet', version) ?? '');
  }
  await observeRotations(hub, new AbortController().signal);
  await stepRotation(hub, 'fleet');
  for (const host of online) {
    const token = host.tokenText('fleet') ?? '';
    expect([await probeHub(hub, token), await probeHost(fleet, 'a', token)]).toEqual(['accepted', 'accepted']);
  }
}

async function runUntil(phase: string): Promise<void> {
  for (let rounds = 0; rounds < 45 && (await newest()).phase !== phase; rounds += 1) await round();
  expect((await newest()).phase).toBe(phase);
}

const steps: Readonly<Record<string, () => Promise<unknown>>> = {
  plan,
  leak,
  rehearse,
  round,
  rollback: () => rollBackRotation(hub, 'fleet', 'too early', operator),
  pause: () => pauseRotation(hub, 'fleet', 'lunch', operator),
  enable: () => enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator),
};

/** Each word is a step, or a phase to wait for. */
async function reach(state: string): Promise<void> {
  for (const word of state.split(' ')) await (steps[word]?.() ?? runUntil(word));
}

it.each([
  ['round', 'start'],
  ['plan round', 'set-deadline'],
  ['plan', 'start'],
  ['plan pause round', 'start'],
  ['plan switch round pause', 'set-deadline'],
  ['plan observe', 'set-deadline'],
  ['plan disable', 'start'],
  ['plan disable pause', 'start'],
  ['plan done enable round', 'start'],
  ['plan observe rollback', 'start'],
  ['plan observe rollback pause round', 'start'],
  ['plan observe rollback withdrawing', 'start'],
  ['plan observe rollback rolled_back', 'start'],
  ['rehearse observe', 'start'],
  ['rehearse observe plan', 'set-deadline'],
  ['leak', 'set-deadline'],
  ['leak disable', 'start'],
  ['plan observe rollback leak', 'set-deadline'],
])('after "%s", %s ends every version that may have leaked, and no host is refused', async (state, way) => {
  await reach(state);
  const leaked = [...received];
  expect(await codeOf(leak())).toBe(way === 'start' ? 'done' : 'rotation_running');
  if (way === 'set-deadline') {
    if ((await newest()).pausedBecause !== null) await resumeRotation(hub, 'fleet', operator);
    const input = { untilMs: hub.clock.now() + DEADLINE_MS / 2, exclude: [] };
    await setDeadlineOnceSwitched(input);
    await runUntil('disable');
    await leak();
  }
  const { terms } = await newest();
  await runUntil('disable');
  expect(hub.clock.now()).toBeLessThanOrEqual((terms.deadlineMs ?? 0) + ROUND_MS);
  expect(await accepted(leaked)).toBe(false);
  await runUntil('done');
  for (let version = 1; version < (await newest()).to; version += 1) {
    expect(await codeOf(enableVersion(hub, 'fleet', { version, forMs: 1 }, operator))).toBe('version_leaked');
  }
});

/** The hub names the hosts that have not switched yet. Waiting for them keeps them out of `--exclude`. */
async function setDeadlineOnceSwitched(input: Parameters<typeof setDeadline>[2]): Promise<void> {
  for (let rounds = 0; rounds < 10; rounds += 1) {
    if ((await codeOf(setDeadline(hub, 'fleet', input, operator))) !== 'would_strand') return;
    await round();
  }
}

it('names a host that fell asleep with the version of the rollback, before it changes anything', async () => {
  await reach('plan observe');
  asleep = ['b'];
  await reach('rollback round round round round round round');
  await expect(leak()).rejects.toMatchObject({ code: 'would_strand', details: { hosts: ['b'] } });
  const { id, phase } = await newest();
  expect([phase, await leak(['b'])]).toMatchObject(['reverting', { from: 1, to: 3, supersedes: id }]);
  await runUntil('observe');
});

it('accepts the version of the rollback while a program sends it, until halfway to the deadline', async () => {
  await reach('plan observe');
  const token = fleet[1]?.tokenText('fleet') ?? '';
  const program = { address: '10.0.0.9', userAgent: 'worker/1', host: null, verifier: 'replica:local' };
  const call = (version: number) => hub.callers.note('fleet', { ...program, version, atMs: hub.clock.now() });
  await reach('rollback');
  call(2);
  await leak();
  for (let elapsedMs = 0; elapsedMs < DEADLINE_MS / 2; elapsedMs += ROUND_MS) {
    expect(await accepted([token])).toBe(true);
    call(2);
    await round();
  }
  expect(await accepted([token])).toBe(false);
  await runUntil('observe');
});

it.each([
  ['plan observe', 'rollback leak', 'returns'],
  ['plan observe', 'rollback leak', 'is excluded'],
  ['rehearse observe', 'plan', 'returns'],
])('after "%s %s", secret disable is refused until the last host %s', async (before, after, way) => {
  await reach(before);
  const token = fleet[1]?.tokenText('fleet') ?? '';
  asleep = ['b'];
  await reach(`${after} round pause`);
  const disable = () => endEnabledVersion(hub, 'fleet', 2, operator);
  await expect(disable()).rejects.toMatchObject({ code: 'would_strand', details: { hosts: ['b'] } });
  expect(await accepted([token])).toBe(true);
  if (way === 'returns') asleep = [];
  else await excludeRotation(hub, 'fleet', { exclude: ['b'], reason: 'in repair' }, operator);
  await round();
  await disable();
  expect(await accepted([token])).toBe(false);
});
