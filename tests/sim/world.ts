/**
 * The complete state of one simulator run: the scheduler, the hub's replicas and their database, the agents' machines,
 * the network, and the ledgers (the simulator's own records of what has happened).
 *
 * Each scenario creates one `World` and acts on it. The world connects the machines to the injected faults, and passes
 * every event, such as a commit, a request or a log line, to the checks in `checks`. A check that finds a broken
 * guarantee throws a `Violation`, which the world stores until `step` in `run.ts` fails the run with it.
 */

import type { AgentState } from '@rollcall/agent';
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Log, LogFields, TransportAnswer } from '@rollcall/core/ports';
import { createVault, type Hub, type Vault } from '@rollcall/hub/parts';
import type { Call } from './acts/callers.ts';
import { cacheAgeMs } from './cached-acceptance.ts';
import { Coverage } from './engine/coverage.ts';
import type { Dice } from './engine/dice.ts';
import { MachineClock } from './engine/machine-clock.ts';
import { Scheduler, type Task, Violation } from './engine/scheduler.ts';
import { Trace } from './engine/trace.ts';
import { Exemptions } from './exemptions.ts';
import { HubKeyHistory } from './hub-keys.ts';
import type { InitialHub } from './init-hub.ts';
import { checks } from './invariants/index.ts';
import type { Check, Handling } from './invariants/invariant.ts';
import { watchSamples } from './invariants/samples.ts';
import type { Knobs } from './knobs.ts';
import { Ledger } from './ledger.ts';
import { AgentMachine } from './machines/agent-machine.ts';
import { alterProofs } from './machines/altered-proofs.ts';
import type { Broken } from './machines/broken.ts';
import { DatabaseServer, openMemory } from './machines/database-server.ts';
import { Disk, type DiskOperation } from './machines/disk.ts';
import { claimedHost, type Outcome, type Request, toRequest } from './machines/exchange.ts';
import { Forgeries, type TrustedTable } from './machines/forgeries.ts';
import { codeOf, HubMachine } from './machines/hub-machine.ts';
import { Network } from './machines/network.ts';
import { watchSettledHeartbeats } from './machines/settled-heartbeats.ts';
import {
  createSnapshotReader,
  emptySnapshot,
  type RawRow,
  type ReadSnapshot,
  type StoreSnapshot,
} from './machines/store-snapshot.ts';
import { askOf, tokensOfAgent } from './token-wiring.ts';
import type { TokenWorld } from './token-world.ts';

/** Matches the hub's operations that fail when its disk is full: SQL writes, and writing the trust record. */
const WRITES = /^(?:insert|update|delete|create|alter|drop|writes) /;

const REPLICAS = ['hub-a', 'hub-b'];
const urlOf = (replica: string) => `https://${replica}:7443`;

