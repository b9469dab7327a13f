/**
 * The episodes of the simulator's `issuers` scenario, which rotates a vendor's API key. The *issuer* is the agent
 * component that creates and disables keys at the vendor, and another agent writes the key to a secret *store*.
 *
 * An episode is a short, fixed sequence of commands and faults, such as a leak while the vendor is down. Each run plays
 * two. Episodes are needed because random faults and commands would rarely occur in the phase in which they matter.
 */
import { startRehearsal } from '@rollcall/hub/parts';
import { injectFault } from '../acts/faults.ts';
import { operator } from '../acts/operator.ts';
import { backUp, restore } from '../acts/restores.ts';
import * as rotations from '../acts/rotations.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { runningOf } from '../reference-phases.ts';
import { step } from '../run.ts';
import type { World } from '../world.ts';
import { command, start } from './operator.ts';
import { NOTICE_MS, type Work } from './schedules.ts';
import { ISSUER_HOST, newestRotation, REHEARSAL, SECRET, type Site } from './site.ts';
import { BY_HAND } from './vendor.ts';

/**
 * The longest that an episode waits for a phase. It then continues, so the next episode may find an unfinished
 * rotation.
 */
const PATIENCE_MS = 150_000;
/** The time after which the hub considers an idle issuer silent. */
const SILENCE_MS = 240_000;
const PHASES = ['planned', 'accept', 'switch', 'observe', 'disable'];

const SKIPPED_FAULTS = [
  'a slot is damaged',
  'a host is cloned',
  'a host goes back to an earlier disk',
  'the wall clock of the hub is set forward',
  'the hub runs with a clock that is far ahead',
  'the hub is backed up',
  'the hub is restored from a backup',
];

/**
 * Runs the simulation with random faults for `ms`, or until `isReached` returns `true`, and returns its last result.
 * Continues until no transaction is open, so that the database can be copied.
 */
export async function pass(world: World, ms: number, isReached = (): boolean => false): Promise<boolean> {
  const { scheduler, dice, knobs } = world;
  const untilMs = scheduler.nowMs + ms;
  while (scheduler.nowMs < untilMs && !isReached()) {
    await step(world, untilMs);
    if (!world.faultsStopped && dice.chance(knobs.faultPerStep)) injectFault(world, SKIPPED_FAULTS);
  }
  while (world.hub.sqlite.isTransaction) await step(world, scheduler.nowMs + 1_000);
  return isReached();
}

/** Whether no rotation is running, and no scheduled run is pending. */
export function isIdle({ world, schedules }: Site): boolean {
  return runningOf(world.snapshot, SECRET) === undefined && !schedules.isWaiting;
}

/** Plays one episode, and then waits up to `PATIENCE_MS` for the site to become idle. */
export async function play(site: Site, episode: Episode): Promise<void> {
  site.world.record(`episode: ${episode.name}`);
  await episode(site);
  await pass(site.world, 2_000);
  await pass(site.world, PATIENCE_MS, () => isIdle(site));
}

/** Picks one of `phases`, waits up to `PATIENCE_MS` for the rotation to reach it, and then up to 8 seconds more. */
async function reachOneOf(world: World, phases: readonly string[]): Promise<void> {
  const phase = world.dice.pick(phases);
  await pass(world, PATIENCE_MS, () => newestRotation(world)?.phase === phase);
  await pass(world, world.dice.pick([0, 1_000, 8_000]));
}

function rehearse(world: World): void {
  command(world, 'rotation rehearse', (hub) => startRehearsal(hub, REHEARSAL, operator));
}

function schedule({ world, schedules }: Site, work: Work): void {
  command(world, `schedule a ${work}`, (hub) => schedules.set(hub, work));
}

/** Starts a rotation, and rolls it back in a random phase before `disable`. */
export async function rollback({ world }: Site): Promise<void> {
  start(world, 'planned');
  await reachOneOf(world, PHASES.slice(0, -1));
  command(world, 'rotation rollback', (hub) => rotations.rollBack(hub, SECRET, 'it was too early', operator));
}

/** Reports a leak at the start of a long outage of the vendor, during which no new key can be created. */
export async function leakWhileVendorIsDown({ world, vendor }: Site): Promise<void> {
  const forMs = world.knobs.choices.outageOf ? PATIENCE_MS : world.dice.between(90_000, PATIENCE_MS);
  vendor.api.downUntilMs = world.scheduler.nowMs + forMs;
  start(world, 'leak');
}

