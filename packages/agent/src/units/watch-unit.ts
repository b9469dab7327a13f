/** Observes one connected unit through its driver, stores what `followUnit` decides, and then acts on it. */
import { hash } from 'node:crypto';
import type { Clock, Log } from '@rollcall/core/ports';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { failureOf, isActive, isStoppedByEngine, requestedOf } from '@rollcall/restarts/internal/engine';
import {
  type ByFile,
  followUnit,
  forgetRun,
  listTiedUnitsDown,
  NEW_UNIT,
  resumeUnit,
  type StoredMemory,
  type UnitFacts,
  type UnitFile,
  type UnitInput,
  type UnitMemory,
} from '@rollcall/restarts/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { type KeptRecord, keepRecord } from '../token-files/keep-record.ts';
import type { RecordPorts } from '../token-files/token-file-record.ts';
import { type Call, callFront, seeCalledFront } from './call-front.ts';
import { KeyCommands } from './key-commands.ts';
import { logChanges } from './log-changes.ts';
import { orderOf } from './order-front.ts';
import { type CommandPorts, UnitCommands } from './unit-commands.ts';
import type { KnownFile, Supervisor, Systemd } from './unit-ports.ts';
import { type FrontPorts, FrontWatch } from './watch-front.ts';

export interface UnitPorts extends RecordPorts, Pick<CommandPorts, 'checksOf'> {
  readonly clock: Clock;
  readonly log: Log;
  readonly systemd: Systemd;
  /** Absent where no real front runs. */
  readonly fronts?: FrontPorts;
  readonly supervisorOf: (unit: string) => Promise<Supervisor>;
}

/** What the agent knows before it asks the supervisor. A change to any of it causes a new observation. */
export interface Given extends Pick<UnitInput, 'files' | 'hasTurn' | 'peers' | 'trials'> {
  /** The other connected units whose restart is in progress. */
  readonly restarting: readonly string[];
}

export interface Lookups {
  /** Returns the file with its values, or `undefined` if it has changed since `Given` was read. */
  readonly know: (file: UnitFile) => KnownFile | undefined;
  /** Returns the front that holds the requests of another connected unit. */
  readonly frontOf: (unit: string) => string | undefined;
}

interface Stored {
  readonly boot?: string | undefined;
  readonly memory: StoredMemory;
}

export const DEFAULT_START_TIMEOUT_MS = 30_000;
/** `changeMarker` misses what changes without a start or an exit, such as a unit's new timer. */
const SHOW_EVERY_MS = 60_000;
/** How often the agent asks the supervisor about a unit whose state is about to change. */
const BUSY_MS = { restarting: 500, otherwise: 2_000 } as const;

export class WatchedUnit {
  config: UnitConfig;
  memory: UnitMemory = NEW_UNIT;
  facts: UnitFacts | undefined;
  /** The units that restart together with this one. */
  tiedUnits: readonly string[] = [];
  problem: string | undefined;
  awaits: ByFile<number> | undefined;
  lacksFront = false;
  /** The agent has stopped following the unit, and has no observation in progress. */
  isPaused = false;
  readonly keys: KeyCommands;
  readonly front: FrontWatch | undefined;
  readonly #ports: UnitPorts;
  readonly #record: KeptRecord<Stored>;
  readonly #commands: UnitCommands;
  #isResumed = false;
  #isForgotten = false;
  #call: Call | undefined;
  #last: { readonly input: string; readonly atMs: number } | undefined;

  constructor(ports: UnitPorts, config: UnitConfig) {
    this.#ports = ports;
    this.config = config;
    this.keys = new KeyCommands(ports);
    this.front = ports.fronts && new FrontWatch({ ...ports, fronts: ports.fronts });
    this.#commands = new UnitCommands(ports);
    const name = `connected-${hash('sha256', config.unit).slice(0, 16)}.json`;
    this.#record = keepRecord<Stored>(ports, name, { memory: NEW_UNIT }, (_stored, changed) => changed);
  }

