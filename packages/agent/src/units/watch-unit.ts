/** Looks at one connected unit, and does what `followUnit` decides. */
import { hash } from 'node:crypto';
import type { Clock, Log } from '@rollcall/core/ports';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { type KeptRecord, keepRecord } from '../token-files/keep-record.ts';
import type { RecordPorts } from '../token-files/token-file-record.ts';
import { type Call, callFront, seeCalledFront } from './call-front.ts';
import { followUnit, type Look, RETRY_MS } from './follow-unit.ts';
import { KeyCommands } from './key-commands.ts';
import { hasProcess, type UnitFacts, type UnitFile } from './unit-facts.ts';
import { type ByFile, forgetRun, NEW_UNIT, resume, type UnitMemory } from './unit-memory.ts';
import type { KnownFile, Supervisor, Systemd } from './unit-ports.ts';
import { orderOf } from './use-front.ts';

export interface UnitPorts extends RecordPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly systemd: Systemd;
  readonly supervisorOf: (unit: string) => Promise<Supervisor>;
}

type Given = Pick<Look, 'files' | 'hasTurn' | 'peers'>;

interface Stored {
  readonly boot?: string | undefined;
  readonly memory: UnitMemory;
}

export const DEFAULT_START_TIMEOUT_MS = 30_000;
/** A glance misses what changes without a start or an end, such as a unit's new timer. */
const SHOW_EVERY_MS = 60_000;
/** How often the agent asks systemd about a unit that is on its way somewhere. */
const BUSY_MS = { restarting: 500, otherwise: 2_000 } as const;

export class WatchedUnit {
  config: UnitConfig;
  memory: UnitMemory = NEW_UNIT;
  facts: UnitFacts | undefined;
  problem: string | undefined;
  awaits: ByFile<number> | undefined;
  isDraining = false;
  lacksFront = false;
  /** The agent has stopped following the unit, and has no look in progress. */
  isPaused = false;
  readonly keys: KeyCommands;
  readonly #ports: UnitPorts;
  readonly #record: KeptRecord<Stored>;
  #isResumed = false;
  #call: Call | undefined;
  #last: { readonly input: string; readonly atMs: number } | undefined;

  constructor(ports: UnitPorts, config: UnitConfig) {
    this.#ports = ports;
    this.config = config;
    this.keys = new KeyCommands(ports);
    const name = `connected-${hash('sha256', config.unit).slice(0, 16)}.json`;
    this.#record = keepRecord<Stored>(ports, name, { memory: NEW_UNIT }, (_stored, changed) => changed);
  }

  /** A unit that is connected again must not continue from what was true before. */
  forget(): Promise<void> {
    return this.#record.update({ boot: undefined, memory: NEW_UNIT });
  }

  /** Stops following the unit until the next `look`. Its front then behaves as if the agent had stopped. */
  async pause(): Promise<void> {
    if (this.isPaused) return;
    await this.#resume();
    this.memory = forgetRun(this.memory);
    this.facts = undefined;
    this.problem = undefined;
    this.awaits = undefined;
    this.isDraining = false;
    this.lacksFront = false;
    this.#call = undefined;
    this.#last = undefined;
    await this.#record.update({ boot: this.#ports.systemd.bootId(), memory: this.memory });
    this.isPaused = true;
  }

