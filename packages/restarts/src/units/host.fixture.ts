/** A small model of systemd with one connected unit, its file, and a unit that requires it. One step is a second. */
import type { CommandResult, ProgramObservation } from '../engine/observation.ts';
import { baselineOf, failureOf, isActive, stepOf } from '../engine/state.ts';
import { followUnit } from './follow-unit.ts';
import { resumeUnit } from './stored-memory.ts';
import type { UnitFacts, UnitFile } from './unit-facts.ts';
import { NEW_UNIT, type UnitMemory } from './unit-memory.ts';

interface Unit {
  state: UnitFacts['state'];
  run: number;
  startedAtMs: number;
  wasStopped: boolean;
  /** The run that does not listen. */
  hangingRun?: number;
  /** systemd has a job for the unit. */
  isQueued?: boolean;
}

const runningUnit = (): Unit => ({ state: 'running', run: 1, startedAtMs: 1, wasStopped: false });

export class Host {
  nowMs = 1_000_000;
  memory: UnitMemory = NEW_UNIT;
  file: UnitFile = {
    ...{ name: 'file', path: '/etc/app.conf', holding: 1, wanted: 1, accepted: [1, 2, 3], writes: 0, modifiedAtMs: 0 },
    ...{ isStuck: false, isUrgent: false },
  };
  /** The version on disk, and the one that the program uses. */
  onDisk = 1;
  loaded = 1;
  app = runningUnit();
  proxy: Unit | undefined;
  /** The program does not start with this version. */
  failsWith: number | undefined;
  isProxyBroken = false;
  /** The proxy has a front, and a request there is still running. */
  isProxyBusy = false;
  /** systemd refuses to start this unit. */
  refuses: 'app' | 'proxy' | undefined;
  /** The units are not enabled, and have no port. */
  areTasks = false;
  /** The units run, but do not listen. */
  hangs = false;
  savesAtStop = false;
  /** How long systemd reports the program as starting. */
  startMs = 0;
  /** The ids of the trial restarts that the hub orders. */
  trials: readonly string[] | undefined;
  drain: CommandResult | undefined;
  check: ((version: number) => CommandResult) | undefined;
  /** The agent is killed once after it has stored this step, before it acts. */
  killAt: string | undefined;
  events: string[] = [];

  get cause(): string | undefined {
    return failureOf(this.memory.state)?.cause;
  }

  withProxy(): this {
    this.proxy = runningUnit();
    return this;
  }

  /** Returns the requests to systemd and the writes during that time. */
  pass(seconds: number, changes: Partial<UnitFile> = {}): string {
    this.file = { ...this.file, ...changes };
    this.events = [];
    for (let left = seconds; left > 0; left -= 1, this.nowMs += 1_000) this.#step();
    return this.events.join();
  }

  #step(): void {
    if (this.app.state === 'starting' && this.nowMs - this.app.startedAtMs >= this.startMs) this.app.state = 'running';
    const front = this.isProxyBusy && isActive(this.memory.state) ? {} : undefined;
    const { memory, awaits, request } = followUnit(this.memory, {
      ...this.#observe(this.app),
      tied: this.proxy && { 'proxy.service': { ...this.#observe(this.proxy), front } },
      files: [{ ...this.file, isOnDisk: this.onDisk === this.file.holding }],
      ...{ hasTurn: true, trials: this.trials, peers: [], nowMs: this.nowMs, startTimeoutMs: 30_000 },
      ...{ drains: this.drain !== undefined, drain: this.drain, check: this.check?.(this.loaded) },
    });
    this.memory = memory;
    if (this.killAt !== undefined && stepOf(memory.state)?.name === this.killAt) {
      this.killAt = undefined;
      this.memory = resumeUnit(JSON.parse(JSON.stringify(memory)), true, this.nowMs);
      return;
    }
    const holding = awaits?.['file'] ?? this.file.holding;
    if (holding !== this.onDisk) this.#write(holding);
    if (request !== undefined) this.#perform(request);
  }

  #write(holding: number): void {
    this.events.push(`write ${holding}`);
    this.onDisk = holding;
    this.file = { ...this.file, holding, writes: (this.file.writes ?? 0) + 1 };
  }

  #perform(request: string): void {
    this.events.push(request);
    // The driver runs `systemctl reset-failed` before each request.
    if (this.proxy?.state === 'failed') this.proxy.state = 'inactive';
    const wasRunning = this.app.state === 'running';
    const wasProxyRunning = this.proxy?.state === 'running';
    if (request === 'try-restart' && !wasRunning) return;
    if (request !== 'start' && wasRunning) {
      if (this.savesAtStop) this.onDisk = this.loaded;
      for (const unit of [this.app, this.proxy])
        if (unit?.state === 'running') Object.assign(unit, { state: 'inactive', wasStopped: request === 'stop' });
    }
    if (request === 'stop' || this.refuses === 'app') return;
    if (this.app.state !== 'running') {
      this.loaded = this.onDisk;
      this.#start(this.app, this.loaded === this.failsWith);
      if (this.startMs > 0 && this.loaded !== this.failsWith) this.app.state = 'starting';
    }
    if (this.refuses === 'proxy') return;
    const isInGroup = request !== 'try-restart' && baselineOf(this.memory.state)?.tied?.['proxy.service'] !== undefined;
    if (this.proxy && this.proxy.state !== 'running' && this.app.state === 'running' && (wasProxyRunning || isInGroup))
      this.#start(this.proxy, this.isProxyBroken);
  }

  #start(unit: Unit, fails: boolean): void {
    Object.assign(unit, { state: fails ? 'failed' : 'running', run: unit.run + 1, startedAtMs: this.nowMs });
    unit.wasStopped = false;
  }

  #observe({
    state,
    run,
    startedAtMs,
    wasStopped,
    hangingRun,
    isQueued = false,
  }: Unit): ProgramObservation & { readonly facts: UnitFacts } {
    const isRunning = state === 'running';
    const facts = {
      ...{ state, startedAtMs, invocation: `run-${run}`, runningForMs: isRunning ? this.nowMs - startedAtMs : 0 },
      ...{ isJob: false, isOnDemand: false, isQueued, hasCrashed: false, hangsForMs: 0, stopMs: 90_000 },
      mayFinish: this.areTasks,
    };
    if (isRunning)
      return {
        facts,
        activity: { addresses: this.areTasks || this.hangs || run === hangingRun ? [] : [':80'], hasProcesses: true },
      };
    return { facts, ending: { wasStopped, exit: state === 'failed' ? 'exited with status 1' : undefined } };
  }
}

/** Returns a host whose unit the agent has observed once. */
export function hostWith(changes: Partial<Host> = {}): Host {
  const host = Object.assign(new Host(), changes);
  host.pass(1);
  return host;
}