  /** Deletes what the agent knows, so that a unit that is connected again does not continue from there. */
  async forget(): Promise<void> {
    this.#isForgotten = true;
    await this.release();
    await this.#record.update({ boot: undefined, memory: NEW_UNIT });
  }

  /** Aborts the unit's commands, and starts the unit and its tied units if the engine has stopped them. */
  async release(): Promise<void> {
    const { config, memory } = this;
    this.#commands.abort();
    if (!isStoppedByEngine(memory.state)) return;
    const supervisor = await this.#ports.supervisorOf(config.unit);
    const driver = supervisor.driverFor({ config, files: [], memory, mayRestart: false, frontOf: () => undefined });
    await driver.observe(memory.state);
    await driver.apply(memory.state, 'start');
  }

  /** Stops following the unit until the next `look`. Its front then behaves as if the agent had stopped. */
  async pause(): Promise<void> {
    if (this.isPaused) return;
    await this.#resume();
    await this.release();
    this.memory = forgetRun(this.memory);
    this.facts = undefined;
    this.problem = undefined;
    this.awaits = undefined;
    this.lacksFront = false;
    this.#call = undefined;
    this.#last = undefined;
    await this.#record.update({ boot: this.#ports.systemd.bootId(), memory: this.memory });
    this.isPaused = true;
  }

