/** A fleet with real certificates: mTLS, a service identity and rotations of the authority, among the usual faults and commands. */

import { injectFault, supervise } from '../acts/faults.ts';
import { actAsHubKeyOperator } from '../acts/hub-key-operator.ts';
import { actAsOperator, perform, pickAct } from '../acts/operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { noValidCallerIsRefused } from '../invariants/containment.ts';
import { hostsHaveTimeToSwitch } from '../invariants/hub-clock-time-to-switch.ts';
import { drawKnobs, type Knobs } from '../knobs.ts';
import { begin, type RunResult, repeat, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { World } from '../world.ts';
import { attack } from './attacker.ts';
import { converge, skipTime } from './convergence.ts';
import { issuingChecks } from './issuing-checks.ts';
import { CertificateLedger } from './ledger.ts';
import { certificateActs } from './operator.ts';
import { reportChecks } from './report-checks.ts';
import { requestChecks } from './request-checks.ts';
import { revocationChecks } from './revocation-checks.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const FAULTY_MS = 10 * MINUTE_MS;
/** The time of a script counts as faulty, but random faults always get this much. */
const LEAST_FAULTY_MS = 3 * MINUTE_MS;

/** These take back what a host or the hub has confirmed, so no rotation could keep its promise. */
const SKIPPED_FAULTS = [
  'a slot is damaged',
  'the hub is backed up',
  'the hub is restored from a backup',
  'a host is cloned',
  'a host goes back to an earlier disk',
];

export interface Stage {
  readonly world: World;
  readonly ledger: CertificateLedger;
}

export function runCertificates(seed: string, initialHub: InitialHub, script: Script<Stage>): Promise<RunResult> {
  const dice = createDice(`${seed} certificates`);
  const knobs: Knobs = {
    ...drawKnobs(dice),
    hosts: dice.between(2, 3),
    heartbeatMs: 30_000,
    gracePeriodMs: 10 * MINUTE_MS,
    quietWindowMs: MINUTE_MS,
    hubTimerLateMs: 2 * MINUTE_MS,
    certificateLifetimeMs: dice.pick([1, 24]) * HOUR_MS,
    operatorEveryMs: dice.pick([20_000, 100_000, 600_000]),
    attacker: 'master',
    manyKeyProofs: false,
  };
  const world = new World(dice, withScript(knobs, script), initialHub);
  const ledger = checkCertificates(world);
  world.checks = [...world.checks, reportChecks(ledger)];
  return runIn(world, seed, async () => {
    await begin(world);
    const untilMs = world.scheduler.nowMs + FAULTY_MS;
    await playCues(world, script, { world, ledger });
    startCertificateActors(world, ledger);
    await runWithFaults(world, Math.max(LEAST_FAULTY_MS, untilMs - world.scheduler.nowMs));
    await converge(world, ledger);
  });
}

export function checkCertificates(world: World): CertificateLedger {
  const ledger = new CertificateLedger(world);
  // These two checks take a valid bearer as enough. `requestChecks` knows about auth methods.
  const common = world.checks.filter((check) => check !== noValidCallerIsRefused && check !== hostsHaveTimeToSwitch);
  world.checks = [issuingChecks(ledger), requestChecks(ledger), revocationChecks(), ...common];
  return ledger;
}

export function startCertificateActors(world: World, ledger: CertificateLedger): void {
  const { dice, knobs } = world;
  const every = (ms: number, what: string, act: (world: World) => void) =>
    repeat(
      world,
      what,
      () => ms,
      () => act(world),
    );
  const acts = certificateActs(ledger);
  every(10_000, 'supervisor', supervise);
  every(knobs.operatorEveryMs, 'operator', actAsOperator);
  every(15_000, 'operator of certificates', () => {
    const act = pickAct(world, acts);
    if (act !== undefined) perform(world, act);
  });
  if (dice.chance(0.25)) every(MINUTE_MS, 'operator of hub keys', actAsHubKeyOperator);
  if (knobs.attackerEveryMs > 0) every(15_000, 'attacker', () => attack(world, ledger));
}

/** Between the three parts, a host may fall asleep or wake up, and up to 100 days pass. */
async function runWithFaults(world: World, forMs: number): Promise<void> {
  const { dice, knobs, scheduler } = world;
  for (let part = 0; part < 3; part += 1) {
    if (part > 0 && dice.chance(0.6)) sleepOrWake(world);
    if (part > 0 && dice.chance(0.5)) await skipTime(world, dice.pick([0.6, 2, 14, 48, 2_400]) * HOUR_MS);
    const untilMs = scheduler.nowMs + forMs / 3;
    while (scheduler.nowMs < untilMs) {
      await step(world, untilMs);
      if (dice.chance(knobs.faultPerStep / 2)) injectFault(world, SKIPPED_FAULTS);
    }
  }
}

function sleepOrWake(world: World): void {
  const machine = world.dice.pick([...world.agents.values()]);
  machine.isGone = !machine.isGone;
  machine.crash();
  world.record(`${machine.name} ${machine.isGone ? 'falls asleep' : 'wakes up'}`);
}