export class World {
  /** The offset that `setHubAhead` has currently applied to the hub's wall clock. */
  #hubAheadMs = 0;
  /** The small forward jumps of the hub's wall clock that `noteStep` has recorded. */
  readonly #steps: { readonly atMs: number; readonly byMs: number }[] = [];
  /** The run's seeded source of randomness. */
  readonly dice: Dice;
  /** The run's settings, such as the number of hosts and the fault rates. */
  readonly knobs: Knobs;
  readonly initialHub: InitialHub;
  readonly trace = new Trace();
  /** Counts the events of the run, so that a batch of runs can show what it has tested. */
  readonly coverage = new Coverage();
  readonly ledger = new Ledger();
  readonly exemptions: Exemptions = new Exemptions();
  readonly forgeries = new Forgeries();
  readonly scheduler: Scheduler;
  readonly hubKeys: HubKeyHistory = new HubKeyHistory();
  readonly network: Network;
  readonly database: DatabaseServer;
  /** The hub's machines: two if `knobs.routing` is set, and otherwise one. */
  readonly replicas: readonly HubMachine[];
  /** The replica that operators and faults act on. */
  selected: HubMachine;
  /** The agents' machines, by machine name. A host's own machine has the name of the host, and a copy does not. */
  readonly agents = new Map<string, AgentMachine>();
  /** The state of the shared tokens, or `undefined` in a run without shared tokens. */
  readonly tokens: TokenWorld | undefined;
  /** The database and disk faults that are currently active. */
  readonly broken: Broken = { store: undefined, isHubDiskFull: false, fullDisks: new Set(), badDisks: new Map() };
  /** The committed content of the hub's database. It is read again after each commit. */
  snapshot: StoreSnapshot = emptySnapshot;
  checks: readonly Check[] = checks;
  /** Becomes `true` when the run stops injecting faults and starts to wait for the hosts to converge. */
  faultsStopped = false;
  /** Replaces the usual limit of steps, after which a run counts as endless. */
  mostSteps: number | undefined;
  /** Whether a restore or a database failover may have discarded committed rows. */
  hasLostRecords = false;
  /** An earlier image of the hub's database, which a fault can restore later. */
  backup: Uint8Array | undefined;
  /** An earlier copy of each machine's files, by machine name, to which a fault can revert the machine. */
  readonly keptDisks = new Map<string, ReadonlyMap<string, Uint8Array>>();
  /** The rows that an attacker has copied from each table, in order to write them back later. */
  readonly keptRows = new Map<TrustedTable, readonly RawRow[]>();
  /** When the current outage of the database began, or `undefined` if there is no outage. */
  storeDownSinceMs: number | undefined;
  /** When a fault last disturbed the hub's access to its database or its trust record. */
  storeFailedAtMs = Number.NEGATIVE_INFINITY;
  /** The first violation. It is stored instead of thrown, because product code could catch it. */
  violation: Violation | undefined;
  readonly #vault: Vault;
  #readSnapshot: ReadSnapshot;

