/**
 * A simulated `rollcall run` process (the wrapper), which starts a program and restarts it when its secrets change. The
 * decisions come from the real supervisor, a state machine that turns events into actions. This file replaces the
 * supervisor's adapter: it performs the actions on simulated processes, and feeds the resulting events back.
 *
 * The wrapper communicates with the agent through *claims*, small messages that are file locks in the real product.
 */

import { CLAIM_IDS, type Claim, readAgentAnswer, readOrder, toProgramClaims } from '@rollcall/core/internal/run';
import type { Token } from '@rollcall/run/internal/credentials';
import {
  chooseToken,
  type Ending,
  holdingOfToken,
  OrderedReencryption,
  programOf,
  type SupervisorAction,
  type SupervisorEvent,
  type SupervisorState,
  startSupervisor,
  supervise,
  type Transition,
  timingsOf,
  versionClaimsOf,
  waitLimitMs,
} from '@rollcall/run/internal/supervisor';
import type { World } from '../world.ts';
import type { Claimant } from './host.ts';
import { type Defect, type Instance, TIMEOUT_MS } from './services.ts';

/** One simulated process of the program. */
export interface Process {
  /** The number by which the supervisor identifies this process. */
  readonly run: number;
  readonly tokens: readonly Token[];
  /**
   * The versions of `tokens` as claims encode them. Each number also identifies a key's second version (see
   * `holdingOf`).
   */
  readonly versions: readonly number[];
  readonly defect: Defect | undefined;
  /**
   * Why the process was started. `first`: the wrapper itself has started. `switch`: a restart with new versions.
   * `back`: a fallback to the previous versions after a failed restart.
   */
  readonly purpose: 'first' | 'switch' | 'back';
  state: 'booting' | 'ready' | 'leaving';
}

/** Receives the events of a wrapper, for the checks and the simulated init system. */
export interface Observer {
  /** Called when the wrapper begins a restart, before it performs the restart's actions. */
  onRestart(instance: Instance): void;
  onStarted(instance: Instance, process: Process): void;
  /** Called when the wrapper has stopped sending requests to a process that was ready, in order to replace it. */
  onTaken(instance: Instance, process: Process): void;
  onEnded(instance: Instance, process: Process): void;
  /** Called when the wrapper has exited or was killed. */
  onExit(instance: Instance, isFailure: boolean): void;
}

const POLL_MS = 200;
/**
 * The real wrapper polls every `POLL_MS`. To save steps, the simulated wrapper polls after a change, and otherwise only
 * at these intervals, which are short enough for its time limits.
 */
const IDLE_MS = { busy: 1_000, failed: 20_000, running: 120_000 } as const;
const TERMINATED: Ending = { status: 143, signal: 'SIGTERM' };

/** One wrapper process. Constructing it starts the program, and makes it the instance's `wrapper`. */
export class Wrapper implements Claimant {
  /** The program's processes that are alive. */
  processes: readonly Process[] = [];
  state: SupervisorState;
  readonly #world: World;
  readonly #instance: Instance;
  readonly #observer: Observer;
  /** The id in this wrapper's claims. It also serves as the process id. */
  readonly #id: number;
  readonly #reencryption: OrderedReencryption | undefined;
  #claims = new Map<string, readonly Claim[]>();
  #claimed = '';
  #nextPollAtMs = Number.POSITIVE_INFINITY;

