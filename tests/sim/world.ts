/** The state of one run: machines, network and ledgers. Passes every event to the checks. */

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

/** Operations of the hub that need room on its disk. */
const WRITES = /^(?:insert|update|delete|create|alter|drop|writes) /;

const REPLICAS = ['hub-a', 'hub-b'];
const urlOf = (replica: string) => `https://${replica}:7443`;

export class World {
  #hubAheadMs = 0;
  readonly #steps: { readonly atMs: number; readonly byMs: number }[] = [];
  readonly dice: Dice;
  readonly knobs: Knobs;
  readonly initialHub: InitialHub;
  readonly trace = new Trace();
  readonly coverage = new Coverage();
  readonly ledger = new Ledger();
  readonly exemptions: Exemptions = new Exemptions();
  readonly forgeries = new Forgeries();
  readonly scheduler: Scheduler;
  readonly hubKeys: HubKeyHistory = new HubKeyHistory();
  readonly network: Network;
  readonly database: DatabaseServer;
  readonly replicas: readonly HubMachine[];
  /** The replica that operators and faults act on. */
  selected: HubMachine;
  readonly agents = new Map<string, AgentMachine>();
  /** Only in a run that has shared tokens. */
  readonly tokens: TokenWorld | undefined;
  readonly broken: Broken = { store: undefined, isHubDiskFull: false, fullDisks: new Set(), badDisks: new Map() };
  snapshot: StoreSnapshot = emptySnapshot;
  checks: readonly Check[] = checks;
  faultsStopped = false;
  /** Replaces the usual limit of steps, after which a run counts as endless. */
  mostSteps: number | undefined;
  /** Set by a restore or a failover. */
  hasLostRecords = false;
  /** An earlier image of the hub's database. */
  backup: Uint8Array | undefined;
  /** By machine: its disk as it was some time ago. */
  readonly keptDisks = new Map<string, ReadonlyMap<string, Uint8Array>>();
  /** Rows of tables as an attacker saw them some time ago. */
  readonly keptRows = new Map<TrustedTable, readonly RawRow[]>();
  storeDownSinceMs: number | undefined;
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

  /** The replica whose task is running, or else the selected one. So a check judges each replica by its own clock. */
  get hub(): HubMachine {
    const process = this.scheduler.current?.process;
    return this.replicas.find((replica) => replica.process === process) ?? this.selected;
  }

  /** Selects the named replica, or a random one. */
  select(name?: string): HubMachine {
    if (this.replicas.length === 1) return this.selected;
    this.selected = this.replicas.find((replica) => replica.name === name) ?? this.dice.pick(this.replicas);
    return this.selected;
  }

  record(line: string): void {
    this.trace.record(this.scheduler.nowMs, line);
  }

  /** Adds a machine without starting its agent. */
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

  /** Kills the hub and restores its database from a backup. */
  restore(image: Uint8Array): void {
    this.hasLostRecords = true;
    for (const replica of this.replicas) replica.crash();
    this.database.sqlite = openMemory(image);
    this.#readSnapshot = createSnapshotReader(this.hub.sqlite, this.#vault, this.forgeries.originalRow);
    this.tokens?.ledger.restore(this.#readSnapshot(), this.agents);
    this.readAgain();
  }

  /** Reads the database without running the checks, after a change that the hub did not make. */
  readAgain(): void {
    this.snapshot = this.#readSnapshot();
    this.#readLedgers();
  }

  #readLedgers(before?: StoreSnapshot): void {
    this.ledger.read(this.snapshot, this.scheduler.nowMs, before);
    this.tokens?.ledger.read(this.snapshot, this.scheduler.nowMs, before);
    this.tokens?.ledger.cover(this, before);
  }

  onCommit(): void {
    const before = this.snapshot;
    this.snapshot = this.#readSnapshot();
    this.#readLedgers(before);
    for (const check of this.checks)
      this.#examine(() => check.onCommit?.(this, before, this.snapshot, this.scheduler.current));
  }

  onCalled(call: Call, status: number): void {
    this.trace.mix(`${call.caller.name} ${call.verifier} ${status}`);
    for (const check of this.checks) this.#examine(() => check.onCalled?.(this, call, status));
    this.coverage.note(`a caller got status ${status}`);
  }

  /** Sets the hub's wall clock ahead by `ms`. Zero corrects it again. */
  setHubAhead(ms: number): void {
    this.hub.clock.step(ms - this.#hubAheadMs);
    this.#hubAheadMs = ms;
  }

  /** The wall clock of the hub was set forward by a little. */
  noteStep(byMs: number): void {
    this.#steps.push({ atMs: this.scheduler.nowMs, byMs: Math.min(byMs, limits.clockJumpMs) });
  }

  /** How far the hub's time may have jumped since then without confirmation. */
  smallStepsMs(sinceMs: number): number {
    return this.#steps.reduce((sum, { atMs, byMs }) => (atMs >= sinceMs ? sum + byMs : sum), 0);
  }

  get cacheAgeMs(): number {
    return cacheAgeMs(this);
  }

  afterStep(): void {
    for (const { onEveryStep } of this.checks) if (onEveryStep !== undefined) this.#examine(() => onEveryStep(this));
    for (const { hub } of this.replicas)
      if (hub !== undefined) for (const check of this.checks) this.#examine(() => check.onStep?.(this, hub));
  }

  fail(violation: Violation): void {
    this.violation ??= violation;
  }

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

  #delayMs(): number {
    const { dice, knobs } = this;
    return !this.faultsStopped && knobs.slow > 0 && dice.chance(knobs.slow) ? dice.below(knobs.slowMs) : 0;
  }

  #storeFails(operation: string): string | undefined {
    const isFull = this.broken.isHubDiskFull && WRITES.test(operation);
    if (isFull) this.coverage.note('the full disk of the hub rejected a write');
    const code = this.broken.store ?? (isFull ? 'SQLITE_FULL' : undefined);
    if (code !== undefined) this.storeFailedAtMs = this.scheduler.nowMs;
    return code;
  }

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

  #agentEnded(machine: AgentMachine, error: unknown): void {
    if (!isRollcallError(error)) {
      this.fail(new Violation('agent', `${machine.name} crashed: ${String((error as Error).stack)}`));
      return;
    }
    for (const check of this.checks) this.#examine(() => check.onEnded?.(this, machine, error.code));
    this.record(`${machine.name} ended: ${error.code}`);
    this.coverage.note(`an agent ended: ${error.code}`);
  }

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
    // Every fault has its own error. A route that always crashes would otherwise pass as a host that never joined.
    if (answer.status === 500) this.fail(new Violation('task', `${handling.request.path} answered 500`));
  }

  #taskFailed(task: Task, error: unknown): void {
    const what = `${task.name} of ${task.process} failed: ${codeOf(error)} ${String((error as Error).stack)}`;
    this.fail(error instanceof Violation ? error : new Violation('task', what));
  }

  #log(source: string): Log {
    const line = (level: string) => (message: string, fields?: LogFields) => {
      const text = `${source} ${level} ${message} ${JSON.stringify(fields ?? {})}`;
      for (const check of this.checks) this.#examine(() => check.onLog?.(this, text));
    };
    return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
  }
}