  constructor(dice: Dice, knobs: Knobs, initialHub: InitialHub, tokens?: TokenWorld) {
    this.tokens = tokens;
    this.dice = dice;
    this.knobs = knobs;
    this.initialHub = initialHub;
    this.scheduler = new Scheduler(dice, this.trace, (task, error) => this.#taskFailed(task, error));
    this.network = new Network({
      hubKeys: this.hubKeys,
      scheduler: this.scheduler,
      dice,
      knobs,
      coverage: this.coverage,
      faultsStopped: () => this.faultsStopped,
      receive: (request, reply) => this.receive(request, reply),
    });
    this.database = new DatabaseServer(this.scheduler, initialHub.image);
    this.#vault = createVault(initialHub.kek, dice.bytes);
    this.#readSnapshot = createSnapshotReader(this.database.sqlite, this.#vault, this.forgeries.originalRow);
    this.replicas = (knobs.routing === undefined ? ['hub'] : REPLICAS).map((name) => this.#makeHub(name));
    this.selected = this.replicas[0] as HubMachine;
    if (tokens !== undefined) tokens.ledger.hubNow = () => this.hub.time?.now();
    this.onCommit();
  }

  /**
   * The replica whose task is running, or otherwise the selected replica. A check therefore evaluates each replica by
   * that replica's own clock.
   */
  get hub(): HubMachine {
    const process = this.scheduler.current?.process;
    return this.replicas.find((replica) => replica.process === process) ?? this.selected;
  }

  /** Selects and returns the replica called `name`, or a random replica if none has that name. */
  select(name?: string): HubMachine {
    if (this.replicas.length === 1) return this.selected;
    this.selected = this.replicas.find((replica) => replica.name === name) ?? this.dice.pick(this.replicas);
    return this.selected;
  }

  /** Adds a line to the trace, which is printed if the run fails. */
  record(line: string): void {
    this.trace.record(this.scheduler.nowMs, line);
  }

  /** Adds and returns a machine called `name`, whose agent identifies itself as `host`. Does not start the agent. */
  addMachine(name: string, host: string, disk = new Disk()): AgentMachine {
    const machine = new AgentMachine(
      {
        scheduler: this.scheduler,
        dice: this.dice,
        clock: this.#makeClock(0),
        log: this.#log(name),
        faults: {
          fail: (operation) => this.#diskFails(name, operation),
          takes: (bytes) =>
            !this.faultsStopped && this.dice.chance(this.knobs.slow) ? this.dice.between(1, bytes) : bytes,
          delayMs: () => this.#delayMs(),
        },
        send: (from, sent, done) => {
          const request = alterProofs(this, host, sent);
          for (const check of this.checks) this.#examine(() => check.onRequest?.(this, from, request));
          const { name: to, hub, tls } = this.select(REPLICAS.find((replica) => urlOf(replica) === request.url));
          if (hub !== undefined) this.hubKeys.observe(hub);
          const identity = { ...this.initialHub.identity, ...tls };
          this.network.send(
            { ...toRequest(from.name, request), to, wake: this.network.wakeupsFor(from) },
            request.judge,
            identity,
            done,
          );
        },
        onLoaded: (loaded, wasEmpty, initial) => {
          for (const check of this.checks) this.#examine(() => check.onLoaded?.(this, loaded, wasEmpty, initial));
        },
        onState: (changed, state) => this.#agentChanged(changed, state),
        onEnded: (ended, error) => this.#agentEnded(ended, error),
        ...(this.knobs.certificateLifetimeMs === undefined
          ? {}
          : { certificates: { listener: this.tokens === undefined && this.dice.chance(0.5) } }),
        hasWakeups: this.knobs.wakeups !== undefined,
        hasLease: this.knobs.leaseTimeoutMs !== undefined,
        ...tokensOfAgent(this, host),
      },
      { name, host },
      disk,
    );
    this.agents.set(name, machine);
    return machine;
  }

  /** Kills every replica and replaces the database with the backup `image`. Does not start the replicas again. */
  restore(image: Uint8Array): void {
    this.hasLostRecords = true;
    for (const replica of this.replicas) replica.crash();
    this.database.sqlite = openMemory(image);
    this.#readSnapshot = createSnapshotReader(this.hub.sqlite, this.#vault, this.forgeries.originalRow);
    this.tokens?.ledger.restore(this.#readSnapshot(), this.agents);
    this.readAgain();
  }

  /**
   * Updates `snapshot` and the ledgers without running the checks. Call it after a database change that the hub did not
   * make.
   */
  readAgain(): void {
    this.snapshot = this.#readSnapshot();
    this.#readLedgers();
  }

  #readLedgers(before?: StoreSnapshot): void {
    this.ledger.read(this.snapshot, this.scheduler.nowMs, before);
    this.tokens?.ledger.read(this.snapshot, this.scheduler.nowMs, before);
    this.tokens?.ledger.cover(this, before);
  }

  /** Updates `snapshot` and the ledgers after the hub has committed a change, and shows the change to the checks. */
  onCommit(): void {
    const before = this.snapshot;
    this.snapshot = this.#readSnapshot();
    this.#readLedgers(before);
    for (const check of this.checks)
      this.#examine(() => check.onCommit?.(this, before, this.snapshot, this.scheduler.current));
  }

  /** Tells the checks that a caller's request to a verifier was answered with the HTTP status `status`. */
  onCalled(call: Call, status: number): void {
    this.trace.mix(`${call.caller.name} ${call.verifier} ${status}`);
    for (const check of this.checks) this.#examine(() => check.onCalled?.(this, call, status));
    this.coverage.note(`a caller got status ${status}`);
  }

  /** Sets the hub's wall clock ahead by `ms`, replacing the offset of an earlier call. Zero removes the offset. */
  setHubAhead(ms: number): void {
    this.hub.clock.step(ms - this.#hubAheadMs);
    this.#hubAheadMs = ms;
  }

  /**
   * Records that the hub's wall clock was set forward by `byMs`. At most `limits.clockJumpMs` is counted, because the
   * hub needs a confirmation for a larger jump.
   */
  noteStep(byMs: number): void {
    this.#steps.push({ atMs: this.scheduler.nowMs, byMs: Math.min(byMs, limits.clockJumpMs) });
  }

  /** Returns how far the hub's time may have jumped forward since `sinceMs` without needing a confirmation. */
  smallStepsMs(sinceMs: number): number {
    return this.#steps.reduce((sum, { atMs, byMs }) => (atMs >= sinceMs ? sum + byMs : sum), 0);
  }

  /** How long the hub may currently keep accepting requests from its cache after the database has changed. */
  get cacheAgeMs(): number {
    return cacheAgeMs(this);
  }

  /** Runs the checks that apply after each step of the scheduler. */
  afterStep(): void {
    for (const { onEveryStep } of this.checks) if (onEveryStep !== undefined) this.#examine(() => onEveryStep(this));
    for (const { hub } of this.replicas)
      if (hub !== undefined) for (const check of this.checks) this.#examine(() => check.onStep?.(this, hub));
  }

  /** Makes the run fail at the end of the current step. Only the first violation is kept. */
  fail(violation: Violation): void {
    this.violation ??= violation;
  }

  /** Runs a check, and stores what it throws as the run's violation. Any other error counts as a simulator bug. */
  #examine(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.fail(error instanceof Violation ? error : new Violation('simulator', String((error as Error).stack)));
    }
  }

  #makeHub(name: string): HubMachine {
    const { heartbeatMs, gracePeriodMs, firstUseMinAgeMs, recovery, certificateLifetimeMs, leaseTimeoutMs } =
      this.knobs;
    const { quietWindowMs } = this.tokens?.knobs ?? this.knobs;
    return new HubMachine({
      ask: askOf(this),
      scheduler: this.scheduler,
      dice: this.dice,
      clock: this.#makeClock(this.knobs.hubTimerLateMs),
      name,
      server: this.database,
      vault: this.#vault,
      settings: {
        heartbeatMs,
        gracePeriodMs,
        firstUseMinAgeMs,
        recovery,
        certificateLifetimeMs,
        quietWindowMs,
        leaseTimeoutMs,
        advertiseUrls: this.knobs.routing === 'addresses' ? REPLICAS.map(urlOf) : undefined,
      },
      log: this.#log(name),
      faults: { fail: (operation) => this.#storeFails(operation), delayMs: () => this.#delayMs() },
      onCommit: () => this.onCommit(),
      onStart: () => {
        const before = this.snapshot;
        return (hub) => this.#hubStarted(hub, before);
      },
      onJobFailed: () => undefined,
    });
  }

  /**
   * Creates a clock whose rate is off by up to 0.1%, and whose timers fire up to `lateMs` late. With
   * `knobs.wrongClocks`, its wall time is also wrong by up to an hour.
   */
  #makeClock(lateMs: number): MachineClock {
    const { dice, knobs } = this;
    const rate = 1 + (dice.next() - 0.5) * 2e-3;
    const wallOffsetMs = knobs.wrongClocks ? dice.between(-3_600_000, 3_600_000) : 0;
    return new MachineClock(this.scheduler, {
      rate,
      wallOffsetMs,
      lateMs: () => (lateMs === 0 ? 0 : dice.below(lateMs)),
    });
  }