  /** `know` adds the values to a file, or returns `undefined` if that has changed since `given`. */
  async look(given: Given, know: (file: UnitFile) => KnownFile | undefined): Promise<void> {
    const [{ clock, systemd, supervisorOf }, { config }] = [this.#ports, this];
    const { front: frontUnit, onDemand = false, startTimeoutMs = DEFAULT_START_TIMEOUT_MS } = config;
    this.isPaused = false;
    await this.#resume();
    const supervisor = await supervisorOf(config.unit);
    const glances = [await supervisor.glance(config), frontUnit && (await systemd.glance(frontUnit))];
    const input = JSON.stringify([given, config, glances]);
    if (input === this.#last?.input && clock.monotonic() - this.#last.atMs < this.#pauseMs()) return;
    this.#last = { input, atMs: clock.monotonic() };

    const { run, restart, failure, isCrashed } = this.memory;
    const mayRestart = given.hasTurn || given.files.some(({ isUrgent }) => isUrgent);
    const files = given.files.flatMap((file) => know(file) ?? []);
    const sight = await supervisor.show({ config, files, memory: this.memory, mayRestart });
    this.problem = typeof sight === 'string' ? sight : undefined;
    if (typeof sight === 'string') {
      [this.facts, this.awaits, this.isDraining] = [undefined, undefined, false];
      return;
    }
    const { facts } = sight;
    // Compose may have read a later content of the files.
    if (facts.hasContainers && !given.files.every(know)) return;
    const needsActivity =
      hasProcess(facts) && (mayRestart || facts.remainsActive || (restart ?? failure) !== undefined);
    const hasEnded = hasProcess(facts)
      ? restart !== undefined && facts.hasCrashed
      : !facts.isJob && ((restart ?? run ?? failure) !== undefined || isCrashed === undefined);
    const order = async (): Promise<FrontState | undefined> =>
      frontUnit === undefined || (onDemand && this.#call === undefined)
        ? undefined
        : systemd.orderFront(frontUnit, orderOf(this.memory, given.files, facts, this.isDraining));
    const answer = await order();
    // The front of a container ends with it, and starts again.
    const isReplaced = facts.hasContainers === true && restart !== undefined;
    const seen = onDemand
      ? seeCalledFront(this.#call, answer)
      : { front: answer, lacksFront: frontUnit !== undefined && answer === undefined && !isReplaced };
    this.lacksFront = seen.lacksFront;
    const step = followUnit(this.memory, {
      ...given,
      ...seen,
      files: await Promise.all(given.files.map((file) => this.#withAge(file))),
      facts,
      activity: needsActivity ? await sight.readActivity() : undefined,
      ending: hasEnded ? await sight.readEnding(restart?.to ?? run?.invocation) : undefined,
      startTimeoutMs,
      nowMs: clock.monotonic(),
    });
    this.#log(step.memory);
    [this.memory, this.facts, this.awaits] = [step.memory, facts, step.awaits];
    this.isDraining = step.isDraining === true;
    // Recorded first, so that the next start of the agent still proves this restart.
    await this.#record.update({ boot: systemd.bootId(), memory: step.memory });
    await this.#callFront(config, given.files, seen.front !== undefined);
    if (answer !== undefined) await order();
    if (step.request !== undefined) await sight.request(step.request);
  }

  async #callFront({ front, onDemand }: UnitConfig, files: readonly UnitFile[], isProven: boolean): Promise<void> {
    if (!onDemand || front === undefined) {
      this.#call = undefined;
      return;
    }
    const [{ clock, systemd }, { memory, isDraining }] = [this.#ports, this];
    const { call, act } = callFront(this.#call, { memory, files, isDraining, isProven, nowMs: clock.monotonic() });
    this.#call = call;
    if (act === 'start') await systemd.startFront(front);
    if (act === 'leave') await systemd.orderFront(front, { step: 'leave', invocation: '', versions: {} });
  }

  async #resume(): Promise<void> {
    if (this.#isResumed) return;
    this.#isResumed = true;
    await this.#record.refresh();
    const [{ boot, memory }, { clock, systemd }] = [this.#record.get(), this.#ports];
    this.memory = resume(memory, boot === systemd.bootId(), clock.monotonic(), RETRY_MS);
  }

  #pauseMs(): number {
    const { restart, failure, run } = this.memory;
    if (restart !== undefined || this.isDraining) return BUSY_MS.restarting;
    const isSettled = this.facts?.isQueued === false && this.facts.state !== 'stopping' && run?.hasStayedUp !== false;
    const isRetryDue = failure !== undefined && this.#ports.clock.monotonic() >= failure.retryAtMs;
    const isRenewing = run === undefined && Boolean(this.facts?.settings?.outdated.length) && !this.facts?.obstacle;
    return isSettled && !isRetryDue && !isRenewing && !this.lacksFront ? SHOW_EVERY_MS : BUSY_MS.otherwise;
  }

  async #withAge(file: UnitFile): Promise<UnitFile> {
    if (file.name in this.memory.seen) return file;
    return { ...file, modifiedAtMs: await this.#ports.systemd.modifiedAtMs(file.path) };
  }

  #log({ restart, failure }: UnitMemory): void {
    const [{ log }, { unit }, last] = [this.#ports, this.config, this.memory];
    if (failure !== undefined && failure.cause !== last.failure?.cause) {
      const fields = { unit, code: 'run_restart_failed', cause: failure.cause };
      log.warn('a unit did not come back from its restart; see its journal', fields);
    } else if (restart === undefined && last.restart !== undefined && failure === undefined)
      log.info('the restart of a unit has ended', { unit });
    if (restart !== undefined && restart.askedAtMs !== last.restart?.askedAtMs)
      log.info(
        `${restart.reloads ? 'reloading' : 'restarting'} a unit with ${restart.isWayBack ? 'its previous' : 'the current'} versions`,
        { unit },
      );
  }
}
