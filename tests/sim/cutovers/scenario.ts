/**
 * The simulator's `cutovers` scenario. A cutover (the policy `--switch together`) switches all hosts to the new version
 * at the same moment, for servers that accept only one value.
 *
 * The seed selects a plan (see `plan.ts`): a story, such as a leak or a rollback, and a fault that makes the hub or a
 * host disappear during certain steps of the cutover or its rollback. Once the faults stop, the rotation must finish
 * without an operator, and every process, file and server must use the same version.
 */
import { GROWING_BATCH, shortestDeadlineMs } from '@rollcall/core/rotation';
import { changePolicy } from '@rollcall/hub/internal/simulator';
import { createSecret, type Hub } from '@rollcall/hub/parts';
import { addNew, operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createDice, type Dice } from '../engine/dice.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { drawKnobs, type Knobs } from '../knobs.ts';
import { isOver } from '../machines/store-snapshot.ts';
import { type RunResult, runIn, step } from '../run.ts';
import { TokenWorld } from '../token-world.ts';
import { World } from '../world.ts';
import { armFault, attractFaults } from './faults.ts';
import { hasConverged, VerifiedCheck, waitUntil } from './outcome.ts';
import { drawPlan, isRollbackStep, type Plan, type Step, type Story } from './plan.ts';
import { TRIAL_EXPIRES_MS } from './restart-checks.ts';
import { CutoverSite, SECRET } from './site.ts';
import { MISBEHAVIORS } from './storing-server.ts';

/** Lost messages can roll a cutover back before the step of its fault. The operator then rotates again. */
const MOST_ROTATIONS = 3;
/** For how long further faults can follow the planned one, or the operator's last command. */
const FAULTY_MS = 120_000;
const RETRY_COMMAND_MS = 10_000;

interface Run {
  readonly site: CutoverSite;
  readonly plan: Plan;
  readonly verified: VerifiedCheck;
  /** The planned steps in which the fault has not yet occurred. */
  readonly pending: Set<Step>;
}

/**
 * Runs the scenario for one seed. Rotates until the fault has occurred in every planned step, at most `MOST_ROTATIONS`
 * times, and checks after each rotation that all participants converge.
 */
export function runCutovers(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const dice = createDice(`${seed} cutovers`);
  const plan = drawPlan(seed, dice);
  const world = createWorld(dice, initialHub);
  const site = new CutoverSite(world, plan.topology);
  const run: Run = { site, plan, verified: new VerifiedCheck(site), pending: new Set(plan.steps) };
  world.checks = [...world.checks, run.verified];
  return runIn(world, seed, async () => {
    world.record(`${JSON.stringify(plan)} ${JSON.stringify(site.service.unitFile)}`);
    await setUp(site);
    planFaults(run);
    for (let count = 0; count < MOST_ROTATIONS && run.pending.size > 0; count += 1) {
      await rotate(run);
      await runFor(site, FAULTY_MS, () => hasEnded(site));
      world.faultsStopped = run.pending.size === 0;
      await waitUntil(site, 'the rotation finishes', () => hasEnded(site));
      await run.verified.assertReportIsTrue();
      await waitUntil(site, 'all participants use one version', () => hasConverged(site));
    }
    for (const trait of [plan.topology, plan.story]) world.coverage.note(`a cutover converged: ${trait}`);
    const failure = world.snapshot.cutovers.get(SECRET)?.failure;
    if (failure !== undefined) world.coverage.note(`the hub rolled a cutover back: ${failure.code}`);
  });
}

function createWorld(dice: Dice, initialHub: InitialHub): World {
  const knobs: Knobs = {
    ...drawKnobs(dice),
    choices: { stop: 'killed' },
    lost: dice.pick([0, 0, 0.03]),
    late: dice.pick([0, 0.03]),
    doubled: 0,
    heartbeatMs: 15_000,
    hubTimerLateMs: 25_000,
    gracePeriodMs: 600_000,
    slowMs: 100,
    hosts: dice.pick([2, 2, 3]),
    attackerEveryMs: 0,
  };
  const unused = { callEveryMs: 0, forgottenEveryMs: 0, operatorEveryMs: 0, imports: false };
  const tokens = new TokenWorld(dice, { secrets: [SECRET], quietWindowMs: 20_000, ...unused });
  for (let n = 1; n <= knobs.hosts; n += 1) tokens.kinds.set(`agent-${n}`, 'neither');
  return new World(dice, knobs, initialHub, tokens);
}