  constructor(world: World, instance: Instance, observer: Observer) {
    this.#world = world;
    this.#instance = instance;
    this.#observer = observer;
    this.#id = world.dice.below(CLAIM_IDS);
    const { keyCommands } = instance;
    const now = (): number => world.scheduler.nowMs;
    this.#reencryption =
      keyCommands && new OrderedReencryption((run) => keyCommands.run(run).finally(() => this.notice()), now);
    const { name: service, secrets, budget, handover } = instance.service;
    const limits = { drainTimeoutMs: TIMEOUT_MS, startTimeoutMs: TIMEOUT_MS, adaptsStartTimeout: true };
    const settings = { id: this.#id, restarts: true, service, secrets, budget, handover, ...limits };
    const first = startSupervisor(settings, this.#readFiles(), world.scheduler.nowMs);
    this.state = first.state;
    instance.wrapper = this;
    instance.host.wrappers.add(this);
    this.#apply(first);
  }

  claimsOn(secret: string): readonly Claim[] {
    return this.#claims.get(secret) ?? [];
  }

  notice(): void {
    this.#lookIn(this.#world.dice.between(1, POLL_MS));
  }

  /** Sends SIGTERM to the wrapper, like `systemctl stop`. */
  stop(): void {
    this.#tell({ type: 'signaled', signal: 'SIGTERM' });
  }

  /** Makes all of the program's processes exit with status 1. */
  crash(): void {
    for (const process of this.processes) this.#end(process, { status: 1 });
  }

  /** Terminates the wrapper at once, which also removes all its processes and claims. */
  exit(isFailure: boolean): void {
    const { host } = this.#instance;
    this.#instance.wrapper = undefined;
    host.wrappers.delete(this);
    host.notice();
    this.#observer.onExit(this.#instance, isFailure);
  }

  #readFiles(): SupervisorState['files'] {
    const { service, host } = this.#instance;
    return service.secrets.map((secret) => host.files.get(secret));
  }

  /** Calls `act` after `ms`, unless this wrapper has exited by then. */
  #after(ms: number, what: string, act: () => void): void {
    this.#world.scheduler.after(ms, `${this.#instance.name} ${what}`, () => {
      if (this.#instance.wrapper === this) act();
    });
  }

  /** Schedules a poll of the token files in `ms`, unless one is already scheduled by then. */
  #lookIn(ms: number): void {
    const atMs = this.#world.scheduler.nowMs + ms;
    if (atMs >= this.#nextPollAtMs) return;
    this.#nextPollAtMs = atMs;
    this.#after(ms, 'looks', () => {
      if (this.#nextPollAtMs !== atMs) return;
      this.#nextPollAtMs = Number.POSITIVE_INFINITY;
      this.#followOrder();
      this.#tell({ type: 'polled', files: this.#readFiles(), isWorse: false });
    });
  }

  /** Passes on the agent's instruction to run the program's `--reencrypt` and `--verify` commands, if it has them. */
  #followOrder(): void {
    const { host, keyCommands } = this.#instance;
    if (keyCommands === undefined || this.state.step.name !== 'running') return;
    const hasTwoKeys = chooseToken(host.files.get(keyCommands.secret))?.other !== undefined;
    void this.#reencryption?.follow(readOrder(host.claimsOn(keyCommands.secret), this.#id), hasTwoKeys);
  }

  /** Passes an event to the supervisor, and applies the resulting state and actions. */
  #tell(event: SupervisorEvent): void {
    if (this.#instance.wrapper !== this) return;
    const next = supervise(this.state, this.#world.scheduler.nowMs, event);
    if (event.type === 'answered' && next.actions.some(({ type }) => type !== 'exit'))
      this.#observer.onRestart(this.#instance);
    this.#apply(next);
  }

  #apply({ state, actions }: Transition): void {
    const { step, failure, leaving } = state;
    const hasMoved = step.name !== this.state.step.name || leaving !== this.state.leaving;
    this.state = state;
    this.#claim();
    const pace = step.name !== 'running' ? 'busy' : failure === undefined ? 'running' : 'failed';
    if (hasMoved) this.notice();
    else
      this.#lookIn(
        step.name === 'proving'
          ? Math.max(1, step.readyAtMs + timingsOf(state).stayUpMs - this.#world.scheduler.nowMs)
          : IDLE_MS[pace],
      );
    for (const action of actions) this.#perform(action);
  }

  /** Updates this wrapper's claims from its state, and notifies the agent if they have changed. */
  #claim(): void {
    const { state } = this;
    const entries = state.settings.secrets.map((secret, at): [string, Claim[]] => [
      secret,
      [
        ...this.processes.map(({ versions }): Claim => ({ kind: 'holds', version: versions[at] ?? 0, id: this.#id })),
        ...versionClaimsOf(state, at, this.#id),
        ...(state.reported.length > 0
          ? toProgramClaims({ ...programOf(state, at), reencryption: this.#reencryption?.report })
          : []),
      ],
    ]);
    const claimed = JSON.stringify(entries);
    if (claimed === this.#claimed) return;
    [this.#claims, this.#claimed] = [new Map(entries), claimed];
    this.#instance.host.notice();
  }

  #perform(action: SupervisorAction): void {
    const { service, host } = this.#instance;
    const process = this.processes.find(({ run }) => 'run' in action && run === action.run);
    switch (action.type) {
      case 'ask_agent': {
        const claims = service.secrets.flatMap((secret) => host.claimsOn(secret));
        this.#tell({ type: 'answered', answer: readAgentAnswer(claims, this.#id) });
        break;
      }
      case 'start':
        this.#start(action.run, action.rollbackTo);
        break;
      case 'serve':
        if (process?.state === 'leaving') process.state = 'ready';
        break;
      case 'drain':
        this.#leave(process, () => this.#tell({ type: 'drained' }));
        break;
      case 'retire':
      case 'stop':
        this.#stop(process, () => this.#tell({ type: 'stopped', run: action.run }));
        break;
      case 'signal':
        this.#stop(process, () => undefined);
        break;
      case 'close':
        for (const left of this.processes) this.#end(left, TERMINATED);
        this.#after(1, 'closes', () => this.#tell({ type: 'closed' }));
        break;
      case 'exit':
        this.exit(this.state.stop === undefined);
        break;
      case 'log_failure':
        this.#world.record(`${this.#instance.name} gives up version ${action.version}`);
        break;
      case 'log_restart':
      case 'log_silence':
        break;
    }
  }

  /** Starts a process with the current versions, or those in `rollbackTo`, and plays out its defect if it has one. */
  #start(run: number, rollbackTo: readonly number[] | undefined): void {
    const { dice } = this.#world;
    const { service, defect: broken } = this.#instance;
    const tokens = this.#readFiles().flatMap((file, at) => chooseToken(file, rollbackTo?.[at]) ?? []);
    const versions = tokens.map(holdingOfToken);
    const isSpared =
      broken?.only !== undefined &&
      tokens[service.secrets.indexOf(broken.only.secret)]?.version !== broken.only.version;
    const defect = isSpared ? undefined : broken?.kind;
    const process: Process = { run, tokens, versions, defect, purpose: this.state.purpose, state: 'booting' };
    this.processes = [...this.processes, process];
    this.#observer.onStarted(this.#instance, process);
    this.#tell({ type: 'started', tokens });
    if (defect === 'hangs') return;
    this.#after(dice.between(0.8 * service.bootMs, 1.2 * service.bootMs), 'has booted', () => {
      if (defect === 'exits') this.#end(process, { status: 3 });
      if (process.state !== 'booting' || !this.processes.includes(process)) return;
      process.state = 'ready';
      if (defect === 'crashes')
        this.#after(dice.between(500, 4_000), 'crashes', () => this.#end(process, { status: 4 }));
      if (service.handover !== 'closes') this.#tell({ type: 'ready', run, isWorse: false });
    });
  }

  /** Stops sending requests to the process, and calls `then` once it has finished the requests in progress. */
  #leave(process: Process | undefined, then: () => void): void {
    const wasReady = process?.state === 'ready';
    if (process !== undefined) process.state = 'leaving';
    if (wasReady && this.state.stop === undefined) this.#observer.onTaken(this.#instance, process);
    const longestMs = process ? Math.min(this.#instance.service.stopMs, waitLimitMs(this.state, process.run)) : 1;
    this.#after(this.#world.dice.between(1, longestMs), 'has finished its requests', then);
  }

  #stop(process: Process | undefined, then: () => void): void {
    this.#leave(process, () => {
      if (process !== undefined) this.#end(process, TERMINATED);
      then();
    });
  }

  #end(process: Process, ending: Ending): void {
    if (!this.processes.includes(process)) return;
    this.processes = this.processes.filter((other) => other !== process);
    this.#observer.onEnded(this.#instance, process);
    this.#tell({ type: 'exited', run: process.run, ending });
  }
}
