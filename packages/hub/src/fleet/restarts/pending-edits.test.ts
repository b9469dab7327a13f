/** Hosts run a connected unit, and their heartbeats say whether it has a pending edit. */
import type { ProgramReport } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, operator } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

const pendingEdit = { unit: 'web.service', file: '/etc/web.conf', sinceMs: 86_400_000 };
const edited = { pendingEdit };

/** With `hasList`, each program is behind as soon as its host accepts two versions. No program ever restarts. */
async function start(programs: Partial<ProgramReport>[], hasList = false) {
  const hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token) } });
  onTestFinished(() => hub.close());
  const hosts: Awaited<ReturnType<typeof joinNew>>[] = [];
  for (const at of programs.keys()) hosts.push(await joinNew(hub, `web-${at}`));
  await createSecret(hub, { name: 'api', usedBy: ['all'] }, operator);
  await acceptUnverified(hub, 'api', { code: 'no_service', who: ['all'], inAdvance: true, reason: 'sent' }, operator);
  let hasTurn = false;
  async function beat(at: number, host: (typeof hosts)[number]): Promise<void> {
    const tokenFiles = [...host.tokens.values()].map(({ secret, send, accept, revision }) => {
      const isBehind = programs[at]?.state !== 'stopped' && (hasList ? accept.length > 1 : send !== 1);
      const program = { id: 'unit-1', service: 'web', state: 'up', isBehind, handover: 'closes', budget: '1' };
      return {
        ...{ name: 'web', secret, version: send, revision, digest: null, checksTokens: false },
        ...{ hasList, restartsAtSwitch: !hasList, programs: [{ ...program, ...programs[at] }] },
        ...(isBehind ? { state: 'unreloaded', problem: 'token_file_restart_waiting' } : { state: 'reloaded' }),
      };
    });
    const { turns } = await host.heartbeat(hub, { body: { tokenFiles } as never });
    hasTurn ||= turns?.length === 1;
  }
  async function settle(): Promise<{ phase: string | undefined; hasTurn: boolean }> {
    for (let round = 0; round < 10; round += 1) {
      await hub.wall.advance(500);
      for (const [at, host] of hosts.entries()) await beat(at, host);
      await observeRotations(hub, new AbortController().signal);
      while (await stepRotations(hub));
    }
    return { phase: hub.secrets.rotation('api')?.phase, hasTurn };
  }
  await settle();
  const rotate = async (changes: object = {}): ReturnType<typeof settle> => {
    await rotateSecret(hub, { secret: 'api', auto: 'to_disable', ...changes });
    return settle();
  };
  const accept = () => acceptUnverified(hub, 'api', { code: 'edit_pending', reason: 'tested' }, operator);
  return { hub, settle, rotate, accept };
}

const STOPPED = { phase: 'accept', hasTurn: false };
const RESTARTS = { phase: 'switch', hasTurn: true };

it('stops before the switch until the only instance has restarted with its edit', async () => {
  const programs: Partial<ProgramReport>[] = [edited];
  const { hub, rotate, settle } = await start(programs);
  const item = {
    who: 'web-0',
    code: 'edit_pending',
    place: 'web.service (/etc/web.conf, since 1970-01-02 00:00:00 UTC)',
  };
  expect((await planRotation(hub, 'api')).unverified).toContainEqual(expect.objectContaining(item));
  expect(await rotate()).toEqual(STOPPED);
  expect((await showRotation(hub, 'api')).unverified).toContainEqual(expect.objectContaining(item));
  programs[0] = {};
  expect(await settle()).toEqual(RESTARTS);
});

it.each<[string, Partial<ProgramReport>[], object]>([
  ['a second instance', [edited, edited], RESTARTS],
  ['a stopped second instance', [edited, { state: 'stopped' }], STOPPED],
  ['an instance of another service', [edited, { service: 'other' }], STOPPED],
  ['--restart-unit', [{ pendingEdit: { ...pendingEdit, onlyWarns: true } }], RESTARTS],
  ['an impossible time', [{ pendingEdit: { ...pendingEdit, sinceMs: Number.MAX_SAFE_INTEGER } }], STOPPED],
])('judges an edit with %s', async (_what, programs, expected) => {
  expect(await (await start(programs)).rotate()).toEqual(expected);
});

it.each([false, true])('does not wait before a deadline (list: %s)', async (hasList) => {
  const { hub, rotate } = await start([edited], hasList);
  expect(await rotate({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS })).toMatchObject({ hasTurn: true });
});

it('lets an acceptance cover this edit, and no later one', async () => {
  const programs: Partial<ProgramReport>[] = [edited];
  const { rotate, settle, accept } = await start(programs);
  await rotate();
  await accept();
  programs[0] = { pendingEdit: { ...pendingEdit, sinceMs: 2 * pendingEdit.sinceMs } };
  expect(await settle()).toEqual(STOPPED);
  await accept();
  expect(await settle()).toEqual(RESTARTS);
});

it('grants the turn in accept to one of two programs with a list and an edit', async () => {
  expect(await (await start([edited, edited], true)).rotate()).toEqual({ phase: 'accept', hasTurn: true });
});

it('withholds the turn in accept from a program with a list, until its edit is accepted', async () => {
  const { rotate, settle, accept } = await start([edited], true);
  expect(await rotate()).toEqual(STOPPED);
  await accept();
  expect(await settle()).toEqual({ phase: 'accept', hasTurn: true });
});
