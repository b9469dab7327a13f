/**
 * A simulated machine that runs one replica of the real hub, which can be killed at any await. `World` creates one or
 * two of these machines, which share a simulated database.
 *
 * Each machine also stores its own trust record: the hub's file outside the database that remembers evictions and other
 * revocations, so that restoring an old database cannot undo them.
 */
import type { Log, TransportAnswer } from '@rollcall/core/ports';
import {
  type AskVerifier,
  assembleHub,
  createHeartbeatEndpoint,
  type Hub,
  type Jobs,
  migrate,
  migrations,
  runJobs,
  type TrustStorage,
  type Vault,
} from '@rollcall/hub/parts';
import type { Dice } from '../engine/dice.ts';
import { createKeyPair } from '../engine/key-pair.ts';
import type { MachineClock } from '../engine/machine-clock.ts';
import type { Scheduler } from '../engine/scheduler.ts';
import type { DatabaseServer, Sqlite } from './database-server.ts';
import type { Outcome, Request } from './exchange.ts';
import { handle } from './hub-routes.ts';
import { COMMITTED, connect, type StoreFaults } from './parked-database.ts';

export interface HubSettings {
  readonly heartbeatMs: number;
  readonly gracePeriodMs: number;
  readonly firstUseMinAgeMs: number;
  readonly recovery: Hub['settings']['recovery'];
  readonly certificateLifetimeMs: number | undefined;
  readonly leaseTimeoutMs: number | undefined;
  readonly quietWindowMs: number | undefined;
  readonly advertiseUrls: readonly string[] | undefined;
}

export interface HubMachineParts {
  readonly name: string;
  readonly server: DatabaseServer;
  readonly scheduler: Scheduler;
  readonly dice: Dice;
  readonly clock: MachineClock;
  readonly vault: Vault;
  readonly settings: HubSettings;
  readonly log: Log;
  readonly faults: StoreFaults;
  /** Creates the function with which the hub probes the verifiers of shared tokens. */
  readonly ask: (hub: () => Hub) => AskVerifier;
  readonly onCommit: () => void;
  /** Called when the hub starts, after its migrations. Returns the function to call when the start has succeeded. */
  readonly onStart: () => (hub: Hub) => void;
  readonly onJobFailed: (error: unknown) => void;
}

/** A clean stop checks for open requests every `DRAIN_MS`, and waits at most `LONGEST_DRAIN` times. */
const DRAIN_MS = 200;
const LONGEST_DRAIN = 50;

type Reply = (outcome: Outcome) => void;

export class HubMachine {
  readonly clock: MachineClock;
  readonly name: string;
  /** The database migrations of the installed release. A scenario replaces them to simulate an upgrade. */
  migrations: typeof migrations = migrations;
  /** Faults of this machine's connection to the database. */
  link: StoreFaults | undefined;
  /** While this is set, the supervisor does not restart the hub. */
  isHeldDown = false;
  /** The content of the trust record's file, or `undefined` if there is no such file. */
  trustRecord: Uint8Array | undefined;
  /** The replica id of the last process that listened on this machine. */
  replicaId: string | undefined;
  /** Reads and writes `trustRecord`. The record is outside the database, so a restore does not change it. */
  readonly trustStorage: TrustStorage;
  /** The running hub, or `undefined` while it is down, starting or stopping. */
  hub: Hub | undefined;
  /** The hub's own time. Unlike `hub`, it remains set during a clean stop. */
  time: Hub['clock'] | undefined;
  /** The CA root of the TLS certificate that the hub presented most recently. */
  tls: { readonly root: Uint8Array } | undefined;
  #starts = 0;
  #process = '';
  #endpoint: ReturnType<typeof createHeartbeatEndpoint> | undefined;
  #jobs: Jobs | undefined;
  /** The reply callbacks of the requests in progress. A crash fails them, like a connection reset. */
  readonly #open = new Set<Reply>();
  readonly #parts: HubMachineParts;

  constructor(parts: HubMachineParts) {
    this.#parts = parts;
    this.clock = parts.clock;
    this.name = parts.name;
    this.trustStorage = {
      read: async () => {
        await parts.scheduler.park('reads the trust record');
        return this.trustRecord;
      },
      write: async (written) => {
        await parts.scheduler.park('writes the trust record');
        const code = parts.faults.fail('writes the trust record');
        if (code !== undefined) throw Object.assign(new Error(code), { code });
        this.trustRecord = written;
      },
    };
  }

  get sqlite(): Sqlite {
    return this.#parts.server.sqlite;
  }

  /** The name of the hub's process in the scheduler, or an empty string while the hub is down. */
  get process(): string {
    return this.#process;
  }

  get isUp(): boolean {
    return this.#process !== '';
  }

  /** Whether the hub is starting, stopping or handling a request, or the database has an open transaction. */
  get isBusy(): boolean {
    const isStartingOrStopping = this.isUp && this.hub === undefined;
    return isStartingOrStopping || this.#open.size > 0 || this.sqlite.isTransaction;
  }