/** Reports a leak in a random phase of a planned rotation or a rehearsal. */
export async function leakDuringRun({ world }: Site): Promise<void> {
  if (world.dice.chance(0.3)) rehearse(world);
  else start(world, 'planned');
  await reachOneOf(world, PHASES);
  start(world, 'leak');
}

/** Takes the vendor or the store down during a rotation, and sometimes adds a schedule during the outage. */
export async function outage(site: Site): Promise<void> {
  const { world, store } = site;
  start(world, 'planned');
  const system = site[world.knobs.choices.outageOf ?? world.dice.pick(['vendor', 'store', 'store'] as const)];
  await reachOneOf(world, system === store ? ['accept', 'switch', 'switch', 'disable'] : PHASES);
  system.api.downUntilMs =
    world.scheduler.nowMs +
    (world.knobs.choices.outageOf ? PATIENCE_MS : world.dice.pick([40_000, PATIENCE_MS, PATIENCE_MS]));
  if (world.knobs.choices.work !== undefined || world.dice.chance(0.5))
    schedule(site, world.knobs.choices.work ?? 'rehearsal');
}

/**
 * Cuts the power of the issuer's host as soon as the vendor has created the new key. Sometimes the vendor also has a
 * key that was created by hand.
 */
export async function powerCutDuringCreate({ world, vendor }: Site): Promise<void> {
  if (vendor.canList && vendor.hasRoom && (world.knobs.choices.hasStrayKey ?? world.dice.chance(0.5)))
    vendor.add(BY_HAND);
  const known = vendor.keys.length;
  start(world, 'planned');
  if (!(await pass(world, PATIENCE_MS, () => vendor.keys.length > known))) return;
  world.coverage.note('the issuer lost power while it created a key');
  world.agents.get(ISSUER_HOST)?.cutPower();
}

/** Schedules a rotation and then starts a rehearsal, so that the rotation can become due during the rehearsal. */
export async function scheduleDuringRehearsal(site: Site): Promise<void> {
  schedule(site, 'rotation');
  await pass(site.world, site.world.dice.below(40_000));
  rehearse(site.world);
}

/** Stops the issuer's agent, and lets a scheduled rotation or rehearsal become due before that agent may return. */
export async function scheduleWithoutIssuer(site: Site): Promise<void> {
  const { world } = site;
  const machine = world.agents.get(ISSUER_HOST) as AgentMachine;
  machine.isGone = true;
  machine.crash();
  await pass(world, SILENCE_MS - 30_000);
  schedule(site, world.knobs.choices.work ?? world.dice.pick(['rotation', 'rehearsal']));
  await pass(world, NOTICE_MS + 60_000);
  machine.isGone = false;
}

/**
 * Backs up the hub before or during a rotation, and restores it at a later phase, sometimes of the next rotation. In
 * half of the cases, the hub also loses its trust record, which otherwise remembers revocations across a restore.
 */
export async function restoreOfHub({ world }: Site): Promise<void> {
  const { dice } = world;
  const { steps } = world.knobs.choices;
  const kept = steps?.kept ?? dice.pick([0, 0, 1, 2, 3, 4]);
  start(world, 'planned');
  if (kept > 0) await reachOneOf(world, PHASES.slice(kept - 1, kept));
  backUp(world);
  await pass(world, 1_000);
  const losesTwo = steps === undefined && dice.chance(0.3);
  if (losesTwo) {
    await reachOneOf(world, ['done']);
    start(world, 'planned');
  }
  const later = losesTwo ? PHASES : [...PHASES.slice(kept), 'done'];
  await reachOneOf(world, steps ? later.slice(steps.lost, steps.lost + 1) : later);
  if (dice.chance(0.5)) world.hub.trustRecord = undefined;
  world.record(`fault: a restore ${world.hub.trustRecord ? 'with' : 'without'} the trust record`);
  restore(world);
  await pass(world, 40_000);
}

export type Episode = (site: Site) => Promise<void>;

export const episodes: readonly Episode[] = [
  rollback,
  leakWhileVendorIsDown,
  leakDuringRun,
  outage,
  powerCutDuringCreate,
  scheduleDuringRehearsal,
  scheduleWithoutIssuer,
  restoreOfHub,
];
