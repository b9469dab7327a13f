/** What happens to the credential. Random faults and commands would rarely meet the phase in which they matter. */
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

/** An episode does not wait longer for a phase, so the next one may meet what it leaves behind. */
const PATIENCE_MS = 150_000;
/** Until the hub counts an idle issuer as silent. */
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

/** Runs for `ms`, or until the goal is reached. Ends outside a transaction, so that the database can be copied. */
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

export function isIdle({ world, schedules }: Site): boolean {
  return runningOf(world.snapshot, SECRET) === undefined && !schedules.isWaiting;
}

export async function play(site: Site, episode: Episode): Promise<void> {
  site.world.record(`episode: ${episode.name}`);
  await episode(site);
  await pass(site.world, 2_000);
  await pass(site.world, PATIENCE_MS, () => isIdle(site));
}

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

export async function rollback({ world }: Site): Promise<void> {
  start(world, 'planned');
  await reachOneOf(world, PHASES.slice(0, -1));
  command(world, 'rotation rollback', (hub) => rotations.rollBack(hub, SECRET, 'it was too early', operator));
}

export async function leakWhileVendorIsDown({ world, vendor }: Site): Promise<void> {
  const forMs = world.knobs.choices.outageOf ? PATIENCE_MS : world.dice.between(90_000, PATIENCE_MS);
  vendor.api.downUntilMs = world.scheduler.nowMs + forMs;
  start(world, 'leak');
}

export async function leakDuringRun({ world }: Site): Promise<void> {
  if (world.dice.chance(0.3)) rehearse(world);
  else start(world, 'planned');
  await reachOneOf(world, PHASES);
  start(world, 'leak');
}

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

export async function powerCutDuringCreate({ world, vendor }: Site): Promise<void> {
  if (vendor.canList && vendor.hasRoom && (world.knobs.choices.hasStrayKey ?? world.dice.chance(0.5)))
    vendor.add(BY_HAND);
  const known = vendor.keys.length;
  start(world, 'planned');
  if (!(await pass(world, PATIENCE_MS, () => vendor.keys.length > known))) return;
  world.coverage.note('the issuer lost power while it created a key');
  world.agents.get(ISSUER_HOST)?.cutPower();
}

export async function scheduleDuringRehearsal(site: Site): Promise<void> {
  schedule(site, 'rotation');
  await pass(site.world, site.world.dice.below(40_000));
  rehearse(site.world);
}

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
