/** Rotations that pass accepted risks, and that survive a service which loses the new version. */
import type { ServiceReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { changeVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { writePolicy } from '../schedule/policies.ts';
import { acceptUnverified } from './accept-unverified.ts';
import { excludeRotation, pauseRotation, resumeRotation } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { planRotation } from './plan.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from './rotation.fixture.ts';
import { rollBackRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

const heartbeatMs = 10_000;
let hub: TestHub;
let hosts: TestHost[];
/** The verifier that has only version 1. */
let stale: string | undefined;
let changes: Partial<ServiceReport>;

beforeEach(async () => {
  [stale, changes] = [undefined, {}];
  hub = await createTestHub({
    settings: { quietWindowMs: 10 * heartbeatMs, heartbeatMs },
    ask: {
      replica: (token) => probeHub(hub, token),
      url: async (_, token) => (stale === 'verifier:billing' && token !== OLD_TOKEN ? 'refused' : probeHub(hub, token)),
    },
  });
  hosts = [await joinNew(hub, 'a'), await joinNew(hub, 'b')];
  await importToken(hub);
  await setUnattended(true);
  await rounds(2);
});

function apiOf(host: TestHost): ServiceReport {
  const { revision = 0, accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  const known = [...accept, ...refuse].map(({ version }) => version);
  const accepts = stale === `${host.id}/api` ? [1] : accept.map(({ version }) => version);
  const refuses = known.filter((version) => !accepts.includes(version));
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  const uses = known.map((version) => ({ version, count: 0 }));
  const usage = { secret: 'fleet', counter: 'A'.repeat(22), uses, samples: [] };
  return { name: 'api', secret: 'fleet', probe, usage, ...changes };
}

async function rounds(times: number): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    for (const host of hosts) await host.heartbeat(hub, { body: { services: [apiOf(host)] } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function reach(phase: string): Promise<void> {
  for (let round = 0; round < 40 && (await state())[0] !== phase; round += 1) await rounds(1);
  expect(await state()).toContain(phase);
}

async function state(): Promise<string[]> {
  const { rotation, blockers } = await showRotation(hub, 'fleet');
  const blocked = blockers.filter(({ verdict }) => verdict === 'blocked');
  return [rotation.phase, ...blocked.map(({ who, code }) => `${who} ${code}`)];
}

async function rotateTo(phase: string): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
  await reach(phase);
}

const setUnattended = (unattended: boolean) =>
  commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended }, operator));
const sends = () => hosts.map(({ tokens }) => tokens.get('fleet')?.send);
const pause = async () => (await showRotation(hub, 'fleet')).rotation.pausedBecause;
const audited = async (action: string) => (await auditOf(hub)).filter((line) => line.startsWith(action)).length;
const accept = (code: string, scope: string, undo = false) =>
  acceptUnverified(hub, 'fleet', { code, who: [scope], inAdvance: true, reason: 'known', undo }, operator);

describe('a risk that is accepted in advance', () => {
  it('covers later hosts and rotations until it is withdrawn', async () => {
    for (const code of ['usage_unreported', 'log_truncated', 'log_truncated']) await accept(code, 'service:api');
    expect(await audited('secret.unverified_accepted')).toBe(2);
    changes = { usage: null, gaps: [{ code: 'usage_incomplete' }, { code: 'log_truncated', place: '/var/log/api' }] };
    await rotateTo('done');
    hosts.push(await joinNew(hub, 'c'));
    await rounds(3);
    const listed = { who: ['service:api'], inAdvance: true };
    expect(await planRotation(hub, 'fleet')).toMatchObject({ blockers: [], acceptances: [listed, listed] });
    await rotateTo('done');
    await accept('usage_unreported', 'service:api', true);
    await rotateTo('observe');
    expect(await state()).toContain('c/api usage_unreported');
  });

  it('hides no service that stops reporting, and no caller', async () => {
    expect(await codeOf(accept('caller_not_switched', 'all'))).toBe('risk_invalid');
    await accept('usage_unreported', 'all');
    await rotateTo('observe');
    changes = { usage: null };
    await rounds(12);
    expect(await state()).toEqual(['observe', 'a/api usage_unreported', 'b/api usage_unreported']);
  });
});

describe('a service whose pods are killed', () => {
  /** Each kill comes in the first half of the quiet window. */
  async function kill(times: number, { hours = 1, isUsed = false } = {}): Promise<void> {
    for (let at = 0; at < times; at += 1) {
      const uses = [1, 2].map((version) => ({ version, count: isUsed ? at : 0 }));
      const usage = { secret: 'fleet', counter: 'A'.repeat(22), session: `${at}`.padEnd(22, 'A'), uses, samples: [] };
      changes = { usage, gaps: [{ code: 'pods_lost', place: 'pod/api-1', ...(hours > 0 && { count: hours }) }] };
      await rounds(4);
    }
  }
  const calls = async (): Promise<string[]> =>
    (await listNotices(hub, 0))
      .filter(({ causes }) => causes?.some(({ afterMs }) => afterMs < Infinity))
      .map(({ text }) => text);

  beforeEach(() => rotateTo('observe'));

  it('needs nobody for one restart of the window', async () => {
    await kill(1);
    expect([(await showRotation(hub, 'fleet')).unverified, await calls()]).toEqual([[], []]);
    await reach('done');
  });

  it('calls a person if the window keeps restarting, and continues once the kills end', async () => {
    await kill(5);
    expect(await state()).toEqual(['observe']);
    expect(await calls()).toEqual([expect.stringContaining('a/api (pods_lost)')]);
    await reach('done');
  });

  it.each([
    [{}, 'done'],
    [{ isUsed: true }, 'observe'],
    [{ hours: 0 }, 'observe'],
  ])('with the risk accepted and %j, reaches %s', async (options, phase) => {
    await accept('pods_lost', 'service:api');
    await kill(6, options);
    expect(await state()).toContain(phase);
  });
});

describe('a service that loses the new version', () => {
  async function lose(verifier: string): Promise<void> {
    await rotateTo('observe');
    expect(sends()).toEqual([2, 2]);
    stale = verifier;
    await reach('switch');
    await rounds(8);
    expect(sends()).toEqual([1, 1]);
  }

  it.each(['b/api', 'verifier:billing'])('returns hosts once, until %s is fixed', async (verifier) => {
    const add = { name: 'billing', url: 'https://billing.example/', header: 'X-Node-Token' };
    await changeVerifiers(hub, 'fleet', { add }, operator);
    await accept('usage_unreported', 'verifier:billing');
    await lose(verifier);
    expect(await state()).toEqual(['switch', `${verifier} version_rejected`]);
    expect(await pause()).toMatchObject({ refusedBy: verifier });
    const text = expect.stringMatching(`switched its hosts back.*${verifier}`);
    expect(await listNotices(hub, 0)).toMatchObject([{ text, data: { reason: 'paused' } }]);
    stale = undefined;
    await reach('done');
    expect([sends(), await audited('rotation.returned')]).toEqual([[2, 2], 1]);
  });

  it('lets an operator hold the return, and roll back', async () => {
    await lose('b/api');
    await pauseRotation(hub, 'fleet', 'freeze', operator);
    stale = undefined;
    await rounds(6);
    expect(sends()).toEqual([1, 1]);
    await resumeRotation(hub, 'fleet', operator);
    expect(await pause()).toMatchObject({ refusedBy: 'b/api' });
    await rollBackRotation(hub, 'fleet', 'later', operator);
    expect(await state()).toEqual(['reverting']);
  });

  it.each([false, true])('does not keep hosts on a version that leaks (paused: %s)', async (isPaused) => {
    await lose('b/api');
    if (isPaused) await pauseRotation(hub, 'fleet', 'freeze', operator);
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + 30 * heartbeatMs });
    await reach('done');
    expect([sends(), await probeHub(hub, OLD_TOKEN)]).toEqual([[3, 3], 'refused']);
  });
});

it('ends the pause for a host that is no longer awaited, if the secret is unattended', async () => {
  await setUnattended(false);
  await rotateTo('switch');
  await hosts.shift()?.heartbeat(hub, { body: { refused: [{ secret: 'fleet', reason: 'disk_full' }] } });
  await rounds(1);
  await excludeRotation(hub, 'fleet', { exclude: ['a'], reason: 'gone' }, operator);
  await rounds(1);
  expect(await pause()).toEqual({ host: 'a', problem: 'disk_full' });
  await setUnattended(true);
  await reach('done');
});
