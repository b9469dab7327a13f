/**
 * The simulator's `replicas` scenario: two hub processes serve a fleet from one database, while one or both fail. Each
 * run exercises one *subject*, and consecutive seeds cycle through them: the master key, shared tokens, the hosts'
 * leases, a database failover, and certificates.
 */

import { actAsAttacker } from '../acts/attacker.ts';
import { beginCalls } from '../acts/callers.ts';
import { injectFault, supervise } from '../acts/faults.ts';
import { actAsHubKeyOperator } from '../acts/hub-key-operator.ts';
import { actAsOperator, perform } from '../acts/operator.ts';
import { cloneHost } from '../acts/recovery.ts';
import { actAsTokenOperator } from '../acts/token-operator.ts';
import { checkCertificates, startCertificateActors } from '../certificates/scenario.ts';
import { createDice, type Dice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import type { InitialHub } from '../init-hub.ts';
import type { Check } from '../invariants/invariant.ts';
import { drawKnobs, type Knobs } from '../knobs.ts';
import { Cloud } from '../leases/cloud.ts';
import type { HubMachine } from '../machines/hub-machine.ts';
import { begin, converge, every, type RunResult, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { drawTokenKnobs } from '../token-knobs.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';
import { findNewPhase, replicaChecks, SETTLED_MS } from './checks.ts';
import { failOver } from './failover.ts';
import { ReplicaFaults } from './faults.ts';

const subjects = ['master', 'tokens', 'leases', 'failover', 'certificates'] as const;
export type Subject = (typeof subjects)[number];

/** What the cues of this scenario's scripts act on. */
export interface Stage {
  readonly world: World;
  readonly faults: ReplicaFaults;
}

const FAULTY_MS = 120_000;
/** A script's time counts toward `FAULTY_MS`, but the random operators and faults always run for at least this long. */
const LEAST_FAULTY_MS = 30_000;
const CLOCKS_APART_MS = 120_000;

/**
 * The general faults that this scenario omits. `ReplicaFaults` replaces those of the hub, and the others would undo
 * what a host has already confirmed.
 */
const SKIPPED_FAULTS = [
  'the hub is killed',
  'the disk of the hub is full',
  'the wall clock of the hub is set back',
  'the wall clock of the hub is set forward',
  'the hub runs with a clock that is far ahead',
  'the database is down',
  'the hub is backed up',
  'the hub is restored from a backup',
  'a slot is damaged',
  'a host is cloned',
  'a host goes back to an earlier disk',
];

/**
 * Runs the scenario for one seed. After the faults, both replicas must be running, and the hosts must converge, except
 * with the subject `certificates`.
 */
export function runReplicas(seed: string, initialHub: InitialHub, script: Script<Stage>): Promise<RunResult> {
  const dice = createDice(`${seed} replicas`);
  const subject = script.choices?.subject ?? subjects[Number(seed) % subjects.length] ?? 'master';
  const tokens =
    subject === 'tokens' ? new TokenWorld(dice, { ...drawTokenKnobs(dice), ...script.choices?.tokens }) : undefined;
  const world = new World(dice, withScript(knobsOf(subject, dice), script), initialHub, tokens);
  const faults = new ReplicaFaults(world);
  const certificates = subject === 'certificates' ? checkCertificates(world) : undefined;
  const runFor = async (ms: number, isDone = () => false) => {
    const untilMs = world.scheduler.nowMs + ms;
    while (world.scheduler.nowMs < untilMs && !isDone()) await step(world, untilMs);
  };

  return runIn(world, seed, async () => {
    await begin(world);
    addSecondReplica(world);
    world.coverage.note(`replicas ran with ${subject}`);
    await runFor(5_000);
    world.checks = [injecting(faults), ...world.checks, ...replicaChecks(faults)];
    keepSupervising(world);
    const faultyUntilMs = world.scheduler.nowMs + FAULTY_MS;
    await playCues(world, script, { world, faults });
    every(world, 30_000, 'fault of a host', () => injectFault(world, SKIPPED_FAULTS));
    every(world, FAULTY_MS, 'all hosts reconnect', restartAgents);
    if (certificates !== undefined) startCertificateActors(world, certificates);
    else if (subject === 'leases') startCloud(world);
    else startOperators(world);

    const faultyMs = Math.max(LEAST_FAULTY_MS, faultyUntilMs - world.scheduler.nowMs);
    await runFor(subject === 'failover' ? dice.below(faultyMs / 2) : faultyMs);
    if (subject === 'failover') await failOver(world, faults, runFor);
    faults.heal();
    world.faultsStopped = true;
    // This host stays silent for long enough to become stale.
    world.network.cut('agent-1', 'out');
    await runFor(2 * SETTLED_MS);
    if (world.replicas.some(({ hub }) => hub === undefined))
      throw new Violation('liveness', 'a replica does not start');
    // Skip convergence with certificates. An agent retries a failed request for a certificate after up to 10 minutes,
    // which would take too many steps.
    if (certificates === undefined) await converge(world);
  });
}

function knobsOf(subject: Subject, dice: Dice): Knobs {
  return {
    ...drawKnobs(dice),
    routing: dice.pick(['addresses', 'balancer'] as const),
    hosts: 3,
    heartbeatMs: 5_000,
    hubTimerLateMs: 1_500,
    slow: dice.pick([0, 0.02]),
    slowMs: 100,
    lost: dice.pick([0, 0.05]),
    operatorEveryMs: subject === 'master' ? 5_000 : 20_000,
    attacker: dice.pick(['master', 'bearer', 'recording'] as const),
    wrongClocks: false,
    existingFleet: false,
    ...(subject === 'leases' ? { leaseTimeoutMs: dice.pick([15_000, 30_000]), doubled: 0 } : {}),
    ...(subject === 'certificates'
      ? { certificateLifetimeMs: 3_600_000, quietWindowMs: 20_000, manyKeyProofs: false }
      : {}),
  };
}

function addSecondReplica(world: World): void {
  const [first, second] = world.replicas as [HubMachine, HubMachine];
  const apartMs = world.knobs.choices.clocksApartMs ?? world.dice.pick([-CLOCKS_APART_MS, 0, CLOCKS_APART_MS]);
  world.record(`the clock of ${second.name} is ${apartMs} ms ahead`);
  if (apartMs !== 0) world.coverage.note('clocks were two minutes apart');
  second.clock.step(apartMs);
  second.trustRecord = first.trustRecord;
  second.start();
}

/**
 * Returns hooks that assert nothing, but inject faults into the replicas. A fault can occur after any step, and is much
 * more likely at the start of a rotation's phase.
 */
function injecting(faults: ReplicaFaults): Check {
  let pending: string | undefined;
  return {
    onCommit: ({ dice }, before, after) => {
      if (dice.chance(0.4)) pending ??= findNewPhase(before, after);
    },
    onStep: (world) => {
      faults.observe();
      if (world.knobs.choices.hasRandomFaults === false) return;
      if (!world.dice.chance(pending === undefined ? 0.0003 : 0.05)) return;
      const name = faults.inject(world.dice.pick(world.replicas));
      if (name !== undefined && pending !== undefined) world.coverage.note(`a fault hit the phase ${pending}`);
      pending = undefined;
    },
  };
}

function startOperators(world: World): void {
  const { dice, knobs, tokens } = world;
  every(world, knobs.operatorEveryMs, 'operator', actAsOperator);
  if (dice.chance(0.3)) every(world, 20_000, 'operator of hub keys', actAsHubKeyOperator);
  if (knobs.attackerEveryMs > 0) every(world, knobs.attackerEveryMs, 'attacker', actAsAttacker);
  if (tokens === undefined) return;
  every(world, 4_000, 'operator of tokens', () => actAsTokenOperator(world, tokens));
  beginCalls(world, tokens);
}

/** Starts a simulated control plane that places work on hosts and reclaims their leases, through any replica. */
function startCloud(world: World): void {
  const cloud = new Cloud(world, true);
  const anyHost = () => world.dice.pick([...world.agents.values()]).host;
  world.checks = [...world.checks, { onStep: () => cloud.check() }];
  every(world, FAULTY_MS, 'clone', cloneHost);
  every(world, 3_000, 'placement', ({ hub: { hub } }) => hub && cloud.place(hub, anyHost()));
  every(world, 1_000, 'reclaim', () =>
    perform(world, { name: 'host reclaim', weight: () => 1, perform: (_world, hub) => cloud.reclaim(hub, anyHost()) }),
  );
}

/** Kills and restarts all agents, so that all hosts reconnect at once. */
export function restartAgents(world: World): void {
  world.coverage.note('all hosts reconnected at once');
  for (const machine of world.agents.values()) machine.crash();
  supervise(world);
}

/**
 * Restarts exited processes every three seconds. It continues after the faults have stopped, because a replica may
 * still be shutting down then.
 */
function keepSupervising(world: World): void {
  supervise(world);
  world.scheduler.after(3_000, 'supervisor', () => keepSupervising(world));
}
