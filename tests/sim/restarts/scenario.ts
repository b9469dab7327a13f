/**
 * The simulator's `restarts` scenario: secrets rotate for services that run under `rollcall run`, while their programs
 * are slow, crash or are broken. Rollcall must respect each service's restart budget (the number of instances that may
 * be unavailable at once), which `checks.ts` verifies. Once the faults stop, every rotation must finish, and every
 * program must use the current versions. The scenarios for keys reuse `createSite`, `setUp` and `settle`.
 */

import { acceptUnverified, createSecret, type Hub, showRotation } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { addNew, operator } from '../acts/operator.ts';
import { createDice, type Dice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs } from '../knobs.ts';
import { type RunResult, repeat, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';
import { disturbRestart, injectFault } from './faults.ts';
import { interfere, repair, startRotations } from './operator.ts';
import { hasEnded } from './overrides.ts';
import { type Instance, isHealthy } from './services.ts';
import { Site } from './site.ts';

/** The length of the period with faults, including the time that a script takes. */
const FAULTY_MS = 240_000;
/** Time for the last faults to end, and for three rotations to restart six slow instances twice each. */
const SETTLING_MS = 1_800_000;

/** Runs the scenario for one seed: sets up the services, plays the script, rotates with faults, and then settles. */
export function runRestarts(seed: string, initialHub: InitialHub, script: Script<Site>): Promise<RunResult> {
  const site = createSite(createDice(`${seed} restarts`), initialHub, script);
  return runIn(site.world, seed, async () => {
    await setUp(site, createToken);
    const untilMs = site.world.scheduler.nowMs + FAULTY_MS;
    await playCues(site.world, script, site);
    await rotateWithFaults(site, untilMs);
    await settle(site);
  });
}

interface Size {
  readonly secrets: readonly string[];
  readonly hosts: number;
  readonly services: number;
  readonly hubTimerLateMs?: number | undefined;
}

/** Creates the world, hosts and services of a run, and starts nothing. Without `size`, the seed chooses the size. */
export function createSite(dice: Dice, initialHub: InitialHub, script: Script, size?: Size): Site {
  const network = { lost: dice.pick([0, 0.03, 0.1]), late: dice.pick([0, 0.03]), doubled: 0 };
  const timing = {
    heartbeatMs: 10_000,
    hubTimerLateMs: size?.hubTimerLateMs ?? 25_000,
    gracePeriodMs: 600_000,
    slowMs: 100,
  };
  const knobs = {
    ...drawKnobs(dice),
    ...network,
    ...timing,
    hosts: size?.hosts ?? dice.pick([2, 3, 3, 4]),
    attackerEveryMs: 0,
  };
  const secrets =
    size?.secrets ?? script.choices?.secrets ?? (dice.chance(0.25) ? ['db', 'queue', 'cache'] : ['db', 'queue']);
  const unused = { callEveryMs: 0, forgottenEveryMs: 0, operatorEveryMs: 0, imports: false };
  const tokens = new TokenWorld(dice, { secrets, quietWindowMs: 20_000, ...unused });
  for (let n = 1; n <= knobs.hosts; n += 1) tokens.kinds.set(`agent-${n}`, 'neither');
  return new Site(new World(dice, withScript(knobs, script), initialHub, tokens), secrets, size?.services);
}

/**
 * Creates a token for all hosts. Accepts in advance that no service checks it, so that this does not stop rotations.
 */
async function createToken(hub: Hub, name: string): Promise<void> {
  await createSecret(hub, { name, usedBy: ['all'] }, operator);
  await acceptUnverified(
    hub,
    name,
    { code: 'no_service', who: ['all'], inAdvance: true, reason: 'only sent' },
    operator,
  );
}

/**
 * Starts the hub and the agents, creates each secret with `create`, and starts the programs. Returns once all are up.
 */
export async function setUp(site: Site, create: (hub: Hub, secret: string) => Promise<unknown>): Promise<void> {
  const { world, hosts, secrets, services, instances } = site;
  for (const { instances: own, ...service } of services) world.record(`${own.length} of ${JSON.stringify(service)}`);
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  world.hub.act('setup', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    for (const { name } of hosts) await addNew(world, hub, name);
    for (const name of secrets) await create(hub, name);
  });
  await runUntil(world, 'all hosts have the tokens', () => hosts.every(({ files }) => files.size === secrets.length));
  for (const instance of instances) site.start(instance);
  await runUntil(world, 'all programs are up', () => instances.every((one) => isSettled(world, one)));
}

