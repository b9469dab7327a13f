/**
 * The parts of a simulator run that the scenarios share. Inside `runIn`, a scenario typically calls `begin` to set up
 * the hub and its hosts, calls `step` repeatedly while it injects faults, and finally calls `converge`, which stops the
 * faults and checks that the hosts reach the hub's state.
 */

import { createSecret, type Hub } from '@rollcall/hub/parts';
import { heal } from './acts/faults.ts';
import { replacingHubKeys } from './acts/hub-key-operator.ts';
import { acceptingRestore, acceptingTime, addNew, operator, perform } from './acts/operator.ts';
import { beginTokens } from './acts/token-operator.ts';
import { assertConverged, boundMs, expectedToConverge, isConverged } from './convergence.ts';
import { Violation } from './engine/scheduler.ts';
import { takeTriggeredTrap } from './engine/traps.ts';
import type { Knobs } from './knobs.ts';
import type { AgentMachine } from './machines/agent-machine.ts';
import {
  assertTokensEnded,
  expectedToEnd,
  findUnconvergedToken,
  isTimeTrusted,
  startTokenCleanup,
  tokenBoundMs,
} from './token-convergence.ts';
import type { World } from './world.ts';

export interface RunResult {
  readonly seed: string;
  /** A hash of the run's trace. Two runs of the same seed must have the same hash. */
  readonly hash: string;
  readonly steps: number;
  readonly events: number;
  readonly virtualMs: number;
  /** How often each event occurred. */
  readonly coverage: ReadonlyMap<string, number>;
  /** Present if the run failed. Contains the broken rule, the end of the trace, and the run's settings. */
  readonly violation?: {
    readonly rule: string;
    readonly message: string;
    readonly lastLines: readonly string[];
    readonly knobs: Knobs;
  };
}

/** A limit in virtual time for waits that have no limit of their own. */
export const LONGEST_MS = 3 * 3_600_000;
const MOST_STEPS = 40_000;
/** The limit of steps is higher with replicas, because they poll the database twice per second. */
const MOST_STEPS_OF_REPLICAS = 200_000;

/**
 * Runs `story`, the body of a scenario, until it finishes or a check fails. A `Violation` is returned as part of the
 * result, and any other error is thrown.
 */
export async function runIn(world: World, seed: string, story: () => Promise<void>): Promise<RunResult> {
  let violation: Violation | undefined;
  try {
    await story();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = error;
    for (const machine of world.agents.values()) world.record(describe(world, machine));
  }
  const { trace, scheduler, coverage, knobs } = world;
  scheduler.close();
  return {
    seed,
    hash: trace.hash,
    steps: scheduler.steps,
    events: scheduler.events,
    virtualMs: scheduler.nowMs,
    coverage: coverage.counts,
    ...(violation === undefined
      ? {}
      : { violation: { rule: violation.rule, message: violation.message, lastLines: trace.lastLines, knobs } }),
  };
}

/** Starts the hub, and creates the master key, the hosts and any shared tokens. Returns when that is complete. */
export async function begin(world: World): Promise<void> {
  world.hub.start();
  while (world.hub.hub === undefined) await step(world, LONGEST_MS);
  const { hosts, existingFleet } = world.knobs;
  let hasBegun = false;
  world.hub.act('begin', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    for (let n = 1; n <= hosts; n += 1) await addNew(world, hub, `agent-${n}`, existingFleet);
    if (world.tokens !== undefined) await beginTokens(world, world.tokens, hub);
    hasBegun = true;
  });
  // Faults must not start before the setup is complete.
  while (!hasBegun) await step(world, LONGEST_MS);
}

/**
 * Stops all faults, performs the operator commands that the hub needs after a restore or a clock jump, and waits for
 * the hosts to converge. Throws a `Violation` if the hub does not become ready, or the hosts do not converge in time.
 */
export async function converge(world: World): Promise<void> {
  world.record('faults stop');
  heal(world);
  startTokenCleanup(world);
  const isReady = () => world.hub.hub?.trust.problem === null && (world.tokens === undefined || isTimeTrusted(world));
  let asked: Hub | undefined;
  const readyByMs = world.scheduler.nowMs + LONGEST_MS;
  while (!isReady()) {
    if (world.scheduler.nowMs >= readyByMs) throw new Violation('liveness', 'the hub does not become ready');
    const { hub } = world.hub;
    if (hub !== undefined && hub !== asked && hub.trust.problem !== null) perform(world, acceptingRestore);
    asked = hub;
    await step(world, readyByMs);
  }
  await settleLeakDeadline(world);
  await replaceRestoredKeys(world);
  const expected = expectedToConverge(world);
  const ends = expectedToEnd(world, expected);
  const untilMs = world.scheduler.nowMs + boundMs(world) + tokenBoundMs(world);
  const isOver = () => isConverged(world, expected) && findUnconvergedToken(world, ends, expected) === undefined;
  while (world.scheduler.nowMs < untilMs && !isOver()) await step(world, untilMs);
  assertConverged(world, expected);
  assertTokensEnded(world, ends, expected);
}

