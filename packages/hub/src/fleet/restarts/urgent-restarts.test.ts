/** A host that keeps its restart turn must not keep a revoked token valid on other hosts. */
import { limits } from '@rollcall/core/limits';
import type { TokenFileReport } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { excludeRotation } from '../../operations/rotate/change-rotation.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';

let hub: TestHub;
let honest: TestHost;
let hostile: TestHost;

const waiting = { state: 'unreloaded', problem: 'token_file_restart_waiting' } as const;
const reloaded = { state: 'reloaded' } as const;

function answerTo(host: TestHost, status: Pick<TokenFileReport, 'state' | 'problem'>) {
  const { revision = null } = host.tokens.get('fleet') ?? {};
  const tokenFiles = [{ name: 'api', secret: 'fleet', version: 1, revision, digest: null, ...status }];
  return host.heartbeat(hub, { body: { tokenFiles }, tokens: [] });
}

/** Returns the token files whose programs the host may restart. */
async function beat(...given: Parameters<typeof answerTo>) {
  return (await answerTo(...given)).restart ?? [];
}

/** The hostile host takes the turn, and the honest host waits for it. */
async function start(reason: 'leak' | 'planned', deadlineMs: number | null): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', reason, deadlineMs });
  for (const host of [hostile, honest]) await beat(host, reloaded);
  expect([await beat(hostile, waiting), await beat(honest, waiting)]).toEqual([['api'], []]);
}

async function pass(ms: number): Promise<void> {
  await hub.wall.advance(ms);
  while (await stepRotations(hub));
}

beforeEach(async () => {
  hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token) } });
  [honest, hostile] = [await joinNew(hub, 'honest'), await joinNew(hub, 'hostile')];
  await importToken(hub);
  for (const host of [honest, hostile, honest, hostile]) await beat(host, reloaded);
  await hub.wall.advance(limits.tokenFileReloadTimeoutMaxMs);
});

it('marks a restart as urgent from the deadline, also for the host that has the turn', async () => {
  const failing = { state: 'unreloaded', problem: 'token_file_reload_failed' } as const;
  await start('leak', hub.clock.now() + HOUR_MS);
  expect(await answerTo(hostile, failing)).not.toHaveProperty('urgentRestart');
  await pass(HOUR_MS);
  for (let count = 0; count < 3; count += 1)
    expect(await answerTo(hostile, failing)).toMatchObject({ restart: ['api'], urgentRestart: ['api'] });
});

it('marks a check as urgent if its server accepts a version after the deadline', async () => {
  const listUrgent = async (accepts: number[]) => {
    const { revision = 0 } = honest.tokens.get('fleet') ?? {};
    const at = new Date(hub.clock.now()).toISOString();
    const probe = { secret: 'fleet', revision, accepts, refuses: [], randomRefused: true, at };
    const services = [{ name: 'api-check', secret: 'fleet', check: 'two_versions', probe, usage: null }];
    return (await honest.heartbeat(hub, { body: { tokenFiles: [], services }, tokens: [] })).urgentRestart ?? [];
  };
  await start('leak', hub.clock.now() + HOUR_MS);
  expect(await listUrgent([1])).toEqual([]);
  await pass(HOUR_MS);
  expect([await listUrgent([1]), await listUrgent([2])]).toEqual([['api-check'], []]);
});

it.each(['leak', 'planned'] as const)('restarts without a turn from the deadline of a %s rotation', async (reason) => {
  await start(reason, hub.clock.now() + HOUR_MS);
  await pass(HOUR_MS - 1);
  expect(await beat(honest, waiting)).toEqual([]);
  await pass(1);
  // The first response carries the delivery, and the second one finds the restart still running.
  expect([await beat(honest, waiting), await beat(honest, { state: 'unreloaded' })]).toEqual([['api'], ['api']]);
  // Control: once the program has dropped the old token, it waits for its turn again.
  expect([await beat(honest, reloaded), await beat(honest, waiting)]).toEqual([[], []]);
});

it('restarts without a turn after a hub restart and the start of another rotation', async () => {
  await start('leak', hub.clock.now() + HOUR_MS);
  await pass(HOUR_MS);
  hub = await hub.restart();
  await rotateSecret(hub, { secret: 'fleet' });
  expect(await beat(honest, waiting)).toEqual(['api']);
});

it('names the host that has the turn, and takes the turn from it when it is excluded', async () => {
  await start('planned', null);
  const blockers = async () => (await showRotation(hub, 'fleet')).blockers.filter(({ who }) => who === 'honest');
  const problems = async () => (await showHost(hub, 'honest')).tokenFileProblems;
  expect(await blockers()).toMatchObject([{ code: 'restart_waiting', tokenFile: 'api', waitsFor: 'hostile' }]);
  expect(await problems()).toMatchObject([{ name: 'api', message: expect.stringContaining('hostile') }]);

  await excludeRotation(hub, 'fleet', { exclude: ['hostile'], reason: 'hostile' }, operator);
  expect([await beat(honest, waiting), await beat(hostile, waiting)]).toEqual([['api'], []]);
  expect([await blockers(), await problems()]).toMatchObject([[{ code: 'token_file_not_reloaded' }], []]);
});
