/**
 * A simulated front: the proxy beside a systemd unit that holds requests while the unit's server restarts. The agent
 * sends it an `Order`, an instruction that says which step of a restart is due, and the front answers with its state.
 *
 * It uses the real decisions of `follow-order.ts` in the same way as `adapters/divert/beside.ts`. Instead of sockets
 * and probes, it reads the state of the simulated process. An *invocation* is systemd's id for one run of a unit.
 */

import {
  afterSilence,
  afterStall,
  duringTrial,
  fatesOf,
  findRefused,
  isAnswerCurrent,
  isReloading,
  isSpent,
  nextAction,
  replaces,
  type Served,
  toldVersion,
  type View,
} from '@rollcall/run/internal/front-decisions';
import type { FrontState, Order } from '@rollcall/run/internal/fronts';
import type { World } from '../world.ts';
import type { Unit } from './unit.ts';

/** The kinds of front, which correspond to the flags `--hold`, `--hold --on-demand` and `--listen`. */
export type FrontKind = 'hold' | 'on demand' | 'listen';

/** What happens to a request that arrives now. `direct`: the kernel passes it to the server's own port. */
export type Treatment = 'forwarded' | 'held' | 'direct' | 'refused';

/** The default of `--hold-timeout`. */
export const DEFAULT_HOLD_TIMEOUT_MS = 90_000;
const LONGEST_REQUEST_MS = 4_000;
const URGENT_DRAIN_MS = 2_000;
/** While an instruction can expire, the front reevaluates its state at least this often. */
const LOOK_MS = 2_000;

export class FakeFront {
  /** The id of this run of the front. */
  readonly invocation: string;
  /** The time by which the server has answered all requests that the front has forwarded. */
  answeredAtMs = 0;
  /** When the front began to hold requests, or `undefined` if it is not holding any. */
  holdsSinceMs: number | undefined;
  readonly #world: World;
  readonly #server: Unit;
  readonly #kind: FrontKind;
  readonly #secret: string | undefined;
  readonly #holdTimeoutMs: number;
  /** The agent's current instruction, when it last arrived (`atMs`), and when its step began (`sinceMs`). */
  #order: { readonly given: Order; readonly atMs: number; readonly sinceMs: number } | undefined;
  /** When the agent last contacted the front. */
  #heardAtMs: number;
  /** Whether this is a front on demand that has not yet probed the server. Until then, requests bypass it. */
  #isTrial: boolean;
  #hasEnded = false;
  #isServerGone = false;
  #isForwarding = false;
  #isProven = false;
  #served: Served | undefined;
  /** Whether a drain or a probe is in progress. */
  #isBusy = false;
  #nextLookAtMs = Number.POSITIVE_INFINITY;

  constructor(world: World, server: Unit, kind: FrontKind, secret: string | undefined, holdTimeoutMs: number) {
    this.invocation = String(world.scheduler.steps);
    this.#world = world;
    this.#server = server;
    this.#kind = kind;
    this.#secret = kind === 'listen' ? secret : undefined;
    this.#holdTimeoutMs = holdTimeoutMs;
    this.#heardAtMs = world.scheduler.nowMs;
    this.#isTrial = kind === 'on demand';
    this.notice();
  }

  /** Whether the front was killed or has exited. A front on demand exits when it is no longer needed. */
  get hasEnded(): boolean {
    const silentMs = this.#world.scheduler.nowMs - this.#heardAtMs;
    this.#hasEnded ||= this.#kind === 'on demand' && isSpent(this.#view().order, silentMs);
    return this.#hasEnded;
  }

  get treatment(): Treatment {
    const { present } = fatesOf({
      role: this.#kind === 'listen' ? 'guards' : 'holds',
      isAside: this.#isTrial || this.#order?.given.step === 'leave',
      server: this.#isServerGone ? 'gone' : 'expected',
      hasDisabledVersion: false,
      isStopping: this.hasEnded,
    });
    if (present !== 'divert') return present === 'pass' ? 'direct' : 'refused';
    return this.#isForwarding ? 'forwarded' : 'held';
  }

  kill(): void {
    this.#hasEnded = true;
  }

