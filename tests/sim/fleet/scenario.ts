/** The default scenario: sets up a fleet, injects faults for a while, and then checks that the hosts converge. */
import { actAsAttacker } from '../acts/attacker.ts';
import { beginCalls } from '../acts/callers.ts';
import { injectFault, supervise } from '../acts/faults.ts';
import { actAsHubKeyOperator } from '../acts/hub-key-operator.ts';
import { actAsOperator } from '../acts/operator.ts';
import { planRestore } from '../acts/restores.ts';
import { actAsTokenOperator } from '../acts/token-operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs, withAttackerOf } from '../knobs.ts';
import { passLastDeadline } from '../last-deadline.ts';
import { begin, converge, every, LONGEST_MS, type RunResult, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import { NO_SCRIPT, type Script, withScript } from '../scripts/script.ts';
import { drawTokenKnobs, withRestore, withTokens } from '../token-knobs.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';

/** The share of runs in which the hub's keys are rotated. */
const ROTATES_HUB_KEYS = 0.25;
/** Few runs get as far as these events. Those run longer, so that faults and operators meet the states that follow. */
const RARE_EVENTS = ['token phase: done', 'operator: rotation without waiting for hosts', 'operator: rotation pause'];

export function runFleet(seed: string, initialHub: InitialHub, script: Script<World>): Promise<RunResult> {
  const world = createWorld(seed, initialHub, script);
  return runIn(world, seed, async () => {
    await begin(world);
    every(world, 10_000, 'supervisor', supervise);
    if (world.tokens !== undefined) beginCalls(world, world.tokens);
    await playCues(world, script, world);
    startActors(world);
    await (script === NO_SCRIPT ? injectFaults(world) : injectFaultsAfterScript(world));
    await converge(world);
    await passLastDeadline(world, async (untilMs) => {
      while (world.scheduler.nowMs < untilMs) await step(world, untilMs);
    });
  });
}

function createWorld(seed: string, initialHub: InitialHub, script: Script): World {
  const dice = createDice(seed);
  const ofTokens = createDice(`${seed} tokens`);
  const fixed = script.choices?.tokens;
  const hasTokens = script === NO_SCRIPT ? ofTokens.chance(0.4) : fixed !== undefined;
  const hasFiles = hasTokens && (fixed?.hasFiles ?? ofTokens.chance(0.5));
  const tokens = hasTokens ? new TokenWorld(ofTokens, { ...drawTokenKnobs(ofTokens, hasFiles), ...fixed }) : undefined;
  const drawn = withAttackerOf(seed, drawKnobs(dice));
  const knobs = tokens === undefined ? drawn : withTokens(drawn, ofTokens);
  return new World(dice, withScript(hasFiles ? withRestore(knobs) : knobs, script), initialHub, tokens);
}

function startActors(world: World): void {
  const { dice, knobs, tokens } = world;
  every(world, knobs.operatorEveryMs, 'operator', actAsOperator);
  if (dice.chance(ROTATES_HUB_KEYS)) every(world, 10_000, 'operator of hub keys', actAsHubKeyOperator);
  if (tokens !== undefined)
    every(world, tokens.knobs.operatorEveryMs, 'operator of tokens', () => actAsTokenOperator(world, tokens));
  if (knobs.attackerEveryMs > 0) every(world, knobs.attackerEveryMs, 'attacker', actAsAttacker);
}

function injectFaults(world: World): Promise<void> {
  const { knobs, scheduler, coverage, tokens } = world;
  const untilMs = tokens?.knobs.hasFiles === true ? planRestore(world) : 0;
  const extraEvents = (): number => (RARE_EVENTS.some((event) => coverage.counts.has(event)) ? 400 : 0);
  return injectFaultsWhile(
    world,
    () => scheduler.events < knobs.faultyEvents + extraEvents() || scheduler.nowMs < untilMs,
  );
}

/** Random faults and actors meet the state that the script has left. */
function injectFaultsAfterScript(world: World): Promise<void> {
  const lastEvent = world.scheduler.events + world.knobs.faultyEvents;
  return injectFaultsWhile(world, () => world.scheduler.events < lastEvent);
}

async function injectFaultsWhile(world: World, isFaulty: () => boolean): Promise<void> {
  const { dice, knobs, scheduler } = world;
  while (isFaulty() && scheduler.nowMs < LONGEST_MS) {
    await step(world, LONGEST_MS);
    if (knobs.faultPerStep > 0 && dice.chance(knobs.faultPerStep)) injectFault(world);
  }
}
