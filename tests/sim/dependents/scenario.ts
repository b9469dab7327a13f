/**
 * The simulator's `dependents` scenario: a host on which something depends is lost before or during a rotation. That
 * host writes the secret to a store, such as a secret manager. It also runs either a service that checks the secret, or
 * the issuer that creates the secret at a vendor.
 *
 * The operator confirms every step that has no blocker, and a new host eventually takes over. The hub must report the
 * dependents that the rotation leaves behind (see `Naming` in `checks.ts`), and in the end the store must offer only
 * the current version.
 */

import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { setIssuer } from '@rollcall/hub/internal/simulator';
import {
  addPool,
  createSecret,
  evictHost,
  type Hub,
  issuePoolToken,
  removeHost,
  showRotation,
} from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createDice } from '../engine/dice.ts';
import { runUntil } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { durableFirst } from '../invariants/durable-first.ts';
import { noInternalError } from '../invariants/no-internal-error.ts';
import { noSecretInOutput } from '../invariants/no-secret-in-output.ts';
import { pass } from '../issuers/episodes.ts';
import { command } from '../issuers/operator.ts';
import { offeredBy } from '../issuers/secret-manager.ts';
import { newestRotation, QUIET_MS, SECRET, textOf } from '../issuers/site.ts';
import { drawKnobs } from '../knobs.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { type RunResult, runIn } from '../run.ts';
import { type Script, withScript } from '../scripts/script.ts';
import { World } from '../world.ts';
import { Naming, storeNeverGoesBack } from './checks.ts';
import { Estate, POOL } from './estate.ts';
import { tamper } from './tampering.ts';

/** How the host is lost: it expires from its pool, an operator removes or evicts it, or its agent leaves. */
const losses = ['expired', 'removed', 'evicted', 'left'] as const;
export type Loss = (typeof losses)[number];

const POLL_MS = 10_000;
const EXPIRE_AFTER_MS = 90_000;
const PHASES = ['accept', 'switch', 'observe', 'disable', 'done'];

/**
 * Runs the scenario for one seed. Unless the script fixes them, the seed's number selects the kind of loss, and whether
 * the secret has an issuer.
 */
export function runDependents(seed: string, initialHub: InitialHub, script: Script): Promise<RunResult> {
  const dice = createDice(`${seed} dependents`);
  const faults = { lost: dice.pick([0, 0.02]), late: dice.pick([0, 0.02]), faultPerStep: 0, slowMs: 100 };
  // Late timers would look like outages of the hub, during which no host expires.
  const timing = { heartbeatMs: 10_000, hubTimerLateMs: 3_000, quietWindowMs: QUIET_MS };
  const world = new World(dice, withScript({ ...drawKnobs(dice), ...faults, ...timing }, script), initialHub);
  const { choices } = world.knobs;
  // Consecutive seeds cycle through the cases, so that a short batch covers all of them.
  const estate = new Estate(world, choices.isIssued ?? Math.floor(Number(seed) / losses.length) % 2 === 1);
  const naming = new Naming(estate);
  // The other checks assume that only operators add and remove hosts.
  world.checks = [...durableFirst, ...noSecretInOutput, noInternalError, naming.check, storeNeverGoesBack(estate)];
  return runIn(world, seed, () => play(estate, naming, choices.loss ?? (losses[Number(seed) % losses.length] as Loss)));
}

async function play(estate: Estate, naming: Naming, loss: Loss): Promise<void> {
  const { world, store, vendor } = estate;
  const { dice } = world;
  const { choices } = world.knobs;
  const victim = await setUp(estate);
  const first = store.latest ?? '';
  const reason = choices.reason ?? dice.pick(['planned', 'planned', 'leak'] as const);
  // A service is only left behind if it misses the new version.
  const isEarly = dice.chance(['expired', 'left'].includes(loss) && vendor === undefined ? 0.7 : 0.3);
  const phase = choices.phase ?? (isEarly ? 'none' : dice.pick(['accept', 'accept', 'switch', 'observe']));
  const rollsBack = reason === 'planned' && phase === 'observe' && dice.chance(0.6);
  let isDue = phase !== 'none';
  const poll = (): void => {
    supervise(world);
    if (isDue && !naming.hasJudgedEnd) command(world, 'secret show', (hub) => operate(world, hub, naming, reason));
    world.scheduler.after(POLL_MS, 'the operator acts', poll);
  };
  poll();

  const isReached = (): boolean => PHASES.indexOf(newestRotation(world)?.phase ?? '') >= PHASES.indexOf(phase);
  await runUntil(world, `the phase is ${phase}`, isReached);
  await pass(world, dice.pick([0, 3_000, 9_000]));
  await lose(estate, victim, loss);
  if (rollsBack) command(world, 'rotation rollback', (hub) => rotations.rollBack(hub, SECRET, 'a loss', operator));
  else if (dice.chance(0.3)) world.hub.crash();
  isDue = true;

  // A rotation must not finish without its issuer. The new host sometimes arrives late, to give the rotation time to
  // try.
  const successorAfter =
    choices.successorAfter ?? (vendor !== undefined || dice.chance(0.3) ? dice.pick([0, 70_000]) : 'the rotation');
  if (successorAfter !== 'the rotation') await pass(world, successorAfter);
  else await runUntil(world, 'the rotation ends without the lost host', () => naming.hasJudgedEnd);
  await takeOver(estate, naming.hasJudgedEnd ? `after a rotation (${reason})` : 'during a rotation');
  await runUntil(world, 'the rotation ends', () => naming.hasJudgedEnd);

  const current = textOf(world.snapshot, world.snapshot.currentTokens.get(SECRET));
  const isClean = (): boolean =>
    store.latest === current && store.versions.every((one) => (offeredBy(one) ?? current) === current);
  await runUntil(world, 'the store offers only the current version', isClean);
  if (victim.isUp) {
    await pass(world, 70_000);
    world.coverage.note('a lost agent kept running beside its successor');
  } else if (first !== current && (choices.tampers ?? dice.chance(0.4))) await tamper(estate, first);
}