  /** Observes the unit if something may have changed, and takes the next step. */
  async poll(given: Given, { know, frontOf }: Lookups): Promise<void> {
    const { systemd, supervisorOf, log } = this.#ports;
    const { config } = this;
    const { startTimeoutMs = DEFAULT_START_TIMEOUT_MS } = config;
    this.isPaused = false;
    await this.#resume();
    const supervisor = await supervisorOf(config.unit);
    if (!(await this.#isObservationDue(supervisor, given))) return;

    const { memory } = this;
    const mayRestart = given.hasTurn || given.files.some(({ isUrgent }) => isUrgent);
    const known = given.files.flatMap((file) => know(file) ?? []);
    const driver = supervisor.driverFor({ config, files: known, memory, mayRestart, frontOf });
    const observation = await driver.observe(memory.state);
    this.problem = typeof observation === 'string' ? observation : undefined;
    if (typeof observation === 'string') {
      this.facts = undefined;
      this.awaits = undefined;
      return;
    }
    const { facts } = observation;
    // Compose may have read a later content of the files.
    if (facts.hasContainers && !given.files.every(know)) return;
    this.tiedUnits = Object.keys(observation.tied ?? {});
    const answer = await this.#orderFront(given.files, facts);
    const frontView = this.#viewFront(answer, facts);
    const steadyRun = facts.runningForMs >= startTimeoutMs ? facts.invocation : undefined;
    const step = followUnit(memory, {
      ...observation,
      ...frontView,
      ...this.#commands.follow(memory.state, config, given.files, steadyRun),
      files: await Promise.all(given.files.map((file) => this.#inspect(file, know))),
      peers: given.peers,
      trials: given.trials,
      hasTurn: given.hasTurn && !this.tiedUnits.some((unit) => given.restarting.includes(unit)),
      startTimeoutMs,
      drains: config.drain !== undefined,
    });
    if (this.#isForgotten) return this.#commands.abort();
    logChanges(log, config.unit, memory, step.memory);
    this.memory = step.memory;
    this.facts = facts;
    this.awaits = step.awaits;
    this.lacksFront = frontView.lacksFront;
    // The record comes first, so that the next start of the agent continues this restart.
    await this.#record.update({ boot: systemd.bootId(), memory: step.memory });
    if (this.#isForgotten) return;
    this.#commands.follow(step.memory.state, config, given.files, steadyRun);
    await this.#callFront(given.files, frontView.front !== undefined);
    if (answer !== undefined) await this.#orderFront(given.files, facts);
    // Without its record, a crash of the agent would leave a stopped unit down. The engine then restarts it instead.
    const isUnsafeStop = step.request === 'stop' && (this.#record.failure() !== undefined || this.#isForgotten);
    await driver.apply(step.memory.state, isUnsafeStop ? undefined : step.request);
  }

  async #isObservationDue(supervisor: Supervisor, given: Given): Promise<boolean> {
    const { clock, systemd } = this.#ports;
    const { config } = this;
    const changeMarkers = [
      await supervisor.changeMarker(config),
      config.front && (await systemd.changeMarker(config.front)),
    ];
    const input = JSON.stringify([given, config, changeMarkers]);
    if (input === this.#last?.input && clock.monotonic() - this.#last.atMs < this.#pauseMs()) return false;
    this.#last = { input, atMs: clock.monotonic() };
    return true;
  }

  async #orderFront(files: readonly UnitFile[], facts: UnitFacts): Promise<FrontState | undefined> {
    const { front, onDemand } = this.config;
    if (front === undefined || (onDemand && this.#call === undefined)) return undefined;
    return this.#ports.systemd.orderFront(front, orderOf(this.memory, files, facts));
  }

  #viewFront(answer: FrontState | undefined, facts: UnitFacts): ReturnType<typeof seeCalledFront> {
    const { front, onDemand } = this.config;
    if (onDemand) return seeCalledFront(this.#call, answer);
    // The front of a container exits with it, and starts again.
    const isReplaced = facts.hasContainers === true && requestedOf(this.memory.state) !== undefined;
    // A front that cannot connect to its server holds nothing.
    const working = answer?.pathFault === undefined ? answer : undefined;
    return {
      front: working,
      lacksFront: front !== undefined && working === undefined && !isReplaced,
      awaitsFront: false,
    };
  }

  async #callFront(files: readonly UnitFile[], isProven: boolean): Promise<void> {
    const { front, onDemand } = this.config;
    if (!onDemand || front === undefined) {
      this.#call = undefined;
      return;
    }
    const { clock, systemd } = this.#ports;
    const { call, act } = callFront(this.#call, { memory: this.memory, files, isProven, nowMs: clock.monotonic() });
    this.#call = call;
    if (act === 'start') await systemd.startFront(front);
    if (act === 'leave') await systemd.orderFront(front, { step: 'leave', invocation: '', versions: {} });
  }

  async #resume(): Promise<void> {
    if (this.#isResumed) return;
    this.#isResumed = true;
    await this.#record.refresh();
    const { boot, memory } = this.#record.get();
    const { clock, systemd } = this.#ports;
    this.memory = resumeUnit(memory, boot === systemd.bootId(), clock.monotonic());
  }

  #pauseMs(): number {
    const { state, run } = this.memory;
    if (isActive(state)) return state.name === 'draining' ? BUSY_MS.otherwise : BUSY_MS.restarting;
    const isSettled = this.facts?.isQueued === false && this.facts.state !== 'stopping' && run?.hasStayedUp !== false;
    const isRetryDue = this.#ports.clock.monotonic() >= (failureOf(state)?.retryAtMs ?? Number.POSITIVE_INFINITY);
    const isRenewing = run === undefined && Boolean(this.facts?.settings?.outdated.length) && !this.facts?.obstacle;
    // Only a full observation shows that an operator has reset a tied unit.
    if (listTiedUnitsDown(this.memory).length > 0) return BUSY_MS.otherwise;
    return isSettled && !isRetryDue && !isRenewing && !this.lacksFront ? SHOW_EVERY_MS : BUSY_MS.otherwise;
  }

  /** Resolves to the file with what only the disk can tell. */
  async #inspect(file: UnitFile, know: Lookups['know']): Promise<UnitFile> {
    const { systemd } = this.#ports;
    const modifiedAtMs = file.name in this.memory.seen ? undefined : await systemd.modifiedAtMs(file.path);
    const content = await systemd.readFile(file.path, this.config.unit);
    // The agent may have repaired the file since `Given` was read.
    const current = know(file);
    if (current === undefined) return { ...file, modifiedAtMs, isOnDisk: false };
    const isComparable = content !== undefined && current.content !== undefined;
    return { ...file, modifiedAtMs, isOnDisk: isComparable ? content.equals(current.content) : undefined };
  }
}
