/**
 * The simulator's `hidden-callers` scenario, and its variants `worst-case-callers` and `rare-callers`. A hidden caller
 * is an undeclared job that keeps sending a copy of the old token to a service during a rotation.
 *
 * The operator learns of such callers only from `rotation status`, and advances as soon as there are no blockers. The
 * run fails if the rotation cuts off a caller that the status did not list. Other scenarios reuse the exported helpers.
 */

import { createSecret, type Hub, showRotation } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { addNew, operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createDice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs, type Knobs } from '../knobs.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { integrations, SECRET, Service } from '../machines/service.ts';
import { type RunResult, runIn, step } from '../run.ts';
import { NO_SCRIPT, type Script, withScript } from '../scripts/script.ts';
import { tokenToSend } from '../token-ledger.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';
import { breakLink, scheduleFaults, scheduleMaintenance } from './restarts.ts';

/** The second rotation starts with the counters and the disabled version of the first. */
const ROTATIONS_PER_SEED = 2;
const HOSTS = ['agent-1', 'agent-2'];
/** The quiet window: the time for which the old version must be unused before it can be disabled. */
export const WINDOW_MS = 120_000;
const POLL_MS = 10_000;
const RETRY_MS = 3_000;
/** The limit for `runUntil`. It allows for maintenance, outages, the operator's fix and the final quiet window. */
const LONGEST_ROTATION_MS = 15 * WINDOW_MS;

interface HiddenCaller {
  readonly address: string;
  readonly userAgent: string;
  readonly target: AgentMachine;
  readonly token: string;
  /** Whether the last status before the disable phase listed this caller. */
  isAnnounced: boolean;
  /** When the operator gives it the current token; Infinity until the status has listed it. */
  fixedAtMs: number;
}

interface Options {
  /** The longest time between two calls of a hidden caller, in quiet windows. */
  readonly maxInterval: number;
  /** Replaces the random faults with ones that are timed to hide a single caller. */
  readonly isWorstCase?: boolean;
}

/** Runs the scenario for one seed: two rotations in a row, each with its own hidden callers. */
export function runHiddenCallers(
  seed: string,
  initialHub: InitialHub,
  options: Options,
  script: Script,
): Promise<RunResult> {
  const world = createWorld(seed, initialHub, {}, script);
  return runIn(world, seed, async () => {
    await setUp(world);
    for (let from = 1; from <= ROTATIONS_PER_SEED; from += 1) await rotate(world, from, options);
  });
}

/** Creates the world for two hosts and one shared token, without an attacker. `changes` overrides its settings. */
export function createWorld(
  seed: string,
  initialHub: InitialHub,
  changes: Partial<Knobs> = {},
  script: Script = NO_SCRIPT,
): World {
  const dice = createDice(`${seed} hidden callers`);
  const network = { lost: dice.pick([0, 0.02]), late: dice.pick([0, 0.02]), doubled: 0 };
  const timing = { heartbeatMs: 10_000, hubTimerLateMs: 25_000, gracePeriodMs: 600_000, slow: 0 };
  const knobs = { ...drawKnobs(dice), ...network, ...timing, hosts: HOSTS.length, attackerEveryMs: 0, ...changes };
  const unused = { callEveryMs: 0, forgottenEveryMs: 0, operatorEveryMs: 0, imports: false };
  const tokens = new TokenWorld(dice, { secrets: [SECRET], quietWindowMs: WINDOW_MS, ...unused });
  // A listener would block the rotation too, and so hide mistakes in the evidence from services.
  for (const host of HOSTS) tokens.kinds.set(host, 'neither');
  return new World(dice, withScript(knobs, script), initialHub, tokens);
}

/**
 * Starts the hub and two hosts, and creates the token for the participants `usedBy`. Each host runs a service that
 * checks the token, except those listed in `clients`. Returns once both hosts have received the token.
 */
export async function setUp(world: World, usedBy = ['all'], clients: readonly string[] = []): Promise<void> {
  const { dice, scheduler } = world;
  const machines = HOSTS.map((host) => world.addMachine(host, host));
  for (const [index, machine] of machines.entries()) {
    if (clients.includes(machine.name)) continue;
    const integration = world.knobs.choices.integrations?.[index] ?? dice.pick(integrations);
    machine.service = new Service(integration, scheduler, machine.clock);
  }
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  world.hub.act('setup', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    for (const host of HOSTS) await addNew(world, hub, host);
    await createSecret(hub, { name: SECRET, usedBy }, operator);
  });
  await runUntil(world, 'all hosts have the token', () => machines.every((one) => one.tokensToSend.has(SECRET)));
}

/** Rotates away from version `from` with new hidden callers, and throws a `Violation` if one is cut off unannounced. */
async function rotate(world: World, from: number, options: Options): Promise<void> {
  const { dice, scheduler, coverage } = world;
  const isDone = () => world.snapshot.tokenVersions.get(`${SECRET} ${from}`)?.state === 'disabled';
  const length = options.isWorstCase ? 1 : (world.knobs.choices.integrations?.length ?? dice.pick([1, 1, 2, 3]));
  const callers = Array.from({ length }, (_, n) => startCaller(world, from, n, options));
  if (!options.isWorstCase) scheduleFaults(world, WINDOW_MS);
  const poll = () => {
    if (isDone()) return;
    supervise(world);
    callWithTokenFile(world);
    world.hub.act('operator', (hub) => operate(world, hub, from, callers));
    scheduler.after(POLL_MS, 'the operator checks the rotation', poll);
  };
  poll();
  await runUntil(world, `the rotation of version ${from} finishes`, isDone);
  for (const { userAgent, address, token, target, isAnnounced, fixedAtMs } of callers) {
    // The old token must really be disabled. Otherwise the check below would prove nothing.
    if (target.service?.call(token, address, userAgent) === 200)
      throw new Violation('liveness', `${target.name} accepts version ${from} after the rotation`);
    if (fixedAtMs <= scheduler.nowMs) coverage.note(`a hidden caller was fixed: ${target.service?.integration}`);
    else if (isAnnounced) coverage.note('a hidden caller was cut off although the status listed it');
    else throw new Violation('hidden caller', `${userAgent} was cut off unannounced`);
  }
  coverage.note('a rotation finished');
}

