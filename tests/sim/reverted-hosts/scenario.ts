/**
 * A host without an agent lags, switches, follows rollbacks, and is rebuilt with an old token. An attacker uses old tokens in
 * the name of a host with an agent. After each step, the hub must report exactly the hosts that have reverted.
 */
import { addHost, type Hub, showHost } from '@rollcall/hub/parts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import { createWorld, runUntil, setUp } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { SECRET } from '../machines/service.ts';
import { type RunResult, runIn } from '../run.ts';
import type { World } from '../world.ts';

const ROTATIONS_PER_SEED = 3;
const LEGACY = 'legacy-1';
const HEALTHY = 'agent-1';

export function runRevertedHosts(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const world = createWorld(seed, initialHub);
  return runIn(world, seed, async () => {
    await setUp(world, ['agent-1', 'agent-2']);
    await atHub(world, (hub) => addHost(hub, { host: LEGACY, existing: true }, operator));
    for (let to = 2; to <= ROTATIONS_PER_SEED + 1; to += 1) await rotate(world, to);
  });
}

async function rotate(world: World, to: number): Promise<void> {
  const { dice, coverage } = world;
  const from = world.snapshot.currentTokens.get(SECRET) ?? 0;
  const input = { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, auto: 'to_disable' } as const;
  await atHub(world, (hub) => rotations.start(hub, input, operator));
  await runUntil(world, 'the agents have switched', () => phaseOf(world) === 'observe');
  await send(world, from, 'none');
  await send(world, to, 'none');
  if (dice.chance(0.5)) {
    await send(world, from, `${from} after ${to}`);
    coverage.note('a host reverted during a rotation');
    if (dice.chance(0.7)) await send(world, to, 'none');
  }
  if (dice.chance(0.4)) {
    await atHub(world, (hub) => rotations.rollBack(hub, SECRET, 'it was too early', operator));
    await send(world, from, 'none');
    await advanceTo(world, 'rolled_back');
    coverage.note('a host followed a rollback');
    return;
  }
  await advanceTo(world, 'done');
  await send(world, from, `${from} after ${to}`);
  coverage.note('a host reverted after a rotation');
  await call(world, HEALTHY, from);
  await wait(world, 30_000);
  await expectReport(world, HEALTHY, `${from} after ${to}`);
  await send(world, to, 'none');
}

/** The host without an agent sends this version. The hub may restart before the operator looks. */
async function send(world: World, version: number, expected: string): Promise<void> {
  await call(world, LEGACY, version);
  if (world.dice.chance(0.25) && world.hub.stop()) {
    await runUntil(world, 'the hub stops', () => !world.hub.isUp);
    world.hub.start();
    await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
    world.coverage.note('the hub restarted');
  }
  await expectReport(world, LEGACY, expected);
  await expectReport(world, 'agent-2', 'none');
}

async function call(world: World, host: string, version: number): Promise<void> {
  const tokens = [world.snapshot.tokenVersions.get(`${SECRET} ${version}`)?.text ?? ''];
  const request = { from: '10.0.0.7', path: '/v1/whoami', headers: { 'x-rollcall-host': host }, tokens };
  let isDone = false;
  world.record(`a caller sends version ${version} as ${host}`);
  world.receive({ ...request, body: new Uint8Array() }, () => {
    isDone = true;
  });
  await runUntil(world, 'the hub responds', () => isDone);
}

async function expectReport(world: World, host: string, expected: string): Promise<void> {
  const [row] = (await atHub(world, (hub) => showHost(hub, host))).reverted ?? [];
  const found = row === undefined ? 'none' : `${row.version} after ${row.had}${row.verified ? ', verified' : ''}`;
  if (found !== expected) throw new Violation('reverted host', `${host}: expected ${expected}, but found ${found}`);
}

async function advanceTo(world: World, phase: string): Promise<void> {
  for (let tries = 0; phaseOf(world) !== phase; tries += 1) {
    if (tries === 100) throw new Violation('liveness', `the rotation did not reach ${phase}`);
    const advance = (_world: World, hub: Hub) => rotations.advance(hub, SECRET, undefined, operator);
    perform(world, { name: 'token rotation advance', weight: () => 1, perform: advance });
    await wait(world, 20_000);
  }
}

function phaseOf({ snapshot }: World): string | undefined {
  return snapshot.tokenRotations.get(SECRET)?.phase;
}

function wait(world: World, ms: number): Promise<void> {
  const untilMs = world.scheduler.nowMs + ms;
  return runUntil(world, 'time passes', () => world.scheduler.nowMs >= untilMs);
}

async function atHub<T>(world: World, act: (hub: Hub) => Promise<T>): Promise<T> {
  const results: T[] = [];
  world.hub.act('operator', async (hub) => void results.push(await act(hub)));
  await runUntil(world, 'the command ends', () => results.length > 0);
  return results[0] as T;
}
