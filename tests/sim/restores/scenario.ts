/**
 * The simulator's scenarios `restores` and `lost-leak`. A healthy fleet rotates a shared token, and the hub's database
 * then loses some of the rotation's steps, through a restore from a backup or an attacker who writes back an older row.
 * The hosts must still converge. The scenarios inject no random faults, which could hide the result.
 *
 * A restore can keep or lose the trust record, the hub's file outside the database that remembers revocations.
 */

import { beginCalls } from '../acts/callers.ts';
import { supervise } from '../acts/faults.ts';
import { type Act, acceptingRestore, operator, perform } from '../acts/operator.ts';
import { backUp, restore } from '../acts/restores.ts';
import * as rotations from '../acts/rotations.ts';
import { replayRow } from '../acts/tamper.ts';
import { actAsTokenOperator, repairListener, repoint } from '../acts/token-operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs } from '../knobs.ts';
import { select } from '../machines/forgeries.ts';
import { runningOf } from '../reference-phases.ts';
import { begin, converge, type RunResult, repeat, runIn, step } from '../run.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { drawTokenKnobs, withRestore } from '../token-knobs.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';

const SECRET = 'api';
/** The time from the report of a leak to its deadline. */
const LEAK_MS = 48_000;
const CALM = { lost: 0, late: 0, slow: 0, attackerEveryMs: 0, hubTimerLateMs: 3_000, wrongClocks: false } as const;

const nextStep: Act = {
  name: 'token rotation start or advance',
  weight: () => 1,
  perform: ({ snapshot }, hub) =>
    runningOf(snapshot, SECRET) === undefined
      ? rotations.start(hub, { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null }, operator)
      : rotations.advance(hub, SECRET, undefined, operator),
};

const startAfterLeak: Act = {
  name: 'token rotation start',
  weight: () => 1,
  perform: (_world, hub) =>
    rotations.start(
      hub,
      { secret: SECRET, reason: 'leak', exclude: [], deadlineMs: hub.clock.now() + LEAK_MS },
      operator,
    ),
};

/**
 * Runs the scenario `restores` for one seed: performs some steps of a rotation, and then loses the steps that follow.
 */
export function runRestores(seed: string, initialHub: InitialHub, script: Script): Promise<RunResult> {
  return runHealthyFleet(seed, initialHub, { hasFiles: true, script }, async (world, tokens) => {
    const { steps, damage } = world.knobs.choices;
    await rotate(world, tokens, steps?.kept ?? world.dice.pick([0, 0, 1, 2, 4, 5]));
    if (damage ? damage === 'replayed row' : world.dice.chance(0.2)) await replayAssignment(world, tokens);
    else await loseSteps(world, tokens);
  });
}

/**
 * Runs the scenario `lost-leak` for one seed. A leak supersedes the rotation in the backup before any host has received
 * that rotation's new version. The restored hub then contains only revoked versions, and must rotate away from a
 * version whose uses no listener has ever counted.
 */
export function runLostLeak(seed: string, initialHub: InitialHub, script: Script): Promise<RunResult> {
  return runHealthyFleet(seed, initialHub, { hasFiles: false, script }, async (world, tokens) => {
    for (const machine of world.agents.values()) machine.isGone = true;
    for (const machine of world.agents.values()) machine.crash();
    await rotate(world, tokens, 1);
    backUp(world);
    perform(world, startAfterLeak);
    await runFor(world, 1_000);
    for (const machine of world.agents.values()) machine.isGone = false;
    await runFor(world, LEAK_MS - 3_000);
    restore(world);
    await runFor(world, 5_000);
  });
}

