/**
 * Rotations of an unattended secret among pods and weekly jobs, with restarts of services, agents and the hub. No operator advances or
 * accepts anything. Every rotation must end, and no service may refuse a caller that the hub has seen before.
 */
import { changePolicy } from '@rollcall/hub/internal/simulator';
import { type Hub, showRotation } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import type { InitialHub } from '../init-hub.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { SECRET } from '../machines/service.ts';
import { type RunResult, runIn } from '../run.ts';
import { tokenToSend } from '../token-ledger.ts';
import type { World } from '../world.ts';
import { scheduleFaults } from './restarts.ts';
import { createWorld, runUntil, setUp, WINDOW_MS } from './scenario.ts';

const WEEK_MS = 3 * WINDOW_MS;
const POLL_MS = 10_000;

interface Program {
  readonly name: string;
  readonly machine: AgentMachine;
  address: string;
  /** The copy that a forgotten job sends. */
  copy?: string | undefined;
}

export function runUnattended(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const world = createWorld(seed, initialHub);
  const { dice, scheduler, coverage } = world;
  return runIn(world, seed, async () => {
    await setUp(world);
    world.hub.act('setup', (hub) => changePolicy(hub, SECRET, { set: { unattended: true } }, operator));
    const programs = [startPod(world), startJob(world, '10.2.0.1', false), startJob(world, '10.2.0.2', true)];
    let from = 1;
    let startMs = scheduler.nowMs + WEEK_MS + dice.between(2 * WINDOW_MS, WEEK_MS);
    repeat(world, 0, POLL_MS, () => {
      supervise(world);
      if (scheduler.nowMs >= startMs) world.hub.act('operator', (hub) => watch(world, hub, from, programs));
    });
    for (; from <= 2; from += 1) {
      await runUntil(world, 'the rotation is due', () => scheduler.nowMs >= startMs);
      scheduleFaults(world, WINDOW_MS);
      const isDone = (): boolean => world.snapshot.tokenVersions.get(`${SECRET} ${from}`)?.state === 'disabled';
      await runUntil(world, `the rotation of version ${from} finishes`, isDone);
      if (programs.some(({ copy }) => copy !== undefined))
        throw new Violation('known caller', 'a weekly job was cut off');
      coverage.note('a rotation finished');
      startMs = scheduler.nowMs + dice.below(WINDOW_MS);
    }
  });
}

function repeat(world: World, inMs: number, everyMs: number, act: () => void): void {
  const run = (): void => {
    act();
    world.scheduler.after(everyMs, 'a program', run);
  };
  world.scheduler.after(inMs, 'a program', run);
}

function call(world: World, { machine, name, address, copy }: Program): void {
  if (machine.service?.call(copy ?? tokenToSend(machine, SECRET) ?? '', address, name) === 401)
    world.fail(new Violation('known caller', `${machine.name} refused ${name} at ${address}`));
}

/** Restarts under a new address whenever its token changes. */
function startPod(world: World): Program {
  const pod: Program = { name: 'shop/1', machine: world.dice.pick([...world.agents.values()]), address: '' };
  const tokens = new Set<string | undefined>();
  repeat(world, POLL_MS, 5_000, () => {
    pod.address = `10.1.0.${tokens.add(tokenToSend(pod.machine, SECRET)).size}`;
    call(world, pod);
  });
  return pod;
}

function startJob(world: World, address: string, isForgotten: boolean): Program {
  const { dice } = world;
  const machine = dice.pick([...world.agents.values()]);
  const name = dice.pick(['shop/1', `job-${address}`]);
  const job: Program = { name, machine, address, copy: isForgotten ? tokenToSend(machine, SECRET) : undefined };
  const firstMs = dice.between(POLL_MS, WINDOW_MS);
  for (let n = dice.pick([1, 4]); n > 0; n -= 1) repeat(world, firstMs + n * 7_000, WEEK_MS, () => call(world, job));
  return job;
}

/** Starts the rotation as a schedule would, and fixes a job once the status blames it. */
async function watch(world: World, hub: Hub, from: number, programs: readonly Program[]): Promise<void> {
  if (world.snapshot.tokenRotations.get(SECRET)?.from_version !== from) {
    const input = { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, auto: 'all' } as const;
    perform(world, {
      name: 'token rotation start',
      weight: () => 1,
      perform: (_world, current) => rotations.start(current, input, operator),
    });
    return;
  }
  const { blockers, unverified = [] } = await showRotation(hub, SECRET);
  if (blockers.length === 0 && unverified.some(({ until }) => until !== undefined))
    world.coverage.note('only an awaited caller held a rotation');
  for (const program of programs) {
    if (program.copy === undefined || !blockers.some(({ address }) => address === program.address)) continue;
    program.copy = undefined;
    world.coverage.note('a weekly job was fixed');
  }
}
