/**
 * A simulated host with its own disk and clock. It runs the real agent's main loop on simulated implementations of its
 * ports (the interfaces to files, time and the network), so the agent can be killed at any await. `World.addMachine`
 * creates the machines, and faults and scenarios start, stop and crash them.
 */

import {
  type AgentState,
  createHostListener,
  createHubWakeups,
  createPersist,
  createServices,
  decideStart,
  type Given,
  type HostListener,
  type HubWakeups,
  joinReports,
  keepCounters,
  leaseHolderOf,
  loadState,
  prepareDirectory,
  presentedToken,
  readKeptCounters,
  runLoop,
  SERVICES,
  sendLeave,
  takeKeptCounters,
  tokenDigest,
} from '@rollcall/agent';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseJoinToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, Transport, TransportRequest } from '@rollcall/core/ports';
import { parseListenAddress } from '@rollcall/protocol';
import type { Dice } from '../engine/dice.ts';
import type { MachineClock } from '../engine/machine-clock.ts';
import type { Scheduler } from '../engine/scheduler.ts';
import { certificatePorts, certified } from './certificate-keys.ts';
import { DIRECTORY, type Disk, type DiskFaults, UID } from './disk.ts';
import type { Outcome } from './exchange.ts';
import { ListenerSocket } from './host-sockets.ts';
import type { StartIntegration } from './integration.ts';
import type { Service } from './service.ts';
import { scanOf, tokenFilesOf, unwrittenFilesOf } from './token-files.ts';

export interface AgentMachineParts {
  readonly scheduler: Scheduler;
  readonly dice: Dice;
  readonly clock: MachineClock;
  readonly log: Log;
  readonly faults: DiskFaults;
  /** Sends a request to the hub. Calls `done` later with the outcome, or never if a message is lost. */
  readonly send: (machine: AgentMachine, request: TransportRequest, done: (outcome: Outcome) => void) => void;
  /** Called when a starting agent has loaded its state. `wasEmpty` says whether the disk had no files. */
  readonly onLoaded: (machine: AgentMachine, wasEmpty: boolean, initial: AgentState) => void;
  readonly onState: (machine: AgentMachine, state: AgentState) => void;
  /** Called when the agent has exited with an error. */
  readonly onEnded: (machine: AgentMachine, error: unknown) => void;
  readonly hasLease: boolean;
  readonly hasWakeups: boolean;
  /** Only set in runs with certificates. */
  readonly certificates?: { readonly listener: boolean };
  /** Only set in runs with shared tokens. */
  readonly tokens?: AgentTokens;
}

/** The settings of an agent in a run with shared tokens. */
export interface AgentTokens {
  /** The address of the listener, if the host has one. */
  readonly listen: string | undefined;
  readonly secrets?: readonly string[];
  readonly hasFiles?: boolean;
  readonly hasOldScans?: boolean;
  readonly timerLateMs: () => number;
  /** Called when the agent has probed its own listener with `token`. */
  readonly onAsked: (machine: AgentMachine, token: string, isAccepted: boolean) => void;
}

export class AgentMachine {
  /** The machine's name. It differs from `host` for a copy of a host, and for an attacker's machine. */
  readonly name: string;
  /** The id of the host as which the agent identifies itself. */
  readonly host: string;
  readonly clock: MachineClock;
  disk: Disk;
  /** Identifies the history of the disk. Changes when the disk is replaced, restored or damaged. */
  lineage: object = {};
  /** While this is set, the supervisor does not restart the agent. */
  isGone = false;
  /** The content of the join token file. */
  tokenText: string | undefined;
  /** The credentials with which a host of an existing fleet starts, so that it needs no join token. */
  fleet: Pick<Given, 'host' | 'hubRoot' | 'master' | 'incarnation'> | undefined;
  /** The simulated socket of the agent's listener. */
  readonly place: ListenerSocket = new ListenerSocket();
  /** The token that programs on this host send, by secret. Like a token file, it remains while the agent is down. */
  readonly tokensToSend = new Map<string, string>();
  /** The assignments that the agent last applied. Unlike `state`, they remain available while the agent is down. */
  applied: AgentState['durable']['assignments'] = new Map();
  /** The state in the running agent's memory, or `undefined` until its loop has started and while it is down. */
  state: AgentState | undefined;
  /** The error code of the last exit, until the next start. */
  ended: string | undefined;
  /** A service on this host that checks the shared token. */
  service: Service | undefined;
  /** Starts a scenario's additional parts of the agent, such as an issuer, each time that the agent starts. */
  integration: StartIntegration | undefined;
  #wakeups: HubWakeups | undefined;
  #leave: ((stillRunning?: readonly string[]) => Promise<void>) | undefined;
  #boots = 0;
  #starts = 0;
  #process = '';
  #stop: (() => void) | undefined;
  readonly #parts: AgentMachineParts;