/** Sets up three hosts with callers, plays `story`, and checks that the hosts converge. */
function runHealthyFleet(
  seed: string,
  initialHub: InitialHub,
  { hasFiles, script }: { readonly hasFiles: boolean; readonly script: Script },
  story: (world: World, tokens: TokenWorld) => Promise<void>,
): Promise<RunResult> {
  const dice = createDice(`${seed} restores`);
  const tokens = new TokenWorld(dice, { ...drawTokenKnobs(dice, hasFiles), secrets: [SECRET], quietWindowMs: 8_000 });
  const world = new World(
    dice,
    withScript({ ...withRestore(drawKnobs(dice)), ...CALM, hosts: 3 }, script),
    initialHub,
    tokens,
  );
  return runIn(world, seed, async () => {
    await begin(world);
    beginCalls(world, tokens);
    repeat(
      world,
      'supervisor',
      () => 5_000,
      () => supervise(world),
    );
    await runFor(world, 15_000);
    await story(world, tokens);
    await converge(world);
  });
}

/**
 * Takes a backup, advances the rotation, and restores the backup, once or twice. After each restore, the hosts
 * reconnect at random times while the operator already runs commands.
 */
async function loseSteps(world: World, tokens: TokenWorld): Promise<void> {
  const { dice, network, scheduler } = world;
  const { steps, damage } = world.knobs.choices;
  backUp(world);
  for (let restores = steps ? 1 : dice.pick([1, 1, 1, 2]); restores > 0; restores -= 1) {
    await rotate(world, tokens, steps?.lost ?? dice.pick([1, 2, 2, 3, 3, 5, 7]));
    const losesRecord = damage ? damage === 'restore without the trust record' : dice.chance(0.5);
    const fault = `fault: a restore ${losesRecord ? 'without' : 'with'} the trust record`;
    world.record(fault);
    world.coverage.note(fault);
    if (losesRecord) world.hub.trustRecord = undefined;
    restore(world);
    for (const name of world.agents.keys()) {
      network.cut(name, 'out');
      scheduler.after(dice.below(20_000), 'a host reaches the hub again', () => network.reconnect(name));
    }
    for (const act of [acceptingRestore, nextStep]) {
      await runFor(world, 1_000);
      perform(world, act);
    }
    for (let round = 0; round < 10; round += 1) {
      await runFor(world, 4_000);
      actAsTokenOperator(world, tokens);
    }
  }
  // Wait before and after repairing the listeners. A repair restarts the agent, and an agent that has not started yet
  // would be exempt from convergence.
  await runFor(world, 1_000);
  for (const machine of world.agents.values()) repairListener(machine);
  supervise(world);
  await runFor(world, 1_000);
}

/** Advances the rotation, writes one host's earlier assignment back into the database, and advances once more. */
async function replayAssignment(world: World, tokens: TokenWorld): Promise<void> {
  const row = world.dice.pick(select(world.hub.sqlite, 'assignments').filter(({ secret }) => secret === SECRET));
  await rotate(world, tokens, world.knobs.choices.steps?.lost ?? world.dice.pick([1, 1, 1, 3, 5]));
  await runFor(world, 6_000);
  replayRow(world, 'assignments', row);
  // Make the hub evaluate the rotation now, which is usually before the host has reported that it is ahead.
  world.hub.hub?.nudgeRotation();
  await rotate(world, tokens, 1);
}

/**
 * Starts or advances rotations until the hub has changed assignments `steps` times. Gives up on a step after 12
 * attempts.
 */
async function rotate(world: World, tokens: TokenWorld, steps: number): Promise<void> {
  const revisions = (): string => [...world.snapshot.tokenAssignments.values()].map(({ revision }) => revision).join();
  for (let done = 0; done < steps; done += 1) {
    const before = revisions();
    for (let round = 0; round < 12 && revisions() === before; round += 1) {
      repoint(world, tokens);
      perform(world, nextStep);
      await runFor(world, 3_000);
    }
  }
}

/**
 * Runs the simulation for `ms`, and then until no transaction is open, so that the database can be copied or changed.
 */
async function runFor(world: World, ms: number): Promise<void> {
  const untilMs = world.scheduler.nowMs + ms;
  while (world.scheduler.nowMs < untilMs) await step(world, untilMs);
  while (world.hub.sqlite.isTransaction) await step(world, world.scheduler.nowMs + 1_000);
}
