/**
 * The simulator's `units` scenario: secrets rotate for connected units, which are systemd services that the agent
 * restarts after it has changed their files. The agent's restart engine is real, and systemd is simulated.
 *
 * Rollcall must respect the restart budget, and must lose no request behind a front (the proxy that holds requests
 * during a restart). Once the faults stop, every rotation must finish, every unit that Rollcall has stopped must run
 * again without an operator, and every program must use the current versions.
 */
import { acceptUnverified, createSecret, showRotation } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { addNew, operator } from '../acts/operator.ts';
import { createDice, type Dice } from '../engine/dice.ts';
import { Violation } from '../engine/scheduler.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs } from '../knobs.ts';
import { every, type RunResult, runIn, step } from '../run.ts';
import { playCues } from '../scripts/play.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';
import { injectFault, injectLatentFaults, repairPrograms } from './faults.ts';
import type { Instance } from './instance.ts';
import { acceptRevertedFiles, isRotating, repairUnits, rotateOrRollBack } from './operator.ts';
import { UnitSite } from './site.ts';

/** The length of the period with faults, including the time that a script takes. A leak can double it. */
const FAULTY_MS = 200_000;
/**
 * The time allowed for convergence. The agent retries a restart after 1, 4 and 16 minutes, and no operator speeds that
 * up.
 */
const SETTLING_MS = 2_400_000;

/** Runs the scenario for one seed: sets up the units, plays the script, rotates with faults, and then settles. */
export function runConnectedUnits(seed: string, initialHub: InitialHub, script: Script<UnitSite>): Promise<RunResult> {
  const site = createSite(createDice(`${seed} units`), initialHub, script);
  return runIn(site.world, seed, async () => {
    await setUp(site);
    const untilMs = site.world.scheduler.nowMs + FAULTY_MS;
    await playCues(site.world, script, site);
    await rotateWithFaults(site, untilMs);
    await settle(site);
  });
}

function createSite(dice: Dice, initialHub: InitialHub, script: Script): UnitSite {
  const knobs = {
    ...drawKnobs(dice),
    lost: dice.pick([0, 0.03, 0.1]),
    late: dice.pick([0, 0.03]),
    doubled: 0,
    heartbeatMs: 15_000,
    hubTimerLateMs: 25_000,
    gracePeriodMs: 600_000,
    slowMs: 100,
    hosts: dice.pick([2, 2, 3]),
    attackerEveryMs: 0,
  };
  const secrets = script.choices?.secrets ?? (dice.chance(0.25) ? ['api', 'db'] : ['api']);
  const unused = { callEveryMs: 0, forgottenEveryMs: 0, operatorEveryMs: 0, imports: false };
  const tokens = new TokenWorld(dice, { secrets, quietWindowMs: 20_000, ...unused });
  const world = new World(dice, withScript(knobs, script), initialHub, tokens);
  for (let n = 1; n <= world.knobs.hosts; n += 1) tokens.kinds.set(`agent-${n}`, 'neither');
  return new UnitSite(world, secrets);
}

/** Creates the secrets, boots the hosts with version 1 already in their files, and then adds the hosts to the hub. */
async function setUp(site: UnitSite): Promise<void> {
  const { world, hosts, secrets, services, instances } = site;
  for (const service of services) world.record(JSON.stringify(service));
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  world.hub.act('setup', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    for (const name of secrets) {
      await createSecret(hub, { name, usedBy: ['all'] }, operator);
      const risk = { code: 'no_service', who: ['all'], inAdvance: true, reason: 'only sent' };
      await acceptUnverified(hub, name, risk, operator);
    }
  });
  await runUntil(world, 'the secrets exist', () => world.snapshot.currentTokens.size === secrets.length);
  for (const { file, service } of instances) file.install(new Map(service.secrets.map((secret) => [secret, 1])));
  world.scheduler.after(2_000, 'the hosts boot', () => {
    for (const host of hosts) host.boot();
  });
  await runUntil(world, 'all units are up', () => instances.every(({ unit }) => unit.isHealthy));
  world.hub.act('setup', async (hub) => {
    for (const { name } of hosts) await addNew(world, hub, name);
  });
  const hasSecrets = ({ host }: Instance): boolean => secrets.every((secret) => host.machine.applied.has(secret));
  await runUntil(world, 'all hosts have the secrets', () => instances.every(hasSecrets));
}