  /** Returns a random delay for one database or disk operation, which is usually zero. */
  #delayMs(): number {
    const { dice, knobs } = this;
    return !this.faultsStopped && knobs.slow > 0 && dice.chance(knobs.slow) ? dice.below(knobs.slowMs) : 0;
  }

  /** Returns the error code with which this operation of the hub fails, or `undefined` if it succeeds. */
  #storeFails(operation: string): string | undefined {
    const isFull = this.broken.isHubDiskFull && WRITES.test(operation);
    if (isFull) this.coverage.note('the full disk of the hub rejected a write');
    const code = this.broken.store ?? (isFull ? 'SQLITE_FULL' : undefined);
    if (code !== undefined) this.storeFailedAtMs = this.scheduler.nowMs;
    return code;
  }

  /** Returns the error code with which this disk operation of an agent fails, or `undefined` if it succeeds. */
  #diskFails(machine: string, operation: DiskOperation): string | undefined {
    if (this.broken.fullDisks.has(machine) && (operation === 'write' || operation === 'create')) {
      this.coverage.note('a full disk rejected a write');
      return 'ENOSPC';
    }
    const bad = this.broken.badDisks.get(machine);
    if (bad === undefined || (bad.only ?? operation) !== operation || !this.dice.chance(bad.chance)) return undefined;
    this.coverage.note(`a disk failed: ${operation}`);
    return 'EIO';
  }

  #hubStarted(hub: Hub, before: StoreSnapshot): void {
    this.record(`${this.hub.name} listens`);
    watchSamples(this, hub);
    watchSettledHeartbeats(this.coverage, hub);
    for (const check of this.checks) this.#examine(() => check.onHubStarted?.(this, hub, before));
  }

  #agentChanged(machine: AgentMachine, state: AgentState): void {
    this.trace.mix(`${machine.name} ${state.doing.kind} ${state.seq}`);
    this.tokens?.ledger.cover(this);
    for (const check of this.checks) this.#examine(() => check.onAgentState?.(this, machine, state));
  }

  /** Handles an agent that has exited with an error. Anything but a `RollcallError` fails the run. */
  #agentEnded(machine: AgentMachine, error: unknown): void {
    if (!isRollcallError(error)) {
      this.fail(new Violation('agent', `${machine.name} crashed: ${String((error as Error).stack)}`));
      return;
    }
    for (const check of this.checks) this.#examine(() => check.onEnded?.(this, machine, error.code));
    this.record(`${machine.name} ended: ${error.code}`);
    this.coverage.note(`an agent ended: ${error.code}`);
  }

  /**
   * Delivers a request to the replica that it addresses, or to a random replica, and passes the outcome to `reply`. If
   * that replica is listening, the checks see both the request and its response.
   */
  receive(request: Request, reply: (outcome: Outcome) => void): void {
    const host = request.headers['x-rollcall-host'] ?? claimedHost(request);
    const { hub } = this.select(request.to);
    if (hub === undefined) {
      this.hub.receive(request, host, reply);
      return;
    }
    const incarnation = (host === undefined ? undefined : this.snapshot.hosts.get(host)?.incarnation) ?? 1;
    const handling: Handling = {
      request,
      host,
      before: this.snapshot,
      hubNowMs: hub.clock.now(),
      nowMs: this.scheduler.nowMs,
      bearer:
        host === undefined
          ? undefined
          : this.ledger.identify(host, request.headers['authorization'], [
              incarnation,
              Math.max(1, incarnation - 1),
              this.ledger.highestIncarnation(host),
              ...this.ledger.recentIncarnations(host, this.scheduler.nowMs, this.cacheAgeMs),
            ]),
    };
    for (const check of this.checks) this.#examine(() => check.onHandling?.(this, handling));
    this.hub.receive(request, host, (outcome) => {
      if (outcome.kind === 'answered') this.#answered(handling, outcome.answer);
      reply(outcome);
    });
  }

  #answered(handling: Handling, answer: TransportAnswer): void {
    this.trace.mix(`${handling.request.from} ${handling.request.path} ${answer.status}`);
    for (const check of this.checks) this.#examine(() => check.onAnswered?.(this, handling, answer));
    this.coverage.note(`${handling.request.path} ${answer.status}`);
    // No injected fault may cause status 500, because each has a specific error. Without this rule, a route that always
    // crashes would only look like a host that never joined, and the run would pass.
    if (answer.status === 500) this.fail(new Violation('task', `${handling.request.path} answered 500`));
  }

  #taskFailed(task: Task, error: unknown): void {
    const what = `${task.name} of ${task.process} failed: ${codeOf(error)} ${String((error as Error).stack)}`;
    this.fail(error instanceof Violation ? error : new Violation('task', what));
  }

  /** Returns a logger that prints nothing, and passes every line to the checks. */
  #log(source: string): Log {
    const line = (level: string) => (message: string, fields?: LogFields) => {
      const text = `${source} ${level} ${message} ${JSON.stringify(fields ?? {})}`;
      for (const check of this.checks) this.#examine(() => check.onLog?.(this, text));
    };
    return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
  }
}