  /** Starts the hub as a new process, unless it is already running. If the start fails, the process exits. */
  start(): void {
    if (this.isUp) return;
    const { server, scheduler, faults: shared, onCommit } = this.#parts;
    const faults: StoreFaults = {
      // Only a network can lose the response to a commit.
      fail: (operation) => this.link?.fail(operation) ?? (operation === COMMITTED ? undefined : shared.fail(operation)),
      delayMs: () => shared.delayMs() + (this.link?.delayMs() ?? 0),
    };
    this.#starts += 1;
    const process = `${this.name}/${this.#starts}`;
    this.#process = process;
    scheduler.spawn(process, 'start', async () => {
      const db = connect({ server, process, scheduler, faults, onCommit });
      try {
        await migrate(db, this.migrations);
        await this.#listen(db);
      } catch (error) {
        // The supervisor restarts the hub later.
        this.#parts.log.error('the hub could not start', { code: codeOf(error) });
        this.crash();
      }
    });
  }

  async #listen(db: Hub['db']): Promise<void> {
    const { scheduler, dice, vault, settings, log, clock } = this.#parts;
    const onStarted = this.#parts.onStart();
    const ask = this.#parts.ask(() => hub);
    const { trustStorage } = this;
    const nudgeRotation = () => this.#jobs?.nudge();
    const generateKeyPair = () => createKeyPair(dice.bytes);
    const ports = { vault, clock, random: dice.bytes, generateKeyPair, log, nudgeRotation, ask, trustStorage };
    const options = { ...settings, listen: '127.0.0.1:7443', replicaName: this.name };
    const { hub, certificate } = await assembleHub(db, options, ports);
    this.#endpoint = createHeartbeatEndpoint(hub, () => () => true);
    const show = () => {
      this.tls = { root: hub.authorities.issuing.root.der };
    };
    show();
    certificate.onRenewal(show);
    this.hub = hub;
    this.time = hub.clock;
    this.replicaId = hub.replicas.id;
    onStarted(hub);
    scheduler.spawn(this.#process, 'jobs', () => {
      this.#jobs = runJobs(hub, clock, certificate);
      return new Promise(() => undefined);
    });
  }

  /**
   * Simulates SIGTERM: the hub waits for open requests, stops its jobs, stores its usage counts and exits. Returns
   * `false` and does nothing if the hub is not listening.
   */
  stop(): boolean {
    const jobs = this.#jobs;
    if (jobs === undefined || this.hub === undefined) return false;
    // Stop listening first, like the hub's `main.ts`.
    this.hub = undefined;
    this.#endpoint = undefined;
    this.#parts.scheduler.spawn(this.#process, 'stop', async () => {
      for (let wait = 0; this.#open.size > 0 && wait < LONGEST_DRAIN; wait += 1) await this.clock.sleep(DRAIN_MS);
      await jobs.stop().catch((error: unknown) => this.#parts.onJobFailed(error));
      this.crash();
    });
    return true;
  }

  /** Simulates SIGKILL. The hub's open transaction is rolled back, and open requests fail with `hub_unreachable`. */
  crash(): void {
    if (!this.isUp) return;
    this.#parts.scheduler.kill(this.#process);
    this.#parts.server.end(this.#process, 'rollback');
    this.#process = '';
    this.time = undefined;
    this.hub = undefined;
    this.#endpoint = undefined;
    this.#jobs = undefined;
    for (const reply of this.#open) reply({ kind: 'failed', code: 'hub_unreachable' });
    this.#open.clear();
  }

  /**
   * Handles a request in a new task, and passes the outcome to `reply`. The outcome is `hub_unreachable` if the hub is
   * not listening. `host` is the host that the request claims to come from.
   */
  receive(request: Request, host: string | undefined, reply: Reply): void {
    const { hub } = this;
    const endpoint = this.#endpoint;
    if (hub === undefined || endpoint === undefined) {
      reply({ kind: 'failed', code: 'hub_unreachable' });
      return;
    }
    this.#open.add(reply);
    const end = (answer: TransportAnswer) => {
      this.#open.delete(reply);
      reply({ kind: 'answered', answer });
    };
    this.#parts.scheduler.spawn(
      this.#process,
      `${request.path} of ${request.from}`,
      () => handle(hub, endpoint, request, end),
      host,
    );
  }

  /** Runs an operator's command in a new task. Returns `false` if the hub is down. */
  act(name: string, act: (hub: Hub) => Promise<void>): boolean {
    const { hub } = this;
    if (hub === undefined) return false;
    this.#parts.scheduler.spawn(this.#process, name, () => act(hub));
    return true;
  }
}

/** Returns the error's code, or else its name, or else `unknown`. */
export function codeOf(error: unknown): string {
  const { code, name } = error as { readonly code?: string; readonly name?: string };
  return code ?? name ?? 'unknown';
}
