/**
 * The simulator's checks of the "restart budget" guarantee for programs under `rollcall run` (the wrapper). They
 * observe what the simulated processes really do, and do not rely on the agents' reports. They fail a run if Rollcall:
 * - takes down more instances of a service at once than its budget or `--batch` allows
 * - stops the last healthy instance of a service that is unavailable during a restart
 * - starts another restart after the hub has learned that a restart of the same service failed
 * - disables or withdraws a version that a process still uses
 *
 * Deadlines and exclusions exempt some of these cases (see `overrides.ts`). The hub can act only on what agents have
 * reported, so the checks also track when it learned each fact.
 */
import { versionIn } from '@rollcall/core/internal/run';
import { Violation } from '../engine/scheduler.ts';
import { applies } from '../exemptions.ts';
import type { Check } from '../invariants/invariant.ts';
import type { RotationRow } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { findDeadline, hasEnded, isExcluded, type Override } from './overrides.ts';
import { areCurrent, type Instance, isAlive, isHealthy, type Service } from './services.ts';
import type { Observer, Process, Wrapper } from './wrapper.ts';

/**
 * Something that happened to an instance at `atMs`. `heardAtMs` is when the hub learned of it: when the hub answered a
 * heartbeat that the agent sent after it could have observed the fact.
 */
interface Fact {
  readonly atMs: number;
  heardAtMs?: number;
}

/** What the checks track about one instance. */
interface Notes {
  /**
   * The instance's last restart: the versions before and after it, the `--batch` that applied, and what overrode the
   * budget, if anything.
   */
  restart?: {
    readonly from: readonly number[];
    readonly batch: number;
    override: Override | undefined;
    to?: readonly number[];
  };
  /** Whether that restart has stopped a healthy process, and the instance has not been healthy since. */
  isTaken: boolean;
  /**
   * Set when a process that a restart started has exited because of its defect. `wrapper` is the wrapper in which that
   * last happened.
   */
  failure?: (Fact & { readonly wrapper: Wrapper | undefined }) | undefined;
  /**
   * The wrapper whose restart has failed, until the instance uses the current versions. Unlike `failure`, this is not
   * cleared by an exclusion.
   */
  failedIn?: Wrapper | undefined;
  /** Set while the instance has no process that is ready, whatever the cause. */
  outage?: Fact | undefined;
  /** When the instance first stayed up. Until the hub has learned that, it may not know that the instance exists. */
  arrival?: Fact | undefined;
  /** When the instance's wrapper started. Cleared once its program has stayed up. */
  startedAtMs?: number | undefined;
  /** When the wrapper that the hub expects to be running exited. Cleared once a later wrapper has stayed up. */
  missedSinceMs?: number | undefined;
  /** The largest `--batch` that has applied during the instance's current restart slot, or 1 if it has no slot. */
  batch: number;
}

/** Tracks all instances, and fails the run on a violation. `Site` passes it the wrappers' events. */
export class RestartChecks implements Omit<Observer, 'onExit'> {
  /** The `--batch` that the operator gave, for the last rotation of each secret. */
  readonly batches: Map<string, number> = new Map();
  readonly #world: World;
  readonly #notes: ReadonlyMap<Instance, Notes>;
  /** For each heartbeat, by its body: the time up to which its agent had observed the programs. */
  readonly #seenUntilMs = new WeakMap<Uint8Array, number>();

