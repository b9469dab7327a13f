/**
 * The simulated systemd of one host in the scenarios `units` and `cutovers`. It models the queue of jobs, their
 * propagation to tied units, and the life cycle of each unit's process. A unit is *tied* to another unit, its *anchor*,
 * if it has `Requires=`, `BindsTo=` or `PartOf=` for that unit.
 *
 * The model follows systemd 252, where a crash always stops the units that have `BindsTo=` for the crashed unit, and
 * starting that unit again does not start them.
 */
import type { World } from '../world.ts';
import type { Cause, Job, Process, Unit } from './unit.ts';

export type Verb = Job['type'] | 'try-restart';

export interface SystemdObserver {
  /** Called just before systemd signals the process. */
  onStopping(unit: Unit, process: Process, cause: Cause): void;
  /** Called when any unit's state, process or job has changed. */
  onChange(): void;
}

/** systemd's defaults. */
const START_TIMEOUT_MS = 90_000;
const START_LIMIT = { burst: 5, intervalMs: 10_000 } as const;

export class FakeSystemd {
  readonly units: Map<string, Unit> = new Map();
  boots = 0;
  bootedAtMs = 0;
  readonly #world: World;
  readonly #host: string;
  readonly #observer: SystemdObserver;
  #jobs = 0;
  #invocations = 0;

  constructor(world: World, host: string, observer: SystemdObserver) {
    this.#world = world;
    this.#host = host;
    this.#observer = observer;
  }

  /** Returns the units that have `Requires=`, `BindsTo=` or `PartOf=` for this one. */
  listTied({ file }: Unit): Unit[] {
    return [...this.units.values()].filter((other) => other.file.tie?.to === file.name);
  }

  /** Queues the jobs of one `systemctl --no-block` command, in the mode `replace`. */
  enqueue(verb: Verb, units: readonly Unit[], cause: Cause): void {
    for (const unit of units) this.#install(verb, unit, cause);
    this.#changed();
  }

