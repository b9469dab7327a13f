/** A control plane places sandboxes and keeps trying to reclaim every host, among the usual faults. */
import { limits } from '@rollcall/core/limits';
import { heal, injectFault, supervise } from '../acts/faults.ts';
import { acceptingRestore, perform, rejoin } from '../acts/operator.ts';
import { cloneHost } from '../acts/recovery.ts';
import { createDice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs, type Knobs } from '../knobs.ts';
import { begin, type RunResult, repeat, runIn, step } from '../run.ts';
import { World } from '../world.ts';
import { Cloud } from './cloud.ts';

const MINUTE_MS = 60_000;

const SKIPPED_FAULTS = [
  // A host would need an operator to return.
  'a slot is damaged',
  'a host goes back to an earlier disk',
  // The scenario restores at most once. After a second restore, fencing numbers rely on the wall clock.
  'the hub is backed up',
  'the hub is restored from a backup',
];
/** The simulator swaps the database without `hub restore`, which the hub notices only if it could write its trust record. */
const SKIPPED_BEFORE_RESTORE = [...SKIPPED_FAULTS, 'the disk of the hub is full', 'the database is down'];

export function runLeases(seed: string, initialHub: InitialHub, hasFencing: boolean): Promise<RunResult> {
  const dice = createDice(`${seed} leases`);
  const knobs: Knobs = {
    ...drawKnobs(dice),
    hosts: 3,
    heartbeatMs: 5_000,
    leaseTimeoutMs: dice.pick([15_000, 20_000, 40_000]),
    hubTimerLateMs: 1_000,
    existingFleet: false,
    attacker: 'master',
    attackerEveryMs: 0,
    // Leases rely on TLS to prevent replayed responses.
    doubled: 0,
  };
  const world = new World(dice, knobs, initialHub);
  world.checks = [];
  const cloud = new Cloud(world, hasFencing);
  const hosts = () => [...world.agents.values()].filter(({ name, host }) => name === host);
  const allHoldLeases = () => hosts().every((machine) => cloud.heldNumber(machine) !== null);
  const runFor = async (ms: number, isDone = () => false) => {
    const untilMs = world.scheduler.nowMs + ms;
    while (world.scheduler.nowMs < untilMs && !isDone()) {
      await step(world, untilMs);
      cloud.check();
    }
  };
  const acceptRestore = () => {
    if (acceptingRestore.weight(world) > 0) perform(world, acceptingRestore);
  };
  // If a host misses every response to its join for too long, the hub refuses its token and asks for `host rejoin`.
  const rejoinRefusedHosts = () => {
    if (world.scheduler.nowMs < limits.joinRepeatMs) return;
    for (const { host } of hosts().filter(({ state }) => state?.joiningRefused))
      perform(world, { name: 'host rejoin', weight: () => 1, perform: (_world, hub) => rejoin(world, hub, host) });
  };
  const every = (ms: number, what: string, act: () => void) => repeat(world, what, () => ms, act);

  return runIn(world, seed, async () => {
    await begin(world);
    every(10_000, 'supervisor', () => supervise(world));
    await runFor(5 * MINUTE_MS, () => allHoldLeases() && !world.hub.isBusy);
    const backup = allHoldLeases() && dice.chance(0.4) ? Uint8Array.from(world.hub.sqlite.serialize()) : undefined;
    every(12_000, 'fault', () => injectFault(world, backup === undefined ? SKIPPED_FAULTS : SKIPPED_BEFORE_RESTORE));
    every(5 * MINUTE_MS, 'clone', () => cloneHost(world));
    every(15_000, 'operator', acceptRestore);
    every(3_000, 'placement', () => world.hub.hub && cloud.place(world.hub.hub, dice.pick(hosts()).host));
    every(700, 'reclaim', () => {
      const { host } = dice.pick(hosts());
      perform(world, { name: 'host reclaim', weight: () => 1, perform: (_world, hub) => cloud.reclaim(hub, host) });
    });
    await runFor(3 * MINUTE_MS);
    if (backup !== undefined) world.restore(backup);
    await runFor(2 * MINUTE_MS);

    heal(world);
    // First, all leases from before run out.
    for (let minute = 0; minute < 5 && (minute === 0 || !allHoldLeases()); minute += 1) {
      acceptRestore();
      rejoinRefusedHosts();
      await runFor(MINUTE_MS);
    }
    if (!allHoldLeases()) throw new Violation('liveness', 'a healthy host has no lease');
  });
}
