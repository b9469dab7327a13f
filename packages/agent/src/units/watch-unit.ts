/**
 * Manages one connected unit, which is a systemd unit or Compose container that the agent restarts after it has changed
 * a secret in the unit's files. `run-units.ts` calls `poll` in each round, which:
 * 1. observes the unit through its supervisor, systemd or Compose, if anything may have changed;
 * 2. passes the observation to `followUnit`, a pure function that decides the next step of a restart;
 * 3. stores the new state on disk, so that the restart continues after a crash of the agent;
 * 4. acts on the decision: runs drain and check commands, instructs the front, and stops or starts the unit.
 *
 * A front is a proxy that can hold the unit's requests during a restart. A "turn" is a restart slot, the hub's
 * permission to restart. Tied units are the units that systemd restarts together with this one.
 */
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
  /** Absent in environments without real fronts. */
  readonly fronts?: FrontPorts;
  readonly supervisorOf: (unit: string) => Promise<Supervisor>;
}

/** The inputs that the agent has before it asks the supervisor. A change to any of them causes a new observation. */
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
  /** The ID of the boot in which `memory` was stored. */
  readonly boot?: string | undefined;
  readonly memory: StoredMemory;
}

export const DEFAULT_START_TIMEOUT_MS = 30_000;
/**
 * How often the agent observes an idle unit anyway, because `changeMarker` misses changes that involve no start or
 * exit, such as a new timer for the unit.
 */
const SHOW_EVERY_MS = 60_000;
/** How often the agent asks the supervisor about a unit whose state is about to change. */
const BUSY_MS = { restarting: 500, otherwise: 2_000 } as const;

/** The state of one connected unit, and the steps that observe and restart it. */
export class WatchedUnit {
  config: UnitConfig;
  memory: UnitMemory = NEW_UNIT;
  /** The last observation. `undefined` before the first one, during a pause, and while observations fail. */
  facts: UnitFacts | undefined;
  /** The units that restart together with this one. */
  tiedUnits: readonly string[] = [];
  /** Why the last observation failed. */
  problem: string | undefined;
  /** The versions that the unit's files must contain before it can restart, by the name of the file's entry. */
  awaits: ByFile<number> | undefined;
  /** The unit should have a front, but the front is not running or not working. */
  lacksFront = false;
  /** The agent has stopped managing the unit, and has no observation in progress. */
  isPaused = false;
  readonly keys: KeyCommands;
  readonly front: FrontWatch | undefined;
  readonly #ports: UnitPorts;
  readonly #record: KeptRecord<Stored>;
  readonly #commands: UnitCommands;
  #isResumed = false;
  #isForgotten = false;
  /** Set while the agent needs the unit's on-demand front. */
  #call: Call | undefined;
  /** The inputs and the monotonic time of the last observation. */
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

  /** Releases the unit and resets its stored state, so that it starts afresh if it is connected again. */
  async forget(): Promise<void> {
    this.#isForgotten = true;
    await this.release();
    await this.#record.update({ boot: undefined, memory: NEW_UNIT });
  }

  /** Aborts the drain and check commands, and starts the unit and its tied units if a restart has left them stopped. */
  async release(): Promise<void> {
    const { config, memory } = this;
    this.#commands.abort();
    if (!isStoppedByEngine(memory.state)) return;
    const supervisor = await this.#ports.supervisorOf(config.unit);
    const driver = supervisor.driverFor({ config, files: [], memory, mayRestart: false, frontOf: () => undefined });
    await driver.observe(memory.state);
    await driver.apply(memory.state, 'start');
  }

  /** Releases the unit, and stops managing it until the next `poll`. Its front behaves as if the agent had stopped. */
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

  /**
   * Observes the unit if something may have changed, and performs the next step. If the supervisor does not answer,
   * this sets `problem` and takes no step.
   */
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
    // If a file has changed meanwhile, discard the observation, because Compose may have read the newer content.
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
    // Store the state before acting on it, so that the agent continues this restart after a crash.
    await this.#record.update({ boot: systemd.bootId(), memory: step.memory });
    if (this.#isForgotten) return;
    this.#commands.follow(step.memory.state, config, given.files, steadyRun);
    await this.#callFront(given.files, frontView.front !== undefined);
    if (answer !== undefined) await this.#orderFront(given.files, facts);
    // Do not stop the unit unless the state is on disk, because a crash of the agent would leave the unit down. The
    // engine then restarts the unit without a separate stop.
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

  /**
   * Sends the current step to the unit's front. Resolves to its answer, or `undefined` without a front or an answer.
   */
  async #orderFront(files: readonly UnitFile[], facts: UnitFacts): Promise<FrontState | undefined> {
    const { front, onDemand } = this.config;
    const isFrontUnneeded = onDemand && this.#call === undefined;
    if (front === undefined || isFrontUnneeded) return undefined;
    return this.#ports.systemd.orderFront(front, orderOf(this.memory, files, facts));
  }

  /** Interprets the front's answer for `followUnit`: the front works, is missing, or is still starting on demand. */
  #viewFront(answer: FrontState | undefined, facts: UnitFacts): ReturnType<typeof seeCalledFront> {
    const { front, onDemand } = this.config;
    if (onDemand) return seeCalledFront(this.#call, answer);
    // The front of a container exits with the container and then starts again, so it is not missing during a restart.
    const isReplaced = facts.hasContainers === true && requestedOf(this.memory.state) !== undefined;
    // A front that cannot connect to its server does not hold requests.
    const working = answer?.pathFault === undefined ? answer : undefined;
    return {
      front: working,
      lacksFront: front !== undefined && working === undefined && !isReplaced,
      awaitsFront: false,
    };
  }

  /**
   * Starts an on-demand front when a restart needs it, and tells it to exit afterward. `isProven` means that a
   * connection has arrived through the front.
   */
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

  /** Loads the stored state, on the first call only. */
  async #resume(): Promise<void> {
    if (this.#isResumed) return;
    this.#isResumed = true;
    await this.#record.refresh();
    const { boot, memory } = this.#record.get();
    const { clock, systemd } = this.#ports;
    this.memory = resumeUnit(memory, boot === systemd.bootId(), clock.monotonic());
  }

  /** Returns the time between two observations while the inputs do not change. */
  #pauseMs(): number {
    const { state, run } = this.memory;
    if (isActive(state)) return state.name === 'draining' ? BUSY_MS.otherwise : BUSY_MS.restarting;
    const isSettled = this.facts?.isQueued === false && this.facts.state !== 'stopping' && run?.hasStayedUp !== false;
    const isRetryDue = this.#ports.clock.monotonic() >= (failureOf(state)?.retryAtMs ?? Number.POSITIVE_INFINITY);
    const isRenewing = run === undefined && Boolean(this.facts?.settings?.outdated.length) && !this.facts?.obstacle;
    // Only a full observation shows that an operator has reset a tied unit.
    if (listTiedUnitsDown(this.memory).length > 0) return BUSY_MS.otherwise;
    const isIdle = isSettled && !isRetryDue && !isRenewing && !this.lacksFront;
    return isIdle ? SHOW_EVERY_MS : BUSY_MS.otherwise;
  }

  /**
   * Returns the file with `isOnDisk`, which says whether the disk has the expected content, and with its modification
   * time if the unit's state does not know the file yet.
   */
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
