/**
 * The simulator's `turnover` scenario, for an ephemeral pool: a group of hosts that join with a shared pool token, and
 * expire when they stop sending heartbeats.
 *
 * Even seeds rotate a token while an autoscaler keeps replacing the hosts, and an undeclared caller keeps sending the
 * old token. Most hosts live for less than the quiet window (the time for which the old token must be unused), but the
 * rotation must still notice the caller, and finish without excluding a host. Odd seeds instead partition the pool or
 * stop the hub, which must not make live hosts expire.
 */

import { addPool, createSecret, expireSilentHosts, type Hub, issuePoolToken, showRotation } from '@rollcall/hub/parts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import { createWorld, runUntil, WINDOW_MS } from '../hidden-callers/scenario.ts';
import type { InitialHub } from '../init-hub.ts';
import { durableFirst } from '../invariants/durable-first.ts';
import { noSecretInOutput } from '../invariants/no-secret-in-output.ts';
import { uniformRefusal } from '../invariants/uniform-refusal.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { integrations, SECRET, Service } from '../machines/service.ts';
import { type RunResult, runIn, step } from '../run.ts';
import type { Script } from '../scripts/script.ts';
import { tokenToSend } from '../token-ledger.ts';
import type { World } from '../world.ts';

const POOL = 'web';
const HOSTS = 4;
const REPLACE_EVERY_MS = 25_000;
const EXPIRE_AFTER_MS = 90_000;
const POLL_MS = 5_000;

/** Runs the scenario for one seed. Unless the script fixes the variant, the seed's number selects it. */
export function runTurnover(seed: string, initialHub: InitialHub, script: Script): Promise<RunResult> {
  // Late timers would look like outages of the hub, during which no host expires.
  const world = createWorld(seed, initialHub, { hubTimerLateMs: 1_000 }, script);
  // The other checks assume that only operators add and remove hosts.
  world.checks = [...durableFirst, ...noSecretInOutput, ...uniformRefusal];
  const pool = new Autoscaler(world);
  return runIn(world, seed, async () => {
    await pool.setUp();
    const { hasOutages, vanishing } = world.knobs.choices;
    if (hasOutages ?? Number(seed) % 2 === 1) await partition(world, pool);
    else await rotate(world, pool, vanishing ?? (Number(seed) % 4 === 0 ? 0 : 0.3));
  });
}

/** Starts the pool's hosts, and replaces them on request. */
class Autoscaler {
  /** The pool's current machines, oldest first. */
  readonly machines: AgentMachine[] = [];
  readonly #world: World;
  #token: string | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** The machines that have received the token, and to which the load balancer therefore sends requests. */
  get serving(): AgentMachine[] {
    return this.machines.filter(({ tokensToSend }) => tokensToSend.has(SECRET));
  }

  async setUp(): Promise<void> {
    const world = this.#world;
    world.hub.start();
    await runUntil(world, 'the hub starts', () => world.hub.hub !== undefined);
    world.hub.act('setup', async (hub) => {
      await addPool(hub, POOL, { hosts: 'web-*', expireAfterMs: EXPIRE_AFTER_MS }, operator);
      await createSecret(hub, { name: SECRET, usedBy: [`pool:${POOL}`] }, operator);
      this.#token = (await issuePoolToken(hub, POOL, {}, operator)).token;
    });
    await runUntil(world, 'the pool has a token', () => this.#token !== undefined);
    while (this.machines.length < HOSTS) this.#launch();
    await runUntil(world, 'all hosts serve', () => this.serving.length === HOSTS);
  }

  /** Replaces the oldest machine with a new one. With `vanishes`, the old machine stops without telling the hub. */
  replaceOldest(vanishes: boolean): void {
    const oldest = this.machines.shift();
    if (vanishes) oldest?.crash();
    else oldest?.leave();
    this.#world.coverage.note(vanishes ? 'a host vanished' : 'a host left');
    this.#launch();
  }

  #launch(): void {
    const world = this.#world;
    const host = `web-${world.agents.size + 1}`;
    world.tokens?.kinds.set(host, 'neither');
    const machine = world.addMachine(host, host);
    machine.service = new Service(world.dice.pick(integrations), world.scheduler, machine.clock);
    machine.tokenText = this.#token;
    machine.fleet = { host };
    machine.start();
    this.machines.push(machine);
    world.coverage.note(`a host started in the phase ${world.snapshot.tokenRotations.get(SECRET)?.phase ?? 'none'}`);
  }
}

/**
 * Rotates the token while hosts are replaced. `vanishing` is the share of hosts that are terminated without leaving.
 */