  constructor(world: World, services: readonly Service[]) {
    this.#world = world;
    this.#notes = new Map(
      services.flatMap(({ instances }) => instances.map((one) => [one, { isTaken: false, batch: 1 }])),
    );
  }

  /** The hooks to add to `world.checks`. They follow heartbeats, restart slots and phases. */
  readonly check: Check = {
    onStep: () => this.follow(),
    onRequest: (_world, machine, { path, body }) => {
      const host = [...this.#notes.keys()].find((one) => one.host.machine === machine)?.host;
      if (path === '/v1/heartbeat' && host && body) this.#seenUntilMs.set(body, host.noteHeartbeat());
    },
    onAnswered: ({ scheduler }, { request }, { status }) => {
      const seenUntilMs = status === 200 ? (this.#seenUntilMs.get(request.body) ?? 0) : 0;
      for (const [{ host }, { failure, outage, arrival }] of this.#notes) {
        if (host.name !== request.from) continue;
        for (const fact of [failure, outage, arrival])
          if (fact && fact.atMs < seenUntilMs) fact.heardAtMs ??= scheduler.nowMs;
      }
    },
    onCommit: (_world, before, after) => {
      this.#followTurns();
      for (const [secret, rotation] of after.tokenRotations) {
        const last = before.tokenRotations.get(secret);
        if (last?.id === rotation.id && last.phase !== rotation.phase) this.#onPhase(rotation);
      }
    },
  };

  /**
   * Updates what is tracked about each instance from its current state. Call it after each step, and before a check.
   */
  follow(): void {
    const atMs = this.#world.scheduler.nowMs;
    for (const [instance, notes] of this.#notes) {
      const { wrapper } = instance;
      if (isHealthy(instance)) {
        [notes.isTaken, notes.outage] = [false, undefined];
        if (wrapper?.state.step.name === 'running') this.#onStayedUp(instance);
        if (isRepaired(instance, notes)) notes.failure = undefined;
        if (hasCurrentProcess(instance)) notes.failedIn = undefined;
      } else if (wrapper?.processes.some(({ state }) => state === 'ready')) notes.outage = undefined;
      else notes.outage ??= { atMs };
      if (wrapper === undefined && (notes.arrival ?? notes.failure)) notes.missedSinceMs ??= atMs;
      if (!isExcluded(this.#world, instance)) continue;
      if (notes.restart) notes.restart.override ??= 'excluded';
      this.forget(instance);
    }
  }

  /** Stops requiring the hub to account for the instance, until the instance has stayed up again. */
  forget(instance: Instance): void {
    Object.assign(this.#of(instance), { failure: undefined, arrival: undefined, missedSinceMs: undefined });
  }

  /** Records that an operator stops the instance, so that its downtime does not count against the restart budget. */
  onStopped(instance: Instance): void {
    this.forget(instance);
    this.#of(instance).isTaken = false;
  }

  /**
   * Records that a restart begins. Fails the run if the hub knew that another instance of the service had failed,
   * unless a deadline has passed or this instance is retrying its own failed restart.
   */
  onRestart(instance: Instance): void {
    const world = this.#world;
    const notes = this.#of(instance);
    this.follow();
    const override = findDeadline(world, instance) ?? (isExcluded(world, instance) ? 'excluded' : undefined);
    const from = instance.wrapper?.processes[0]?.versions ?? [];
    notes.restart = { from, batch: notes.batch, override };
    world.record(`${instance.name} begins a restart${override ? ` (${override})` : ''}`);
    world.coverage.note(`a restart began: ${instance.service.handover}`);
    if (!this.#peersOf(instance).every(isAlive)) world.coverage.note('a restart began while an instance was dead');
    if (notes.failure !== undefined) {
      world.coverage.note('a failed restart was tried again');
      return;
    }
    if (notes.failedIn !== undefined && notes.failedIn === instance.wrapper) {
      world.coverage.note('a failed restart was tried again after an exclusion');
      return;
    }
    const failed = this.#peersOf(instance).find((peer) => knows(instance, this.#of(peer).failure));
    if (applies(world, 'restarts after a failure', override === 'past a deadline' ? override : undefined) && failed)
      this.#fail(`${instance.name} begins a restart, although the hub has heard that ${failed.name} failed`);
  }

  onStarted(instance: Instance, { versions, defect, purpose }: Process): void {
    const notes = this.#of(instance);
    this.#world.record(`${instance.name} starts with ${versions} (${purpose}${defect ? `, ${defect}` : ''})`);
    if (purpose === 'first') notes.startedAtMs = this.#world.scheduler.nowMs;
    if (purpose === 'back') this.#world.coverage.note('a program went back to its previous versions');
    if (purpose !== 'switch' || notes.restart === undefined) return;
    notes.restart.to = versions;
    if (notes.restart.from.filter((version, at) => version !== versions[at]).length > 1)
      this.#world.coverage.note('a restart served two secrets');
  }

  /**
   * Records that a restart has taken `process` out of service, and checks the budget. Does nothing if another process
   * keeps the instance healthy, or if `process` was defective anyway.
   */
  onTaken(instance: Instance, process: Process): void {
    if (isHealthy(instance) || process.defect !== undefined) return;
    this.follow();
    const notes = this.#of(instance);
    notes.isTaken = true;
    this.#world.record(`${instance.name} is taken down`);
    this.#checkBudget(instance, notes.restart?.override);
    if (instance.service.handover === 'closes') this.#checkLastHealthy(instance, notes.restart?.override);
  }

  /** Records a failed restart if a process that was started with new versions has exited with a defect. */
  onEnded(instance: Instance, { defect, purpose, versions }: Process): void {
    if (defect === undefined) return;
    this.#world.record(`${instance.name} has ended with ${versions}`);
    const isInStop = instance.wrapper?.state.stop !== undefined;
    if (purpose !== 'switch' || isInStop) return;
    const notes = this.#of(instance);
    notes.failedIn = instance.wrapper;
    if (isExcluded(this.#world, instance)) return;
    this.#world.coverage.note(`a restart failed: the program ${defect}`);
    notes.failure = { atMs: this.#world.scheduler.nowMs, ...notes.failure, wrapper: instance.wrapper };
  }

  #onStayedUp(instance: Instance): void {
    const notes = this.#of(instance);
    const mistaken = this.#findMistakenFor(instance);
    if (mistaken !== undefined) {
      this.#world.record(`${instance.name} counts as the repair of ${mistaken.name}`);
      applies(this.#world, 'restarts after a failure', 'a sibling counts as the repair');
      this.onStopped(mistaken);
    }
    notes.arrival ??= { atMs: this.#world.scheduler.nowMs };
    [notes.startedAtMs, notes.missedSinceMs] = [undefined, undefined];
  }

  /**
   * Returns the missing instance that the hub considers repaired now that `instance` has stayed up, if there is one.
   *
   * Each wrapper has a new id, so the hub can only count the instances on a host (see
   * docs/reference/failures.md#restarts). It mistakes one instance for another only if it did not expect `instance` to
   * be running, and `instance` started when the other instance was already missing.
   */
  #findMistakenFor(instance: Instance): Instance | undefined {
    const { startedAtMs, arrival } = this.#of(instance);
    if (startedAtMs === undefined || arrival?.heardAtMs !== undefined) return undefined;
    const missedSinceMs = (peer: Instance): number => this.#of(peer).missedSinceMs ?? Number.POSITIVE_INFINITY;
    const hasFailed = (peer: Instance): boolean => this.#of(peer).failure?.heardAtMs !== undefined;
    // The hub keeps failed restarts first, and then the instances that have been missing the longest.
    return this.#peersOf(instance)
      .filter((peer) => peer.host === instance.host && missedSinceMs(peer) <= startedAtMs)
      .toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)) || missedSinceMs(a) - missedSinceMs(b))
      .at(-1);
  }

  /** Fails the run if Rollcall has taken down more instances of the service than its budget or `--batch` allows. */
  #checkBudget(instance: Instance, override: Override | undefined): void {
    if (!applies(this.#world, 'restart budget', override)) return;
    const { name, budget, instances } = instance.service;
    const taken = instances.filter((one) => this.#of(one).isTaken && this.#of(one).restart?.override === undefined);
    const number = Number.parseInt(budget, 10);
    const size = budget.endsWith('%') ? Math.max(1, Math.floor((instances.length * number) / 100)) : number;
    if (taken.length > 1)
      this.#world.coverage.note(`instances restarted together by ${taken.length > size ? '--batch' : 'their budget'}`);
    if (taken.length > Math.max(size, ...taken.map((one) => this.#of(one).restart?.batch ?? 1)))
      this.#fail(
        `${name} has a budget of ${budget}, but Rollcall has taken down ${taken.map((one) => one.name).join(', ')}`,
      );
  }

  /** Fails the run if Rollcall stops the last healthy instance, although the hub knew that all others were down. */
  #checkLastHealthy(instance: Instance, override: Override | undefined): void {
    const peers = this.#peersOf(instance);
    const isKnownDown = (peer: Instance): boolean => {
      const { isTaken, restart, outage, arrival } = this.#of(peer);
      return knows(instance, arrival) && ((isTaken && restart?.override === undefined) || knows(instance, outage));
    };
    const isLast = !peers.some(isHealthy);
    const cause = override ?? (isLast && !peers.every(isKnownDown) ? 'not known yet' : undefined);
    if (applies(this.#world, 'last healthy instance', cause) && isLast)
      this.#fail(`Rollcall stops ${instance.name}, the last healthy instance of its service`);
  }

  /**
   * Handles a rotation's change of phase. Fails the run if a version is disabled or withdrawn while a process uses it,
   * or is disabled while an instance that the rotation should wait for is dead after its restart.
   */
  #onPhase(rotation: RotationRow): void {
    const { secret, phase, deadline, excluded } = rotation;
    const users = [...this.#notes.keys()].filter(({ service }) => service.secrets.includes(secret));
    // The hub forgets a missing program when a rotation has finished without it.
    if (phase === 'done') for (const one of users) if (!isHealthy(one)) this.forget(one);
    if (hasEnded(rotation)) this.#world.coverage.note(`restarts, ${rotation.reason}: ${phase}`);
    if (phase !== 'disable' && phase !== 'withdrawing') return;
    const ended = phase === 'disable' ? rotation.from_version : rotation.to_version;
    const isOverdue = deadline !== null && deadline <= this.#world.hub.clock.now();
    for (const instance of users) {
      const cause = isOverdue ? 'past a deadline' : excluded.includes(instance.host.name) ? 'excluded' : undefined;
      if (!applies(this.#world, 'end of a version', cause)) continue;
      const at = instance.service.secrets.indexOf(secret);
      if (instance.wrapper?.processes.some(({ tokens }) => tokens[at]?.version === ended))
        this.#fail(`${secret} enters ${phase} while ${instance.name} has version ${ended}`);
      const { isTaken, restart, failure, arrival } = this.#of(instance);
      const isAwaited = restart?.from.map(versionIn)[at] === ended || failure?.heardAtMs !== undefined;
      if (phase === 'disable' && isTaken && isAwaited && arrival !== undefined && !isAlive(instance))
        this.#fail(`${secret} enters disable while ${instance.name} is dead after its restart`);
    }
  }

  /**
   * Updates each instance's `batch`. A restart slot that `--batch` has allowed can outlast the phase `switch`. This is
   * the only purpose for which the checks read the hub's table of restart slots.
   */
  #followTurns(): void {
    const { database, snapshot } = this.#world;
    const rows = database.sqlite.prepare('select token_file from restart_turns').all([]) as { token_file: string }[];
    for (const [{ service, wrapper }, notes] of this.#notes) {
      const batches = service.secrets.map((secret) => {
        const rotation = snapshot.tokenRotations.get(secret);
        return (rotation?.phase === 'switch' && rotation.reason !== 'rehearsal' && this.batches.get(secret)) || 1;
      });
      const hasTurn = rows.some(({ token_file: row }) => row.endsWith(` run-${wrapper?.state.settings.id}`));
      notes.batch = hasTurn ? Math.max(notes.batch, ...batches) : 1;
    }
  }

  #of(instance: Instance): Notes {
    return this.#notes.get(instance) as Notes;
  }

  #peersOf(instance: Instance): Instance[] {
    return instance.service.instances.filter((other) => other !== instance);
  }

  #fail(message: string): void {
    this.#world.fail(new Violation('restart budget', message));
  }
}

/**
 * Whether a healthy instance has recovered from its failed restart. Either it uses the versions that it needs, or a new
 * wrapper was started and has stayed up. The second case exists because a rollback can change the needed versions
 * during that start. The wrapper's own fallback to the earlier versions does not count as a repair.
 */
function isRepaired(instance: Instance, { failure }: Notes): boolean {
  const { wrapper } = instance;
  if (failure === undefined || wrapper === undefined) return false;
  const hasStayedUp = wrapper !== failure.wrapper && wrapper.state.step.name === 'running';
  return hasStayedUp || hasCurrentProcess(instance);
}

/** Whether the instance has a working process with the versions that it needs. */
function hasCurrentProcess(instance: Instance): boolean {
  return instance.wrapper?.processes.some((one) => !one.defect && areCurrent(instance, one.versions)) === true;
}

/** Whether the hub had already learned the fact when it last sent instructions to this instance's agent. */
function knows({ host }: Instance, fact: Fact | undefined): boolean {
  return fact?.heardAtMs !== undefined && fact.heardAtMs < host.toldAsOfMs;
}