/** Starts the hub and a pool of three hosts, and creates the secret. Returns the machine that writes to the store. */
async function setUp(estate: Estate): Promise<AgentMachine> {
  const { world, vendor, store } = estate;
  world.hub.start();
  await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
  world.hub.act('setup', async (hub) => {
    await addPool(hub, POOL, { hosts: `${POOL}-*`, expireAfterMs: EXPIRE_AFTER_MS }, operator);
    estate.poolToken = (await issuePoolToken(hub, POOL, {}, operator)).token;
  });
  await runUntil(world, 'the pool has a token', () => estate.poolToken !== undefined);
  const machines = [estate.launch('plain'), estate.launch('plain'), estate.launch('keeper')] as const;
  await runUntil(world, 'all hosts report', () => machines.every(({ state }) => state?.lastAnswer !== undefined));
  const usedBy = [`pool:${POOL}`];
  command(world, 'secret create', (hub) =>
    vendor === undefined
      ? createSecret(hub, { name: SECRET, usedBy }, operator)
      : setIssuer(hub, SECRET, { host: estate.keeper, value: vendor.add('the import').value, usedBy }, operator),
  );
  await runUntil(world, 'the store has the token', () => store.latest !== undefined);
  await pass(world, 2 * POLL_MS);
  return machines[2];
}

/**
 * Performs one round of the operator: starts the rotation, or shows its status to `naming` and then resumes it or
 * advances it if possible.
 */
async function operate(world: World, hub: Hub, naming: Naming, reason: 'planned' | 'leak'): Promise<void> {
  if (newestRotation(world) === undefined) {
    const deadlineMs = reason === 'leak' ? hub.clock.now() + 2 * shortestDeadlineMs(world.knobs.heartbeatMs) : null;
    await rotations.startExcludingStranded(hub, { secret: SECRET, reason, deadlineMs }, operator);
    return;
  }
  const status = await showRotation(hub, newestRotation(world)?.id ?? '');
  const { rotation, blockers, unverified = [] } = status;
  world.record(
    `${reason}, ${rotation.phase}: ${[...blockers, ...unverified].map(({ who, code }) => `${who} ${code}`).join(', ')}`,
  );
  naming.read(status);
  if (blockers.some(({ code }) => code === 'issuer_gone')) world.coverage.note('a rotation waited for a new issuer');
  if (rotation.pausedBecause !== null) await rotations.resume(hub, SECRET, operator);
  else if (blockers.length === 0 && !naming.hasJudgedEnd)
    await rotations.advance(hub, SECRET, rotation.phase, operator);
}

/**
 * Takes the machine away as `loss` describes, and waits until the hub no longer lists it as active. Its service keeps
 * running if the host merely expires, or only its agent stops. In the other cases, an operator or the agent has
 * declared that the machine is gone, so it counts as terminated.
 */
async function lose({ world, vendor, terminated }: Estate, machine: AgentMachine, loss: Loss): Promise<void> {
  const { host } = machine;
  world.record(`${host} is lost: ${loss}`);
  machine.isGone = true;
  const { agent } = world.knobs.choices;
  const isStop = loss === 'left' && vendor === undefined && (agent ? agent === 'ends' : world.dice.chance(0.6));
  if (isStop) world.coverage.note('an agent stopped while its service lived');
  else if (loss !== 'expired') terminated.add(machine);
  if (loss === 'left') machine.leave(isStop ? [SECRET] : undefined);
  else if (vendor === undefined && (agent ? agent === 'is cut off' : world.dice.chance(0.5)))
    world.network.cut(host, 'out');
  else machine.crash();
  if (loss === 'removed') command(world, 'host remove', (hub) => removeHost(hub, host, operator));
  if (loss === 'evicted') command(world, 'host evict', (hub) => evictHost(hub, host, true, operator));
  await runUntil(world, `${host} is out`, () => world.snapshot.hosts.get(host)?.status !== 'active');
  world.coverage.note(`the host of a store was lost: ${loss}`);
  if (vendor !== undefined) world.coverage.note(`the host of an issuer was lost: ${loss}`);
  else if (loss === 'expired' && !machine.isUp) world.coverage.note('an agent died while its service lived');
}

/** Starts a new host that writes to the store, and makes it the issuer if the secret has one. */
async function takeOver(estate: Estate, when: string): Promise<void> {
  const { world, vendor } = estate;
  const { host, tokensToSend } = estate.launch('keeper');
  world.record(`${host} takes over`);
  await runUntil(world, `${host} has the token`, () => tokensToSend.has(SECRET));
  world.coverage.note(`a store was taken over ${when}`);
  if (vendor === undefined) return;
  await runUntil(world, `${host} reports`, () => world.agents.get(host)?.state?.lastAnswer !== undefined);
  command(world, 'secret issuer', (hub) => setIssuer(hub, SECRET, { host }, operator));
}