async function setUp({ world, hosts, instances, server }: CutoverSite): Promise<void> {
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  let isCreated = false;
  world.hub.act('setup', async (hub) => {
    await createSecret(hub, { name: 'master' }, operator);
    await createSecret(hub, { name: SECRET, usedBy: ['all'] }, operator);
    await changePolicy(hub, SECRET, { set: { switch: 'together', unattended: true } }, operator);
    isCreated = true;
  });
  await runUntil(world, 'the secret exists', () => isCreated);
  for (const { file } of instances) file.install(new Map([[SECRET, 1]]));
  if (server !== undefined) server.value = world.snapshot.tokenVersions.get(`${SECRET} 1`)?.text ?? '';
  world.scheduler.after(2_000, 'the hosts boot', () => {
    for (const host of hosts) host.boot();
  });
  await runUntil(world, 'all hosts are on', () => hosts.every(({ power }) => power === 'on'));
  await runUntil(world, 'all units are up', () => instances.every(({ unit }) => unit.isHealthy));
  world.hub.act('setup', async (hub) => {
    for (const { name } of hosts) await addNew(world, hub, name);
  });
  const hasConfirmed = (host: string): boolean =>
    (world.snapshot.tokenAssignments.get(`${SECRET} ${host}`)?.acked_revision ?? 0) > 0;
  await runUntil(world, 'all hosts have the secret', () => hosts.every(({ name }) => hasConfirmed(name)));
}

/**
 * Arranges for the planned fault to occur in each planned step, and chooses how the set command (the command that
 * stores the new value on the server) misbehaves. Random faults can follow the last planned fault.
 */
function planFaults({ site, plan, pending }: Run): void {
  const { dice } = site.world;
  const weigh = (one: (typeof MISBEHAVIORS)[number]): number => (one === 'times out and takes effect late' ? 2 : 1);
  const drawn = Array.from({ length: dice.pick([0, 1, 2, 2]) }).flatMap(() => dice.weigh(MISBEHAVIORS, weigh) ?? []);
  const misbehaviors = dice.chance(0.3) ? (['works', ...drawn] as const) : drawn;
  // If the fault is planned for a later step, the set command misbehaves only after that fault. Otherwise its failure
  // would roll the cutover back before that step.
  const lateStep = plan.steps.find((one) => one === 'switching' || one === 'verifying');
  if (lateStep === undefined) site.server?.misbehaviors.push(...misbehaviors);
  for (const planned of plan.steps)
    armFault(site, { step: planned, fault: plan.fault }, () => {
      pending.delete(planned);
      if (planned === lateStep) site.server?.misbehaviors.push(...drawn);
      if (pending.size === 0) attractFaults(site, dice.pick([0, 0.3, 0.7]));
    });
}

/**
 * Starts a rotation, and plays the story until the planned faults have occurred or the rotation has finished, and the
 * operator has nothing left to do.
 */
async function rotate(run: Run): Promise<void> {
  const { site, plan, pending } = run;
  const { dice } = site.world;
  await startRotation(site, plan.story === 'a leak' ? 'leak' : 'planned');
  breakNewVersion(site, plan.story);
  await waitUntil(site, 'the switch meets its faults', () => [...pending].every(isRollbackStep) || hasEnded(site));
  if (plan.story === 'an operator rolls back') {
    // Wait for the first change, because an earlier rollback skips the steps in which the fault is planned.
    const isTooEarly = (): boolean => pending.size > 0 && [undefined, 'testing', 'preparing'].includes(site.step);
    await waitUntil(site, 'a host switches', () => !isTooEarly() || hasEnded(site));
    await runFor(site, dice.below(dice.pick([1_000, 40_000])), () => hasEnded(site));
    await rollBack(run);
  } else if (plan.story === 'an operator rolls back after done') {
    await waitUntil(site, 'the rotation finishes', () => hasEnded(site));
    if (dice.chance(0.3)) await runFor(site, TRIAL_EXPIRES_MS, () => isRollingBack(site));
    await rollBack(run);
  } else if (plan.story === 'a leak during a rollback') {
    await waitUntil(
      site,
      'the hosts switch',
      () => ['switching', 'verifying', 'verified'].includes(site.step ?? '') || isRollingBack(site) || hasEnded(site),
    );
    await runFor(site, dice.below(40_000), () => hasEnded(site));
    await rollBack(run);
    await runFor(site, dice.below(dice.pick([1_000, 40_000])), () => hasEnded(site));
    await startRotation(site, 'leak');
  }
  await waitUntil(site, 'the rollback meets its faults', () => pending.size === 0 || hasEnded(site));
}