/** Runs random rotations, operator commands and faults until `untilMs`. Each restart triggers additional faults. */
async function rotateWithFaults(site: Site, untilMs: number): Promise<void> {
  const { world } = site;
  const { dice, scheduler } = world;
  const every = (meanMs: number, what: string, act: (at: Site) => void): void =>
    repeat(
      world,
      what,
      () => meanMs,
      () => act(site),
    );
  every(dice.pick([60_000, 200_000]), 'a fault', () => injectFault(site, dice.pick(site.instances)));
  every(100_000, 'the operator starts rotations', startRotations);
  every(300_000, 'the operator interferes', interfere);
  every(120_000, 'the operator repairs programs', repair);
  every(10_000, 'supervisor', () => supervise(world));
  const chance = dice.pick([0.3, 0.6, 1]) / site.services.length;
  site.onRestart = (instance) => {
    if (world.faultsStopped) return;
    disturbRestart(site, instance, chance);
    if (dice.chance(0.15)) scheduler.after(0, 'the operator acts', () => dice.pick([startRotations, interfere])(site));
  };
  if (scheduler.nowMs < untilMs) startRotations(site);
  while (scheduler.nowMs < untilMs) await step(world, untilMs);
}

/**
 * Stops the faults, repairs the programs, and waits until all rotations have finished and all programs are up with the
 * current versions. Throws a `Violation` (`liveness`) if that takes longer than `SETTLING_MS`.
 */
export async function settle(site: Site): Promise<void> {
  const { world, instances } = site;
  const { scheduler } = world;
  world.record('faults stop');
  world.faultsStopped = true;
  for (const instance of instances) instance.defect = undefined;
  const tend = (): void => {
    supervise(world);
    repair(site);
    scheduler.after(30_000, 'the operator repairs programs', tend);
  };
  tend();
  const running = () => [...world.snapshot.tokenRotations.values()].filter((rotation) => !hasEnded(rotation));
  const untilMs = scheduler.nowMs + SETTLING_MS;
  while (running().length > 0 || !instances.every((one) => isSettled(world, one))) {
    if (scheduler.nowMs >= untilMs) throw new Violation('liveness', await describeStall(site));
    await step(world, untilMs);
  }
  world.coverage.note('all programs have the current versions');
}

function isSettled({ snapshot }: World, instance: Instance): boolean {
  const { service, wrapper } = instance;
  const current = service.secrets.map((secret) => snapshot.currentTokens.get(secret)).join();
  const isUp = isHealthy(instance) && wrapper?.state.step.name === 'running';
  return isUp && wrapper.processes.every(({ versions }) => versions.join() === current);
}

/** Describes each program's versions and each unfinished rotation's blockers, for the message of a failed run. */
async function describeStall({ world, instances }: Site): Promise<string> {
  const lines = instances.map(
    ({ name, wrapper }) => `${name} has ${wrapper?.processes.map(({ versions }) => versions)}`,
  );
  let isDone = false;
  world.hub.act('status', async (hub) => {
    for (const [secret, rotation] of world.snapshot.tokenRotations) {
      if (hasEnded(rotation)) continue;
      const { blockers, unverified } = await showRotation(hub, secret);
      lines.push(`${secret} is in ${rotation.phase}: ${JSON.stringify({ blockers, unverified })}`);
    }
    isDone = true;
  });
  await runUntil(world, 'the status arrives', () => isDone);
  return `the rotations do not end; ${lines.join('; ')}`;
}