  /**
   * Receives an instruction from the agent. Returns the front's state, or `undefined` if the front had already exited.
   */
  follow(given: Order): FrontState | undefined {
    if (this.hasEnded) return undefined;
    const last = this.#order;
    const atMs = this.#world.scheduler.nowMs;
    this.#heardAtMs = atMs;
    const sinceMs = last?.given.step === given.step ? last.sinceMs : atMs;
    if (replaces(given, this.#view().order)) this.#order = { given, atMs, sinceMs };
    if (this.hasEnded) return {};
    const view = this.#view();
    const served = this.#isTrial ? undefined : this.#served;
    const action = nextAction(view);
    if (JSON.stringify(given) !== JSON.stringify(last?.given) || action !== 'keep') this.notice();
    return {
      secret: this.#secret,
      ...(served && { serving: served.invocation, version: served.version }),
      isProven: this.#isProven,
      isWorse: findRefused(view) !== undefined,
      ...((action === 'wait' || action === 'end_streams') && { drained: given.invocation }),
      isDiverted: !this.#isTrial,
      hasBypass: false,
    };
  }

  /** Tells the front that the server or the instruction has changed. Like the real front, it reacts within 200 ms. */
  notice(): void {
    this.#lookIn(this.#world.dice.below(200));
  }

  /** Schedules `#step` in `ms`, unless it is already scheduled by then. */
  #lookIn(ms: number): void {
    const { scheduler } = this.#world;
    const atMs = scheduler.nowMs + ms;
    if (this.#nextLookAtMs <= atMs) return;
    this.#nextLookAtMs = atMs;
    scheduler.after(ms, 'a front looks', () => {
      if (this.#nextLookAtMs !== atMs) return;
      this.#nextLookAtMs = Number.POSITIVE_INFINITY;
      if (!this.hasEnded && !this.#isBusy) this.#step();
    });
  }

  /** Performs the action that the real `nextAction` chooses for the current state. */
  #step(): void {
    const { scheduler, dice } = this.#world;
    const view = this.#view();
    const action = nextAction(view);
    this.#isServerGone = action === 'close';
    if (action === 'close') this.holdsSinceMs = undefined;
    if (action === 'pause' || action === 'drain') {
      // The requests to a process that has exited have failed with it.
      if (this.#isForwarding && this.#served?.invocation === view.invocation)
        this.answeredAtMs = scheduler.nowMs + dice.below(LONGEST_REQUEST_MS);
      this.#isForwarding = false;
      this.holdsSinceMs ??= scheduler.nowMs;
      const limitMs = action === 'pause' ? 0 : view.order?.isUrgent ? URGENT_DRAIN_MS : LONGEST_REQUEST_MS;
      this.#afterWork(Math.min(limitMs, Math.max(0, this.answeredAtMs - scheduler.nowMs)), () => {
        this.#served = undefined;
      });
    } else if (action === 'find') this.#find(view);
    else if ((view.order?.step ?? 'serve') !== 'serve') this.#lookIn(LOOK_MS);
  }

  /** Simulates the probe of the server, after which the front forwards requests again. */
  #find(view: View): void {
    const told = toldVersion(view);
    const version = this.#secret === undefined ? undefined : this.#server.process?.versions.get(this.#secret);
    // After a reload, keep waiting until the server uses the version that the agent has specified.
    if (this.#secret !== undefined && isReloading(view) && version !== told) {
      this.#lookIn(LOOK_MS);
      return;
    }
    this.#afterWork(this.#world.dice.below(500), () => {
      if (!isAnswerCurrent(view, this.#view())) return;
      this.#isProven = this.#secret !== undefined;
      this.#served = { invocation: view.invocation, told, version, isProven: this.#isProven };
      this.#isForwarding = true;
      this.#isTrial = false;
      this.holdsSinceMs = undefined;
    });
  }

  #afterWork(ms: number, finish: () => void): void {
    this.#isBusy = true;
    this.#world.scheduler.after(ms, 'a front has drained or probed', () => {
      this.#isBusy = false;
      finish();
      this.#lookIn(25);
    });
  }

  /** Returns the input for the real decisions, with the instruction adjusted for a silent agent, a stall or a trial. */
  #view(): View {
    const { nowMs } = this.#world.scheduler;
    const server = {
      invocation: this.#server.runningInvocation,
      isListening: this.#server.process?.state === 'listening',
    };
    const { given, atMs = 0, sinceMs = 0 } = this.#order ?? {};
    const heard = given && afterSilence(given, nowMs - atMs, server, this.#holdTimeoutMs);
    const lasting = heard && afterStall(heard, nowMs - sinceMs, server, this.#holdTimeoutMs);
    const order = lasting && this.#isTrial ? duringTrial(lasting) : lasting;
    return { ...server, order, secret: this.#secret, served: this.#served };
  }
}