async function rotate(world: World, pool: Autoscaler, vanishing: number): Promise<void> {
  const { dice, scheduler } = world;
  const oldToken = world.snapshot.tokenVersions.get(`${SECRET} 1`)?.text ?? '';
  const isDone = () => world.snapshot.tokenRotations.get(SECRET)?.phase === 'done';
  const every = (ms: number, what: string, act: () => void) =>
    scheduler.after(ms, what, () => {
      if (isDone()) return;
      act();
      every(ms, what, act);
    });
  every(REPLACE_EVERY_MS, 'the autoscaler', () => pool.replaceOldest(dice.chance(vanishing)));
  every(2_000, 'traffic', () => {
    const source = dice.pick(pool.serving);
    const target = dice.pick(pool.serving);
    if (target.service?.call(tokenToSend(source, SECRET) ?? '', '10.0.0.1', source.name) === 401)
      world.fail(new Violation('containment', `the service on ${target.name} refused ${source.name}`));
  });

  // The hidden caller calls the host that is replaced next, so the hub can learn of the call only from the evidence
  // that this host submits before it is gone.
  const fixedAtMs = scheduler.nowMs + dice.between(WINDOW_MS, 2 * WINDOW_MS);
  let lastUseMs = 0;
  every(WINDOW_MS / 2, 'a hidden caller', () => {
    if (scheduler.nowMs < fixedAtMs && pool.serving[0]?.service?.call(oldToken, '10.0.1.1', 'job') === 200)
      lastUseMs = scheduler.nowMs;
  });

  every(POLL_MS, 'the operator', () =>
    perform(world, {
      name: 'token rotation advance',
      weight: () => 1,
      perform: (_world, hub) => operate(world, hub, lastUseMs),
    }),
  );
  await runUntil(world, 'the rotation finishes under turnover', isDone);
}

/**
 * Performs one round of the operator: starts the rotation, or advances it if there are no blockers. Fails the run if a
 * host is excluded, or if `observe` has no blockers within a quiet window of `lastUseMs` and does not report vanished
 * hosts.
 */
async function operate(world: World, hub: Hub, lastUseMs: number): Promise<void> {
  if (!world.snapshot.tokenRotations.has(SECRET)) {
    await rotations.start(
      hub,
      { secret: SECRET, reason: 'planned', exclude: [], deadlineMs: null, auto: 'off' },
      operator,
    );
    return;
  }
  const { rotation, blockers, unverified = [] } = await showRotation(hub, SECRET);
  world.record(`${rotation.phase}: ${blockers.map(({ who, code }) => `${who} ${code}`).join(', ')}`);
  if (rotation.excluded.length > 0) world.fail(new Violation('turnover', 'the rotation excludes a host'));
  if (hub.pools.survey().get(POOL)?.isPaused) await expireSilentHosts(hub, POOL, operator);
  if (blockers.length > 0 || rotation.phase === 'done') return;
  const isAnnounced = unverified.some(({ code }) => code === 'hosts_vanished');
  // Clocks differ by up to 0.1 %.
  if (rotation.phase === 'observe' && !isAnnounced && world.scheduler.nowMs - lastUseMs < 0.99 * WINDOW_MS)
    world.fail(new Violation('hidden caller', 'the quiet window ended although the old token was used'));
  await rotations.advance(hub, SECRET, rotation.phase, operator);
}

/**
 * Checks that no live host expires while most of the pool is cut off or the hub is down. Then checks that a single
 * silent host does expire, and can return.
 */
async function partition(world: World, { machines }: Autoscaler): Promise<void> {
  const { dice, network, scheduler, coverage } = world;
  const isRegistered = ({ host }: AgentMachine) => world.snapshot.hosts.get(host)?.status === 'active';
  const settle = (what: string) =>
    runUntil(
      world,
      what,
      () =>
        world.hub.hub?.registry.size === HOSTS &&
        machines.every((one) => isRegistered(one) && one.state?.failures === 0) &&
        world.hub.hub.pools.survey().get(POOL)?.silent.length === 0,
    );
  const keepsAll = async (ms: number, during: string) => {
    for (const untilMs = scheduler.nowMs + ms; scheduler.nowMs < untilMs; ) {
      await step(world, untilMs);
      if (!machines.every(isRegistered)) throw new Violation('turnover', `a live host expired ${during}`);
    }
  };
  world.faultsStopped = true;
  await settle('only the live hosts are left');
  await keepsAll(30_000, 'without a fault');

  if (world.knobs.choices.hasOutages ?? dice.chance(0.7)) {
    for (const { name } of machines.slice(dice.pick([0, 1]))) network.cut(name, 'out');
    await keepsAll(1.5 * EXPIRE_AFTER_MS, 'in a partition');
    coverage.note('a partition paused expiry');
  }
  if (world.knobs.choices.hasOutages ?? dice.chance(0.5)) {
    world.hub.crash();
    await keepsAll(1.5 * EXPIRE_AFTER_MS, 'while the hub was down');
    world.hub.start();
    await keepsAll(1.5 * EXPIRE_AFTER_MS, 'after the hub was down');
    coverage.note('the hub was down for longer than the expiry');
  }
  network.reconnect();
  await keepsAll(75_000, 'while the pool reconnected');
  await settle('the pool is back');

  const lost = dice.pick(machines);
  network.cut(lost.name, 'out');
  await runUntil(world, 'a single silent host expires', () => !isRegistered(lost));
  network.reconnect();
  await settle('the expired host returns');
  coverage.note('an expired host returned');
}