  constructor(parts: AgentMachineParts, identity: { name: string; host: string }, disk: Disk) {
    this.#parts = parts;
    this.name = identity.name;
    this.host = identity.host;
    this.clock = parts.clock;
    this.disk = disk;
  }

  get isUp(): boolean {
    return this.#process !== '';
  }

  /** Starts the agent as a new process, unless it is already running. */
  start(): void {
    if (this.isUp) return;
    this.#starts += 1;
    this.#process = `${this.name}/${this.#starts}`;
    this.ended = undefined;
    const process = this.#process;
    this.#parts.scheduler.spawn(process, 'agent', async () => {
      try {
        await this.#run();
      } catch (error) {
        this.crash();
        this.ended = isRollcallError(error) ? error.code : 'internal';
        this.#parts.onEnded(this, error);
      }
    });
  }

  /** Whether the host is configured with an address for its listener. */
  get listens(): boolean {
    return this.#parts.tokens?.listen !== undefined;
  }

  /**
   * Simulates SIGTERM: the agent stores its usage counts and exits. Returns `false` and does nothing if the agent is
   * down, is still starting, or belongs to a run without shared tokens.
   */
  stop(): boolean {
    if (this.#stop === undefined) return false;
    this.#stop();
    return true;
  }

  /**
   * Simulates `rollcall agent leave`, after which the machine is terminated whether or not the hub has answered. With
   * `stillRunning`, only the agent stops, as with `leave_on_stop`.
   */
  leave(stillRunning?: readonly string[]): void {
    this.#parts.scheduler.spawn(this.#process, 'leave', async () => {
      await this.#leave?.(stillRunning).catch(() => undefined);
      this.crash();
    });
  }

  /** Handles a call to the listener in a new task. Returns `false` if the listener is closed. */
  receive(answer: (place: ListenerSocket) => void): boolean {
    if (!this.isUp || !this.place.isOpen) return false;
    this.#parts.scheduler.spawn(this.#process, 'call', async () => answer(this.place));
    return true;
  }

  /** Delivers a wake-up, which asks the agent to send a heartbeat immediately. */
  wake(): void {
    if (this.isUp) this.#wakeups?.notify();
  }

  /** Simulates SIGKILL of the agent. Writes that were not synced survive in the page cache. */
  crash(): void {
    if (!this.isUp) return;
    this.#parts.scheduler.kill(this.#process);
    this.#process = '';
    this.#stop = undefined;
    this.place.close();
    this.service?.disconnectAgent();
    this.state = undefined;
  }

  /** Simulates a power loss: kills the agent, and discards a random part of the writes that were not synced. */
  cutPower(): void {
    this.#boots += 1;
    this.crash();
    this.disk = this.disk.cutPower(this.#parts.dice);
  }

  /** Kills the agent, and gives the machine another disk. */
  replaceDisk(disk: Disk): void {
    this.crash();
    this.disk = disk;
    this.lineage = {};
  }

  /** The agent's process: loads its state, assembles its parts, and runs its loop until it is stopped. */
  async #run(): Promise<void> {
    const { scheduler, dice, clock, log, faults, onLoaded, onState } = this.#parts;
    const wasEmpty = this.disk.isEmpty;
    const place = { files: this.disk.open(scheduler, faults), directory: DIRECTORY, uid: UID };
    await prepareDirectory(place);
    const loaded = await loadState(place);
    const requests = certificatePorts(dice, this.#parts.certificates);
    const leaseHolder = this.#parts.hasLease ? leaseHolderOf(`${this.name} ${this.#boots}`, DIRECTORY) : undefined;
    const initial = { ...decideStart(loaded?.state, { ...this.#given(), ...requests }, dice.bytes), leaseHolder };
    onLoaded(this, wasEmpty, initial);
    const persist = createPersist(place.files, DIRECTORY, loaded?.inForce);
    const { hasFiles = false, hasOldScans = false, secrets = [] } = this.#parts.tokens ?? {};
    const scan = () => scanOf(this.state, !hasOldScans);
    const files = hasFiles ? () => tokenFilesOf(this.state ?? initial, secrets) : undefined;
    this.#wakeups = this.#parts.hasWakeups ? createHubWakeups(clock) : undefined;
    const stopping = new AbortController();
    const integration = this.integration?.({ clock, random: dice.bytes, log, place }, initial, stopping.signal);
    const ports = {
      wakeups: this.#wakeups,
      clock,
      random: dice.bytes,
      transport: this.#transport(),
      log,
      persist,
      scan,
      tokenFiles: () => [
        ...((integration?.tokenFiles ?? files)?.() ?? []),
        ...(this.service === undefined ? [] : unwrittenFilesOf(this.state ?? initial, this.service.config.secret)),
      ],
      ...requests,
    };
    const kept = this.#parts.tokens === undefined ? undefined : await takeKeptCounters(place).catch(() => undefined);
    const listener = this.#parts.tokens === undefined ? undefined : this.#listener(initial, kept);
    if (listener !== undefined) this.#stop = () => stopping.abort();
    const services = this.service === undefined ? undefined : await this.#services(this.service, place, initial);
    const watching = services?.run(stopping.signal);
    const reports = [listener, services, integration].flatMap((part) => part?.reports ?? []);
    this.#leave = async (stillRunning) => {
      await services?.flush?.();
      await sendLeave(
        { ...ports, reports: joinReports(...reports) },
        this.state ?? initial,
        stopping.signal,
        stillRunning,
      );
    };
    await runLoop({ ...ports, ...(reports.length === 0 ? {} : { reports: joinReports(...reports) }) }, initial, {
      signal: stopping.signal,
      onState: (state) => {
        this.state = state;
        this.applied = state.durable.assignments;
        listener?.update(certified(state));
        services?.hold(state.durable.assignments);
        integration?.update(state);
        this.service?.writeTokenFile(state);
        for (const [secret, assignment] of state.durable.assignments) {
          const text = presentedToken(assignment);
          if (text !== undefined) this.tokensToSend.set(secret, text);
          else this.tokensToSend.delete(secret);
        }
        onState(this, state);
      },
    });
    // The same shutdown as in the agent's `main.ts`.
    const counters = await listener?.close();
    if (counters !== undefined) await keepCounters(place, counters).catch(() => undefined);
    await watching;
    await integration?.stopped;
    this.crash();
  }

  /** Creates the agent's real component that probes a service and counts its callers, with its state on this disk. */
  async #services(service: Service, place: Parameters<typeof keepCounters>[0], initial: AgentState) {
    const { clock, dice, log } = this.#parts;
    const services = createServices(
      { ...service.ports(), clock, random: dice.bytes, log, store: (counts) => keepCounters(place, counts, SERVICES) },
      [service.config],
      await readKeptCounters(place, SERVICES),
    );
    services.hold(initial.durable.assignments);
    return services;
  }

  /** Creates the agent's real listener on the simulated network. */
  #listener(initial: AgentState, kept: Parameters<typeof createHostListener>[2]['keptCounters']): HostListener {
    const { scheduler, dice, clock, log, tokens } = this.#parts;
    const process = this.#process;
    const after: Clock['after'] = (ms, task) => {
      let isCanceled = false;
      // The timer is a task of this process, so that a crash cancels it.
      scheduler.spawn(process, 'listener timer', async () => {
        await clock.sleep(ms + (tokens?.timerLateMs() ?? 0));
        if (!isCanceled) task();
      });
      return () => {
        isCanceled = true;
      };
    };
    const timed: Clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      sleep: (ms, signal) => clock.sleep(ms, signal),
      after,
    };
    const sockets = this.place.sockets(scheduler, (token, isAccepted) => tokens?.onAsked(this, token, isAccepted));
    const listen = tokens?.listen;
    return createHostListener(
      { clock: timed, random: dice.bytes, log, suspendedMs: () => 0, sockets },
      certified(initial),
      {
        version: '0.0.0',
        ...(listen === undefined ? {} : { listen: parseListenAddress(listen) }),
        ...(kept === undefined ? {} : { keptCounters: kept }),
      },
    );
  }

  /** Returns the credentials that the agent is given at its start: a join token, those of `fleet`, both or neither. */
  #given(): Given {
    const { tokenText } = this;
    if (tokenText === undefined) return this.fleet ?? {};
    const { suite, ...ofFirstRelease } = parseJoinToken(tokenText);
    // A host whose name ends in `-1` receives join tokens in the format of release 0.1.0. It therefore joins with an
    // X25519 key, and then has to replace that key.
    const token = suite === undefined || this.host.endsWith('-1') ? ofFirstRelease : { ...ofFirstRelease, suite };
    return { ...this.fleet, joining: { token, digest: tokenDigest(tokenText) } };
  }

  #transport(): Transport {
    return {
      request: async (request, signal) => {
        const waiting = this.#parts.scheduler.wait('waits for the hub', limits.answerTimeoutMs);
        let outcome: Outcome | undefined;
        this.#parts.send(this, request, (known) => {
          outcome ??= known;
          waiting.wake();
        });
        await this.#parts.scheduler.until(waiting, signal);
        // TypeScript does not see the assignment in the callback.
        const known = outcome as Outcome | undefined;
        if (known === undefined) throw new RollcallError('hub_timeout');
        if (known.kind === 'failed') throw new RollcallError(known.code);
        return known.answer;
      },
    };
  }
}