function startRotation(site: CutoverSite, reason: 'planned' | 'leak'): Promise<void> {
  const { dice, knobs } = site.world;
  const inMs = shortestDeadlineMs(knobs.heartbeatMs) + dice.between(60_000, dice.pick([240_000, 600_000]));
  const act = (hub: Hub): Promise<unknown> => {
    const deadlineMs = reason === 'leak' ? hub.clock.now() + inMs : null;
    const input = { secret: SECRET, reason, exclude: [], deadlineMs, auto: 'all', batch: GROWING_BATCH } as const;
    return rotations.start(hub, input, operator);
  };
  const last = site.rotation?.id;
  return repeatCommand(site, 'start a rotation', act, () => site.rotation?.id !== last);
}

/**
 * Makes programs or a server fail with the new version, if the story calls for that. The version stays broken for the
 * rest of the run, because no operator repairs anything.
 */
function breakNewVersion(site: CutoverSite, story: Story): void {
  const { world, instances, server, rotation } = site;
  const { dice } = world;
  const { from_version: old = 0, to_version: version = 0 } = rotation ?? {};
  if (story === 'a program exits with the new version')
    for (const instance of dice.chance(0.5) ? instances : [dice.pick(instances)])
      instance.defect = { kind: 'exits', only: { secret: SECRET, version } };
  if (story !== 'a server rejects the new version') return;
  if (server !== undefined) server.rejectedVersion = version;
  else site.brokenPeer = { instance: dice.pick(instances), version, ...(dice.chance(0.6) && { instead: old }) };
}

async function rollBack({ site, verified }: Run): Promise<void> {
  await verified.assertReportIsTrue();
  if (site.rotation?.phase === 'done') site.world.coverage.note('an operator rolled back a finished cutover');
  const act = (hub: Hub): Promise<unknown> => rotations.rollBack(hub, SECRET, 'not today', operator);
  await repeatCommand(site, 'roll back', act, () => isRollingBack(site));
}

/** Repeats the command until `hasWorked` returns `true`, because the hub may be down. */
function repeatCommand(
  site: CutoverSite,
  name: string,
  act: (hub: Hub) => Promise<unknown>,
  hasWorked: () => boolean,
): Promise<void> {
  const { world } = site;
  let dueAtMs = 0;
  return waitUntil(site, `the operator can ${name}`, () => {
    if (hasWorked()) return true;
    if (world.scheduler.nowMs < dueAtMs) return false;
    dueAtMs = world.scheduler.nowMs + RETRY_COMMAND_MS;
    perform(world, { name, weight: () => 1, perform: (_world, hub) => act(hub) });
    return false;
  });
}

/** Runs the simulation for `ms`, or until `isCutShort` returns `true`. */
async function runFor({ world }: CutoverSite, ms: number, isCutShort: () => boolean): Promise<void> {
  const untilMs = world.scheduler.nowMs + ms;
  while (world.scheduler.nowMs < untilMs && !isCutShort()) await step(world, untilMs);
}

function hasEnded({ rotation }: CutoverSite): boolean {
  return rotation !== undefined && isOver(rotation);
}

/** Whether the rotation is being rolled back, or has been rolled back. */
function isRollingBack({ rotation }: CutoverSite): boolean {
  return ['reverting', 'withdrawing', 'rolled_back'].includes(rotation?.phase ?? '');
}