  /**
   * Models a timer unit that conflicts with `unit`, and starts `unit` and `others` after `delayMs`. The delay begins
   * when the unit's stop job has finished, and any start of the unit cancels the timer.
   */
  startAfterStop(unit: Unit, others: readonly Unit[], delayMs: number): void {
    const { job, invocation } = unit;
    const isStillStopped = (): boolean => unit.invocation === invocation && unit.job === undefined;
    const waitForStop = (): void => {
      if (job !== undefined && unit.job === job) this.#after(500, waitForStop);
      else
        this.#after(delayMs, () =>
          isStillStopped() ? this.enqueue('start', [unit, ...others], 'systemd') : undefined,
        );
    };
    waitForStop();
  }

  /** Clears the unit's failure and its start limit, like `systemctl reset-failed`. */
  resetFailed(unit: Unit): void {
    if (unit.state === 'failed') unit.state = 'inactive';
    Object.assign(unit, { restarts: 0, startsAtMs: [], result: 'success', reloadResult: 'success' });
    this.#changed();
  }

  /** Kills the unit's process, as the kernel does when memory runs out. */
  kill(unit: Unit): void {
    if (unit.process !== undefined && unit.process.state !== 'stopping') this.#fail(unit, 'signal');
  }

  /** Kills all processes, and forgets all jobs and results. */
  cutPower(): void {
    this.boots += 1;
    for (const unit of this.units.values()) {
      Object.assign(unit, { state: 'inactive', process: undefined, job: undefined, lastJob: undefined });
      Object.assign(unit, { invocation: '', restarts: 0, startsAtMs: [], result: 'success', reloadResult: 'success' });
    }
    this.#observer.onChange();
  }

  /** Starts every unit, because all are enabled. */
  boot(): void {
    this.bootedAtMs = this.#world.scheduler.nowMs;
    this.enqueue('start', [...this.units.values()], 'systemd');
  }

  /**
   * Queues a job for the unit. A stop or restart propagates to its tied units. A start or restart also starts its
   * anchor, unless the tie is `PartOf=`.
   */
  #install(verb: Verb, unit: Unit, cause: Cause): void {
    if (verb === 'try-restart' && !unit.isActiveOrActivating) return;
    const type = verb === 'try-restart' ? 'restart' : verb;
    if (replacesJob(type, unit.job)) {
      this.#jobs += 1;
      unit.job = { id: this.#jobs, type, cause, isRunning: false };
    }
    if (type === 'stop' || type === 'restart')
      for (const tied of this.listTied(unit)) this.#install(type === 'stop' ? 'stop' : 'try-restart', tied, cause);
    const required = unit.file.tie?.kind === 'PartOf' ? undefined : this.#anchorOf(unit);
    if (required !== undefined && (type === 'start' || type === 'restart')) this.#install('start', required, cause);
  }

  #anchorOf({ file }: Unit): Unit | undefined {
    return file.tie && this.units.get(file.tie.to);
  }

  /** Notifies the observer, and runs the next runnable job after a random delay. A busy systemd can take seconds. */
  #changed(): void {
    const { dice } = this.#world;
    this.#observer.onChange();
    if (![...this.units.values()].some((unit) => this.#isRunnable(unit))) return;
    this.#after(dice.below(dice.chance(0.1) ? 2_000 : 20), () => {
      const unit = [...this.units.values()].find((one) => this.#isRunnable(one));
      if (unit?.job === undefined) return;
      this.#run(unit, unit.job);
      this.#changed();
    });
  }

  /**
   * Whether the unit has a job that can run now. `After=` makes a tied unit stop before its anchor, and start after it.
   */
  #isRunnable(unit: Unit): boolean {
    const { job, state } = unit;
    if (job === undefined || job.isRunning || state === 'deactivating') return false;
    const isStopping = (one: Unit): boolean => one.job?.type === 'stop' || one.job?.type === 'restart';
    if (this.listTied(unit).some(isStopping)) return false;
    if (job.type === 'reload' && (state === 'activating' || state === 'reloading')) return false;
    return isStopping(unit) || this.#anchorOf(unit)?.job === undefined;
  }

  #run(unit: Unit, job: Job): void {
    job.isRunning = true;
    if (job.type === 'reload') this.#reload(unit, job);
    else if (job.type === 'start') this.#start(unit);
    else this.#stop(unit, job);
  }

  #start(unit: Unit): void {
    const { scheduler, dice } = this.#world;
    if (unit.state === 'active' || unit.state === 'reloading') {
      unit.job = undefined;
      return;
    }
    // The job finishes with the start that is in progress, or with the automatic restart.
    if (unit.state === 'activating' || unit.state === 'auto-restart') return;
    unit.startsAtMs = [
      ...unit.startsAtMs.filter((at) => scheduler.nowMs - at < START_LIMIT.intervalMs),
      scheduler.nowMs,
    ];
    if (unit.startsAtMs.length > START_LIMIT.burst) {
      this.#world.coverage.note('a unit reached its start limit');
      Object.assign(unit, { state: 'failed', result: 'start-limit-hit' });
      this.#failStart(unit);
      return;
    }
    if (unit.job?.cause !== 'systemd') unit.restarts = 0;
    const process = unit.program.execute();
    this.#invocations += 1;
    Object.assign(unit, { process, state: 'activating', result: 'success', reloadResult: 'success' });
    unit.invocation = this.#invocations.toString(16).padStart(32, '0');
    unit.leftInactiveAtMs = scheduler.nowMs;
    this.#record(unit, `starts with [${[...process.versions.values()].join()}] ${process.defect ?? ''}`);
    if (unit.file.type === 'simple') this.#activate(unit);

    const bootMs = unit.file.bootMs * (0.8 + 0.4 * dice.next());
    const whileRunning = (ms: number, act: () => void): void =>
      this.#after(ms, () => (unit.process === process && process.state !== 'stopping' ? act() : undefined));
    if (process.defect === 'exits') whileRunning(dice.next() * bootMs, () => this.#fail(unit, 'exit-code'));
    else if (process.defect !== 'hangs') whileRunning(bootMs, () => this.#listen(unit, process));
    else if (unit.file.type === 'notify') whileRunning(START_TIMEOUT_MS, () => this.#fail(unit, 'timeout'));
    if (process.defect === 'crashes')
      whileRunning(bootMs + dice.between(500, 9_000), () => this.#fail(unit, 'exit-code'));
  }

  #listen(unit: Unit, process: Process): void {
    process.state = 'listening';
    if (unit.state === 'activating') this.#activate(unit);
    this.#changed();
  }

  #activate(unit: Unit): void {
    unit.state = 'active';
    unit.activeSinceMs = this.#world.scheduler.nowMs;
    if (unit.job?.type === 'start') finishJob(unit);
  }

  /**
   * Handles the failure of the unit's process: stops the units with `BindsTo=`, and schedules any automatic restart.
   */
  #fail(unit: Unit, result: string): void {
    const { restartAfterMs } = unit.file;
    this.#record(unit, `fails: ${result}`);
    if (unit.process?.defect) this.#world.coverage.note(`a unit failed: its program ${unit.process.defect}`);
    Object.assign(unit, {
      process: undefined,
      result,
      state: restartAfterMs === undefined ? 'failed' : 'auto-restart',
    });
    if (unit.job?.isRunning && unit.job.type === 'start') this.#failStart(unit);
    else if (unit.job?.type === 'reload') finishJob(unit);
    for (const tied of this.listTied(unit))
      if (tied.file.tie?.kind === 'BindsTo' && tied.isActiveOrActivating) this.#install('stop', tied, 'systemd');
    const { invocation } = unit;
    if (restartAfterMs !== undefined) this.#after(restartAfterMs, () => this.#restartAfterCrash(unit, invocation));
    this.#changed();
  }

  #restartAfterCrash(unit: Unit, invocation: string): void {
    if (unit.state !== 'auto-restart' || unit.invocation !== invocation || unit.job?.type === 'stop') return;
    this.#world.coverage.note('systemd restarted a crashed unit');
    unit.restarts += 1;
    this.enqueue('restart', [unit], 'systemd');
  }

  /** Finishes a start job that has failed. The units that require this unit lose their start jobs, and stay down. */
  #failStart(unit: Unit): void {
    finishJob(unit);
    for (const tied of this.listTied(unit)) {
      if (tied.file.tie?.kind === 'PartOf' || tied.job?.type !== 'start') continue;
      this.#record(tied, 'stays down, because a required start has failed');
      this.#world.coverage.note('a tied unit lost its start job');
      // The journal records the job with the result `dependency`.
      finishJob(tied);
    }
  }

  #stop(unit: Unit, job: Job): void {
    const { process } = unit;
    const finish = (): void => {
      if (unit.job !== job) return;
      if (job.type === 'stop') finishJob(unit);
      else Object.assign(job, { type: 'start', isRunning: false });
    };
    if (process === undefined && job.type === 'stop' && unit.state !== 'auto-restart') {
      // systemd logs no job that finds its unit already down.
      unit.job = undefined;
      return;
    }
    if (process === undefined) {
      if (unit.state === 'auto-restart') unit.state = 'inactive';
      finish();
      return;
    }
    this.#record(unit, `is stopped by ${job.cause}`);
    this.#observer.onStopping(unit, process, job.cause);
    process.state = 'stopping';
    unit.state = 'deactivating';
    this.#after(unit.file.stopMs * (0.8 + 0.4 * this.#world.dice.next()), () => {
      unit.program.onStop(process);
      Object.assign(unit, { process: undefined, state: 'inactive' });
      finish();
      this.#changed();
    });
  }

  #reload(unit: Unit, job: Job): void {
    const { process } = unit;
    if (process === undefined || !unit.file.canReload) {
      unit.job = undefined;
      return;
    }
    Object.assign(unit, { state: 'reloading', reloadResult: 'success' });
    this.#after(this.#world.dice.below(1_500), () => {
      if (unit.process !== process || unit.state !== 'reloading') return;
      const status = unit.program.reload(process);
      this.#record(unit, `reloads with status ${status}, and uses [${[...process.versions.values()].join()}]`);
      Object.assign(unit, { state: 'active', reloadResult: status === 0 ? 'success' : 'exit-code' });
      if (unit.job === job) finishJob(unit);
      this.#changed();
    });
  }

  /** Calls `act` after `ms`, unless the host has lost power by then. */
  #after(ms: number, act: () => void): void {
    const { boots } = this;
    this.#world.scheduler.after(ms, 'systemd', () => (boots === this.boots ? act() : undefined));
  }

  #record({ file }: Unit, event: string): void {
    this.#world.record(`${this.#host}: ${file.name} ${event}`);
  }
}

/** Whether a new job takes the place of the installed one. Otherwise systemd merges it into that job. */
function replacesJob(type: Job['type'], installed: Job | undefined): boolean {
  if (installed === undefined) return true;
  if (type === installed.type) return false;
  return type === 'stop' || type === 'restart' || installed.type === 'stop';
}

function finishJob(unit: Unit): void {
  unit.lastJob = unit.job?.type;
  unit.job = undefined;
}
