/**
 * A rotation with faults in wake-ups. Those that arrive make it fast, lost ones only delay it, and forged ones cause
 * nothing but a bounded number of heartbeats. No service may refuse a host meanwhile.
 */
import { createSecret } from '@rollcall/hub/parts';
import { addNew, operator } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createDice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import { callWithTokenFile, runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs, type WakeupFaults } from '../knobs.ts';
import { integrations, SECRET, Service } from '../machines/service.ts';
import { type RunResult, repeat, runIn } from '../run.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';

const HOSTS = Array.from({ length: 8 }, (_, index) => `agent-${index + 1}`);
const HEARTBEAT_MS = 30_000;
const FLOOD = { forMs: 10_000, everyMs: 20, mostHeartbeats: 35 };

const fates: readonly (readonly [string, WakeupFaults])[] = [
  ['arrived', { lost: 0, repeated: 0, forged: 0 }],
  ['were repeated and forged', { lost: 0, repeated: 1, forged: 0.5 }],
  ['were all lost', { lost: 1, repeated: 0, forged: 0 }],
  ['met every fault', { lost: 0.3, repeated: 0.3, forged: 0.3 }],
];

export function runWakeups(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const dice = createDice(`${seed} wake-ups`);
  const [fate, wakeups] = fates[Number(seed) % fates.length] ?? dice.pick(fates);
  const calm = { lost: 0, late: 0, doubled: 0, slow: 0, latencyMs: 20, hubTimerLateMs: 1_000, wrongClocks: false };
  const knobs = { ...drawKnobs(dice), ...calm, wakeups, heartbeatMs: HEARTBEAT_MS, gracePeriodMs: 600_000 };
  const unused = { callEveryMs: 0, forgottenEveryMs: 0, operatorEveryMs: 0, imports: false };
  const tokens = new TokenWorld(dice, { secrets: [SECRET], quietWindowMs: 600_000, ...unused });
  for (const host of HOSTS) tokens.kinds.set(host, 'neither');
  const world = new World(dice, knobs, initialHub, tokens);
  return runIn(world, seed, async () => {
    await setUp(world);
    await flood(world);
    const intervals = (await rotate(world)) / HEARTBEAT_MS;
    // Without wake-ups, the delivery and each of the five batches may wait for a heartbeat. That is the control.
    const fewest = wakeups.lost === 1 ? 1 : 0;
    const most = wakeups.lost === 0 ? 1 : 8;
    if (intervals < fewest || intervals > most)
      throw new Violation('wake-ups', `they ${fate}, and the rotation took ${intervals} intervals`);
    world.coverage.note(`hosts switched while wake-ups ${fate}`);
  });
}

async function setUp(world: World): Promise<void> {
  const machines = HOSTS.map((host) => world.addMachine(host, host));
  for (const one of machines) one.service = new Service(world.dice.pick(integrations), world.scheduler, one.clock);
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  world.hub.act('setup', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    await createSecret(hub, { name: SECRET, usedBy: ['all'] }, operator);
    for (const host of HOSTS) await addNew(world, hub, host);
  });
  await runUntil(world, 'all hosts have the token', () => machines.every((one) => one.tokensToSend.has(SECRET)));
}

async function flood(world: World): Promise<void> {
  const { scheduler, dice, agents } = world;
  // The first host still has to replace its key, which changes its assignments.
  const machine = dice.pick([...agents.values()].slice(1));
  const { applied } = machine;
  const seq = machine.state?.seq ?? 0;
  for (let inMs = 0; inMs < FLOOD.forMs; inMs += FLOOD.everyMs)
    scheduler.after(inMs, 'a forged wake-up', () => machine.wake());
  const untilMs = scheduler.nowMs + FLOOD.forMs;
  await runUntil(world, 'the flood ends', () => scheduler.nowMs >= untilMs);
  const sent = (machine.state?.seq ?? 0) - seq;
  const results = [...(machine.state?.heartbeats.keys() ?? [])].join();
  if (sent < 10 || sent > FLOOD.mostHeartbeats || results !== 'ok')
    throw new Violation('wake-ups', `a flood caused ${sent} heartbeats with the results ${results}`);
  if (machine.applied !== applied) throw new Violation('wake-ups', 'a flood changed the assignments of a host');
}

/** Returns the time until all hosts have switched. */
async function rotate(world: World): Promise<number> {
  const startedAtMs = world.scheduler.nowMs;
  const input = { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, auto: 'to_disable' } as const;
  repeat(
    world,
    'a call',
    () => 200,
    () => callWithTokenFile(world),
  );
  world.hub.act('operator', async (hub) => void (await rotations.start(hub, input, operator)));
  await runUntil(
    world,
    'all hosts have switched',
    () => world.snapshot.tokenRotations.get(SECRET)?.phase === 'observe',
  );
  return world.scheduler.nowMs - startedAtMs;
}