async function rotateWithFaults(site: UnitSite, untilMs: number): Promise<void> {
  const { world, instances } = site;
  const { dice, scheduler } = world;
  if (scheduler.nowMs >= untilMs) return;
  every(world, dice.pick([40_000, 150_000]), 'a fault', () => injectFault(site, dice.pick(instances)));
  every(world, 60_000, 'the operator rotates', () => rotateOrRollBack(site));
  every(world, 60_000, 'the operator accepts items', () => acceptRevertedFiles(site));
  every(world, 120_000, 'the operator repairs units', () => repairUnits(site));
  attractFaults(site, dice.pick([0.3, 0.6, 1]));
  injectLatentFaults(site);
  rotateOrRollBack(site);
  while (scheduler.nowMs < untilMs) await step(world, untilMs);
  // Otherwise the repairs would nearly always come before the deadline of a leak.
  const lastMs = untilMs + FAULTY_MS;
  while (scheduler.nowMs < lastMs && usesLeakedVersion(site)) await step(world, lastMs);
}

/** Whether a program still uses a version that has leaked. */
function usesLeakedVersion({ world, instances }: UnitSite): boolean {
  return [...world.snapshot.tokenRotations.values()].some(
    ({ secret, reason, from_version: leaked }) =>
      reason === 'leak' && instances.some(({ unit }) => unit.process?.versions.get(secret) === leaked),
  );
}

/**
 * Injects additional faults shortly after a host receives a restart slot, because a fault at a random time rarely
 * coincides with a restart.
 */
function attractFaults(site: UnitSite, chance: number): void {
  const { dice, scheduler } = site.world;
  for (const { machine, instances } of site.hosts) {
    let hadSlot = false;
    site.watchers.add(() => {
      const hasSlot = Boolean(machine.state?.turns?.length);
      if (hasSlot && !hadSlot)
        for (const withinMs of [0, dice.pick([1_000, 5_000, 20_000])].filter(() => dice.chance(chance / 2)))
          scheduler.after(dice.below(withinMs), 'a fault', () => injectFault(site, dice.pick(instances)));
      hadSlot = machine.state === undefined ? hadSlot : hasSlot;
    });
  }
}

/**
 * Stops the faults, repairs the programs, and waits until all rotations have finished and all units are settled. Throws
 * a `Violation` if that takes longer than `SETTLING_MS`.
 */
async function settle(site: UnitSite): Promise<void> {
  const { world, instances, secrets } = site;
  const { scheduler } = world;
  world.record('faults stop');
  world.faultsStopped = true;
  repairPrograms(site);
  const tend = (): void => {
    supervise(world);
    repairUnits(site);
    acceptRevertedFiles(site);
    scheduler.after(45_000, 'the operator repairs units', tend);
  };
  tend();
  const untilMs = scheduler.nowMs + SETTLING_MS;
  while (secrets.some((secret) => isRotating(site, secret)) || !instances.every((one) => isSettled(world, one))) {
    if (scheduler.nowMs >= untilMs) throw await explainStall(site);
    await step(world, untilMs);
  }
  world.coverage.note('all units use the current versions');
}

/** Whether the unit serves requests with the current versions, and its next start would load them too. */
function isSettled({ snapshot }: World, { unit, file, front }: Instance): boolean {
  if (!unit.isHealthy || unit.job !== undefined || ['held', 'refused'].includes(front?.treatment ?? '')) return false;
  const used = [...(unit.process?.versions ?? []), ...file.readVersions()];
  return used.every(([secret, version]) => snapshot.currentTokens.get(secret) === version);
}

/** Returns the violation for a run that has not converged, with each unit's state and each rotation's blockers. */
async function explainStall(site: UnitSite): Promise<Violation> {
  const { world, instances, outages, secrets } = site;
  const lines = instances.map(
    ({ name, unit }) => `${name} is ${unit.state} with [${[...(unit.process?.versions.values() ?? [])].join()}]`,
  );
  let isDone = false;
  world.hub.act('status', async (hub) => {
    for (const secret of secrets.filter((one) => isRotating(site, one))) {
      const { rotation, blockers, unverified } = await showRotation(hub, secret);
      lines.push(`${secret} is in ${rotation.phase}: ${JSON.stringify({ blockers, unverified })}`);
    }
    isDone = true;
  });
  await runUntil(world, 'the status arrives', () => isDone);
  const down = [...outages.open.keys()].map(({ name }) => name).join(', ');
  return down === ''
    ? new Violation('liveness', `the units do not converge; ${lines.join('; ')}`)
    : new Violation('stopped units', `Rollcall has stopped ${down}, and never started it again; ${lines.join('; ')}`);
}