/**
 * Confirms the hub's time, as an operator would, if the deadline after a leak has passed only according to an
 * unconfirmed clock. Until then, the hub answers requests with the old master key with status 503.
 */
async function settleLeakDeadline(world: World): Promise<void> {
  const isUndecided = ({ hub: { hub } }: World) => {
    const rotation = hub?.secrets.rotation('master');
    return hub !== undefined && rotation?.reason === 'leak' && hub.clock.mayHavePassed(rotation.terms.deadlineMs);
  };
  if (!isUndecided(world)) return;
  perform(world, acceptingTime);
  const untilMs = world.scheduler.nowMs + boundMs(world);
  while (world.scheduler.nowMs < untilMs && isUndecided(world)) await step(world, untilMs);
}

/** Rotates the hub's own keys, as an operator would, if a restore has brought back keys that were already replaced. */
async function replaceRestoredKeys(world: World): Promise<void> {
  const isOutdated = () => world.hub.hub !== undefined && world.hubKeys.isOutdated(world.hub.hub);
  while (isOutdated()) {
    world.coverage.note('a restore brought back replaced hub keys');
    perform(world, replacingHubKeys);
    const retryAtMs = world.scheduler.nowMs + 60_000;
    while (isOutdated() && world.scheduler.nowMs < retryAtMs) await step(world, retryAtMs);
  }
}

/**
 * Runs one step of the scheduler and the checks that follow it. If nothing is due by `untilMs`, time only advances to
 * `untilMs`. Throws a `Violation` if a check has failed, if the product has used real time or randomness, or if the run
 * has exceeded its limit of steps.
 */
export async function step(world: World, untilMs: number): Promise<void> {
  await world.scheduler.step(untilMs);
  world.afterStep();
  const name = takeTriggeredTrap();
  if (name !== undefined) throw new Violation('real-world', `${name} was called instead of a port`);
  if (world.violation !== undefined) throw world.violation;
  const mostSteps = world.mostSteps ?? (world.replicas.length > 1 ? MOST_STEPS_OF_REPLICAS : MOST_STEPS);
  if (world.scheduler.steps > mostSteps) throw new Violation('simulator', 'the run does not end');
}

/** Calls `act` at random, exponentially distributed intervals with the mean `meanMs()`, until the faults stop. */
export function repeat(world: World, what: string, meanMs: () => number, act: () => void): void {
  const next = () =>
    world.scheduler.after(-Math.log(1 - world.dice.next()) * meanMs(), what, () => {
      if (world.faultsStopped) return;
      act();
      next();
    });
  next();
}

/** Like `repeat`, but with a constant mean interval. */
export function every(world: World, meanMs: number, what: string, act: (world: World) => void): void {
  repeat(
    world,
    what,
    () => meanMs,
    () => act(world),
  );
}

/** Describes the final state of a machine for the trace. */
function describe({ snapshot }: World, { name, host, isUp, ended, state }: AgentMachine): string {
  const row = snapshot.hosts.get(host);
  const wanted = snapshot.assignments.get(host);
  const held = state?.durable.assignments.get('master');
  const doing =
    state === undefined
      ? (ended ?? (isUp ? 'starting' : 'down'))
      : `${state.doing.kind}, ${state.problem ?? 'healthy'}`;
  const tokens = [...snapshot.currentTokens.keys()].map((secret) => {
    const has = state?.durable.assignments.get(secret);
    const stored = snapshot.tokenAssignments.get(`${secret} ${host}`);
    const applied = `${has?.epoch}/${has?.revision} [${has?.accept.map(({ version }) => version)}] sends ${has?.send}`;
    return `; ${secret}: ${applied}, store: ${stored?.epoch}/${stored?.revision} ${stored?.accept} sends ${stored?.send}`;
  });
  const store = `${row?.status} incarnation ${row?.incarnation} wants ${wanted?.revision} ${wanted?.accept} acked ${wanted?.acked_revision}`;
  return `${name}: ${doing}; holds revision ${held?.revision} of ${held?.accept.map(({ version }) => version)}; store: ${store}${tokens.join('')}`;
}