/** Starts and returns a hidden caller, which calls one service at a fixed interval while version `from` is current. */
function startCaller(world: World, from: number, index: number, { maxInterval, isWorstCase }: Options): HiddenCaller {
  const { dice, scheduler } = world;
  const { choices } = world.knobs;
  const machines = [...world.agents.values()];
  const target = (choices.integrations && machines[index]) ?? dice.pick(machines);
  const caller: HiddenCaller = {
    address: `10.0.${from}.${index + 1}`,
    userAgent: `job-${from}-${index + 1}`,
    target,
    token: world.snapshot.tokenVersions.get(`${SECRET} ${from}`)?.text ?? '',
    isAnnounced: false,
    fixedAtMs: Number.POSITIVE_INFINITY,
  };
  const maxIntervalMs = maxInterval * WINDOW_MS;
  const intervalMs = isWorstCase || dice.chance(0.3) ? maxIntervalMs : dice.between(maxIntervalMs / 10, maxIntervalMs);
  let maintenanceRuns = (choices.hasMaintenance ?? dice.chance(0.25)) ? dice.between(1, 5) : 0;
  const call = () => {
    const isFixed = caller.fixedAtMs <= scheduler.nowMs;
    const token = isFixed ? (tokenToSend(target, SECRET) ?? '') : caller.token;
    const status = target.service?.call(token, caller.address, caller.userAgent);
    if (!isFixed) world.record(`${caller.userAgent} calls ${target.name} (${target.service?.integration}): ${status}`);
    if (status === 503) scheduler.after(RETRY_MS, 'a hidden caller retries', call);
  };
  const schedule = (inMs: number) => {
    if (maintenanceRuns > 0) scheduleMaintenance(world, target, inMs);
    maintenanceRuns -= 1;
    scheduler.after(inMs, 'a hidden caller', () => {
      if (world.snapshot.currentTokens.get(SECRET) !== from) return;
      call();
      schedule(intervalMs);
    });
  };
  if (isWorstCase) {
    if (dice.chance(0.7)) maintenanceRuns = 4;
    else scheduler.after(intervalMs - 1_000, 'an outage', () => breakLink(world, target, 1.5 * WINDOW_MS));
  }
  schedule(isWorstCase ? intervalMs : dice.between(1_000, intervalMs));
  return caller;
}

/** Makes one regular call between two random hosts with the caller's current token. Fails the run if it is refused. */
export function callWithTokenFile(world: World): void {
  const machines = [...world.agents.values()];
  const source = world.dice.pick(machines);
  const target = world.dice.pick(machines);
  if (target.service?.call(tokenToSend(source, SECRET) ?? '', '10.0.0.1', source.name) === 401)
    world.fail(new Violation('containment', `the service on ${target.name} refused ${source.name}`));
}

/**
 * Performs one round of the operator: starts the rotation, or reads its status, arranges a fix for each caller that it
 * lists, and advances if there are no blockers.
 */
async function operate(world: World, hub: Hub, from: number, callers: readonly HiddenCaller[]): Promise<void> {
  const command = (name: string, act: (hub: Hub) => Promise<unknown>) =>
    perform(world, { name, weight: () => 1, perform: (_world, current) => act(current) });
  if (phaseOf(world, from) === undefined) {
    const input = { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, auto: 'to_disable' } as const;
    command('token rotation start', (current) => rotations.start(current, input, operator));
    return;
  }
  const { rotation, blockers, callersBehind } = await showRotation(hub, SECRET);
  if (rotation.phase === 'observe') {
    for (const caller of callers) {
      caller.isAnnounced = callersBehind.some(
        (one) => one.address === caller.address && one.userAgent === caller.userAgent,
      );
      if (!caller.isAnnounced || Number.isFinite(caller.fixedAtMs)) continue;
      world.record(`the status lists ${caller.userAgent}`);
      // Some fixes take longer than the quiet window.
      caller.fixedAtMs = world.scheduler.nowMs + (world.dice.chance(0.15) ? 1.5 * WINDOW_MS : 0);
    }
  }
  if (blockers.length === 0 && rotation.phase !== 'done')
    command('token rotation advance', (current) => rotations.advance(current, SECRET, rotation.phase, operator));
}

/** Returns the phase of the rotation away from version `from`, or `undefined` if that is not the latest rotation. */
function phaseOf({ snapshot }: World, from: number): string | undefined {
  const rotation = snapshot.tokenRotations.get(SECRET);
  return rotation?.from_version === from ? rotation.phase : undefined;
}

/**
 * Runs the simulation until `isReached` returns `true`. Throws a `Violation` (`liveness`) that mentions `what` if that
 * takes longer than `LONGEST_ROTATION_MS`.
 */
export async function runUntil(world: World, what: string, isReached: () => boolean): Promise<void> {
  const untilMs = world.scheduler.nowMs + LONGEST_ROTATION_MS;
  while (!isReached()) {
    if (world.scheduler.nowMs >= untilMs) throw new Violation('liveness', `timed out waiting until ${what}`);
    await step(world, untilMs);
  }
}
