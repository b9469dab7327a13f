/**
 * Controls a front that runs as its own process, beside a server that systemd or Docker supervises. A front is a small
 * proxy to which the kernel diverts the connections for the server's ports, so that it can hold requests while the
 * server restarts, and optionally check their tokens. `front-main.ts` creates one `Beside` for the process.
 *
 * The class combines the agent's latest instruction (`Order`) with the state of the server, and performs the action
 * that `nextAction` returns. It also sets the "fates", which tell the kernel whether to divert, pass or refuse new
 * connections. A run is one execution of the server, identified by its invocation id. During a trial, callers still
 * reach the server directly, until the new front has shown that it works with the server. A front on demand runs only
 * for the duration of a restart.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Action,
  afterSilence,
  afterStall,
  duringTrial,
  type Fates,
  fatesOf,
  findObstacle,
  findRefused,
  isAnswerCurrent,
  isReloading,
  isSpent,
  nextAction,
  replaces,
  type Served,
  type Standing,
  toldVersion,
  type View,
} from '../../divert/follow-order.ts';
import type { FrontPlan, FrontState, Order } from '../../divert/messages.ts';
import type { Family } from '../../divert/path.ts';
import type { Endpoint } from '../../divert/slots.ts';
import type { Address } from '../../plan.ts';
import type { Backend, Front } from '../front/front.ts';
import { survive, warnAbout } from '../system/log.ts';
import type { ServerRun } from './server-run.ts';
import type { TokenCheck } from './token-check.ts';
import type { WatchedPort } from './watch-ports.ts';

/** The components that a `Beside` controls. */
export interface Parts {
  readonly front: Front;
  readonly run: ServerRun;
  readonly ports: readonly WatchedPort[];
  /** The server's first port. */
  readonly to: Address;
  /** Reads the tokens and finds the server's version. `undefined` for a front that only holds requests. */
  readonly check: TokenCheck | undefined;
  readonly setFates: (fates: Readonly<Record<Family, Fates>>) => void;
}

const POLL_MS = { serving: 200, otherwise: 25, ports: 1_000 } as const;
const URGENT_DRAIN_MS = 2_000;
/**
 * How long a new front waits for its first instruction if no test request can tell which version the server uses. Only
 * the agent knows the version then, and it normally contacts a new front immediately.
 */
const FIRST_ORDER_MS = 5_000;
/**
 * The time limit for readiness in a trial. It is short because a server that was already running has nothing to load.
 */
const TRIAL_MS = 5_000;
/**
 * How long a front on demand keeps listening after it stops diverting. A TCP handshake that was already diverted still
 * needs the listener, and TCP repeats a lost step of it after a second.
 */
const HANDSHAKE_MS = 1_500;
const NO_TOKEN = { version: 0, token: '' };

/**
 * Returns what a front does: it only `holds` requests, checks tokens on a port that it `shares` with callers that have
 * other credentials, or `guards` the port by refusing callers without a valid token.
 */
export function roleOf({ check }: FrontPlan): Standing['role'] {
  return check === undefined ? 'holds' : check.sharesPort ? 'shares' : 'guards';
}

/** The control loops of one front. Call `run` once, and pass each instruction to `follow`. */
export class Beside {
  readonly #plan: FrontPlan;
  readonly #parts: Parts;
  readonly #startedAtMs = performance.now();
  /** The latest instruction. `atMs` is when it arrived, and `sinceMs` is when its step began. */
  #order: { readonly given: Order; readonly atMs: number; readonly sinceMs: number } | undefined;
  #heardAtMs = this.#startedAtMs;
  #isTrial: boolean;
  #isStopping = false;
  #stopped: Promise<void> | undefined;
  #isListening = false;
  /** Set around the stop and the start of a container, when callers must move to another instance. */
  #isClosing: boolean;
  #server: Standing['server'] = 'expected';
  #served: Served | undefined;
  /** The run that receives, or last received, the traffic. */
  #last:
    | { readonly invocation: string; readonly backend: Backend; readonly isProven: boolean; isEnded?: true }
    | undefined;
  /** A new run that checks tokens worse than the previous one. Its requests stay held until the rollback. */
  #rejected: string | undefined;
  #findingSinceMs: number | undefined;
  #obstacle: FrontState['obstacle'];

  /** With `isTrial`, callers reach the server directly until the front has shown that it works with the server. */
  constructor(plan: FrontPlan, parts: Parts, isTrial: boolean) {
    this.#plan = plan;
    this.#parts = parts;
    this.#isTrial = isTrial;
    this.#isClosing = parts.run.group !== undefined;
  }

  /**
   * Records an instruction from the agent or from a command, and returns the front's state. The control loop acts on
   * the instruction later. Returns an empty state if a front on demand is already stopping.
   */
  follow(given: Order): FrontState {
    if (this.#isEnding()) return {};
    this.#heardAtMs = performance.now();
    for (const port of this.#parts.ports) port.ownConnections = given.ownConnections ?? port.ownConnections;
    const last = this.#order;
    const atMs = performance.now();
    const sinceMs = last?.given.step === given.step ? last.sinceMs : atMs;
    if (replaces(given, this.#view().order)) this.#order = { given, atMs, sinceMs };
    this.#setFates();
    if (this.#isEnding()) return {};
    const view = this.#view();
    const served = this.#isTrial ? undefined : this.#served;
    const action = nextAction(view);
    const isRejected = served === undefined && this.#rejected === view.invocation;
    const pathFault = this.findPathFault();
    return {
      secret: this.#plan.check?.secret,
      ...(served && { serving: served.invocation, version: served.version }),
      ...(isRejected && { serving: view.invocation }),
      isProven: this.#last?.isProven === true,
      isWorse: isRejected || this.#parts.front.isWorse() || findRefused(view) !== undefined,
      ...((action === 'wait' || action === 'end_streams') && { drained: given.invocation }),
      isDiverted: pathFault === undefined && this.#parts.ports.every(({ hasArrival }) => hasArrival),
      hasBypass: this.#parts.ports.some(({ hasBypass }) => hasBypass),
      obstacle: this.#obstacle,
      pathFault,
    };
  }

  /**
   * Returns why the front cannot connect to the server in this address family, or in any family if none is given.
   * Returns `undefined` if no fault is known.
   */
  findPathFault(family?: Family): string | undefined {
    return this.#parts.ports.map(({ path }) => path.findFault(family)).find(Boolean);
  }

  /** Makes the front check again whether the server is listening. Call it when the server has refused a connection. */
  doubt(): void {
    this.#isListening = false;
  }

  /**
   * Treats the path to this address as broken, because its source ports are running out. If the front's role allows it,
   * new callers bypass the front from now on, which leaves the spare ports to the callers that it has already accepted.
   * Does nothing while the agent restarts or reloads the server, because no test would clear the fault before the agent
   * needs the front's evidence about the new run.
   */
  recordShortage({ address, port }: Endpoint): void {
    if (['drain', 'restart', 'reload'].includes(this.#view().order?.step ?? '')) return;
    const watched = this.#parts.ports.find((one) => one.port === port);
    watched?.path.recordShortage(address);
    watched?.distrust();
    this.#setFates();
  }

  /**
   * Starts the control loops. Resolves to `lost` when the diversion no longer works, or to `spent` when a front on
   * demand is no longer needed.
   */
  async run(): Promise<'lost' | 'spent'> {
    const { front, ports, check } = this.#parts;
    const poll = (): void => {
      front.poll(check?.read());
      const isBypassedByFault = this.#setFates().IPv4.absent === 'pass' && this.findPathFault() !== undefined;
      const bypassed = ports.filter(({ hasBypass, hasSideDoor }) => hasBypass || hasSideDoor || isBypassedByFault);
      const version = findRefused(this.#view());
      check?.claim([
        ...front.claims(),
        ...(version === undefined ? [] : [{ kind: 'refused', version, id: process.pid } as const]),
        ...bypassed.map(({ port: id }) => ({ kind: 'bypassed', version: 0, id }) as const),
      ]);
    };
    survive(poll);
    setInterval(() => survive(poll), POLL_MS.serving);
    void this.#followServer();
    void this.#followPaths();
    while (!ports.some(({ isLost }) => isLost)) {
      if (this.#isEnding()) return 'spent';
      const fates = this.#setFates();
      const diverted = (['IPv4', 'IPv6'] as const).filter((family) => fates[family].present === 'divert');
      const isOpen = Object.values(fates).some(({ present }) => present === 'pass') && this.#server !== 'gone';
      for (const port of ports) await port.poll(diverted, isOpen).catch(warnAbout);
      await sleep(POLL_MS.ports);
    }
    return 'lost';
  }

  /**
   * Stops diverting, and closes the front. If callers can then reach the server directly, the front first closes their
   * open connections between two requests. Repeated calls return the same promise.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  /**
   * Returns whether a front on demand is stopping. Once true, it stays true, because callers have bypassed the front
   * since then. The next restart gets a new front.
   */
  #isEnding(): boolean {
    if (!this.#plan.isOnDemand) return false;
    this.#isStopping ||= isSpent(this.#view().order, performance.now() - this.#heardAtMs);
    return this.#isStopping;
  }

  async #stop(): Promise<void> {
    this.#isStopping = true;
    const { present } = this.#setFates().IPv4;
    if (this.#plan.isOnDemand) await sleep(HANDSHAKE_MS);
    if (present === 'pass') await this.#parts.front.linger?.();
    // Never report an orderly stop, because the server keeps running while nothing counts its callers.
    await this.#parts.front.close(false);
  }

  /** Repeats `#step` forever, more often while the server is changing. */
  async #followServer(): Promise<never> {
    for (;;) {
      const action = await this.#step().catch(warnAbout);
      const isBusy = action !== 'keep' && action !== 'close';
      await sleep(isBusy ? Math.min(1_000, POLL_MS.otherwise + this.#findingMs() / 20) : POLL_MS.serving);
    }
  }

  /** Keeps testing the connections from the front to the server, and rejects held callers if those are broken. */
  async #followPaths(): Promise<never> {
    const { front, ports } = this.#parts;
    for (;;) {
      // Skip the tests during a restart, which closes and opens the server's listeners. The restart's own health test
      // notices if the new run is unreachable.
      const isRestarting = ['restart', 'reload'].includes(this.#view().order?.step ?? '');
      if (this.#isTrial || !isRestarting) await Promise.all(ports.map(({ path }) => path.testIfDue().catch(warnAbout)));
      this.#setFates();
      if (this.#isCutOff()) front.turnAway?.(false);
      await sleep(POLL_MS.ports);
    }
  }

  /**
   * Returns whether a broken path prevents the front from reaching its server, so that held callers would wait in vain.
   */
  #isCutOff(): boolean {
    const cannotAsk = this.#parts.ports.some(({ isCutOff }) => isCutOff);
    return this.#served === undefined && cannotAsk && this.#view().order?.step !== 'drain';
  }

  /** Observes the server once, performs the next action, and returns that action. */
  async #step(): Promise<Action> {
    const { front, ports } = this.#parts;
    if (this.#served === undefined || !this.#isListening)
      this.#isListening = (await Promise.all(ports.map((port) => port.isListening()))).every(Boolean);
    const view = this.#view();
    const action = nextAction(view);
    if (action !== 'find') this.#findingSinceMs = undefined;
    if (this.#isClosing && action === 'find') this.#reopen();
    const isStuck = this.#findingMs() > 2 * this.#plan.startTimeoutMs;
    const wasGone = this.#server === 'gone';
    this.#server = action === 'close' ? 'gone' : isStuck ? 'stuck' : 'expected';
    this.#setFates();
    if (wasGone && action !== 'close') for (const port of ports) port.distrust();
    if (action === 'find') await this.#find(view);
    else if (action === 'close') this.#turnAway(view);
    else if (action === 'end_streams') this.#endStreams();
    else if (action === 'pause' || action === 'drain') {
      if (action === 'drain') await this.#drain();
      else front.pause?.();
      this.#served = undefined;
    }
    return action;
  }

  /** Closes the waiting connections when no server is expected, unless one may still serve them. */
  #turnAway({ invocation, order }: View): void {
    const isStopped = invocation === '';
    // Held connections can still reach a server that is starting, even if the front is removed during a restart.
    const mayStillServe = roleOf(this.#plan) === 'holds' && (!isStopped || order?.step === 'leave');
    if (!mayStillServe) this.#parts.front.turnAway?.(isStopped);
  }

  /** Waits until no caller is connected to the server directly, then holds new requests and waits for running ones. */
  async #drain(): Promise<void> {
    const timeoutMs = (): number => {
      if (nextAction(this.#view()) !== 'drain') return 0;
      return this.#order?.given.isUrgent ? URGENT_DRAIN_MS : this.#plan.drainTimeoutMs;
    };
    const startMs = performance.now();
    // A front on demand has only just diverted the port, so a direct connection may be newer than its last scan.
    const isBypassed = ({ hasBypass, isClear }: WatchedPort): boolean => (this.#plan.isOnDemand ? !isClear : hasBypass);
    while (this.#parts.ports.some(isBypassed) && performance.now() - startMs < timeoutMs())
      await sleep(POLL_MS.serving);
    if (this.#parts.run.group !== undefined) {
      this.#isClosing = true;
      this.#setFates();
      await Promise.race([this.#parts.front.linger?.(), sleep(timeoutMs())]);
    }
    await this.#parts.front.drain(timeoutMs);
  }

  #reopen(): void {
    this.#isClosing = false;
    this.#parts.front.resume?.();
  }

  /** Closes the streams and idle connections of the last run, once, so that they do not delay its stop. */
  #endStreams(): void {
    if (this.#last === undefined || this.#last.isEnded) return;
    this.#last.isEnded = true;
    this.#parts.front.disconnect(this.#last.backend);
  }

  /**
   * Tests once whether the server's current run is ready, and which token version it uses. If it is ready, sends the
   * traffic to it. Otherwise the next step tries again.
   */
  async #find(view: View): Promise<void> {
    const { front, check, to } = this.#parts;
    const { startTimeoutMs, ports } = this.#plan;
    const { invocation } = view;
    const hasProvenPaths = this.#parts.ports.every(({ path }) => path.isTested) && this.findPathFault() === undefined;
    if (this.#isTrial && !hasProvenPaths) return;
    this.#findingSinceMs ??= performance.now();
    const timeoutMs = this.#isTrial ? Math.min(TRIAL_MS, startTimeoutMs) : startTimeoutMs;
    const isLate = (): boolean => this.#findingMs() >= timeoutMs;
    const told = toldVersion(view);
    const found = await check?.find({ to, path: ports[0]?.readyPath ?? '/', timeoutMs }, told, isReloading(view));
    const isGuess = found?.isProven === false && this.#order === undefined && check?.tokens?.accept.length !== 1;
    if (isGuess && performance.now() - this.#startedAtMs < FIRST_ORDER_MS) return;
    const token = found?.token ?? NO_TOKEN;
    const last = this.#last;
    const isSame = last?.invocation === invocation && last.backend.token.token === token.token && !last.isEnded;
    const backend = isSame
      ? last.backend
      : { to, token, isRollback: token.version < (last?.backend.token.version ?? 0) };
    const readiness = check && !found ? 'waiting' : await front.probe(backend, timeoutMs, isLate());
    if (readiness !== 'ready' && readiness !== 'worse') {
      if (isLate()) this.#obstacle = readiness === 'unguarded' ? 'unguarded' : 'silent';
      return;
    }
    const now = this.#view();
    if (!isAnswerCurrent(view, now)) return;
    this.#rejected = readiness === 'worse' && now.order?.step === 'restart' ? invocation : undefined;
    if (this.#rejected !== undefined) return;
    front.serve(backend);
    const isProven = found?.isProven === true;
    this.#last = { invocation, backend, isProven };
    this.#served = { invocation, told, version: found?.token.version, isProven };
    this.#obstacle = findObstacle(front.claims(), this.#isTrial);
    this.#isTrial &&= this.#obstacle !== undefined;
    this.#server = 'expected';
    this.#setFates();
  }

  /** Returns how long the front has been waiting for a listening server to become ready. */
  #findingMs(): number {
    return performance.now() - (this.#findingSinceMs ?? performance.now());
  }

  /** Returns the input for `nextAction`. An instruction that has timed out counts as `serve`. */
  #view(): View {
    const server = { invocation: this.#parts.run.invocation(), isListening: this.#isListening };
    const [{ given, atMs = 0, sinceMs = 0 } = {}, { holdTimeoutMs }] = [this.#order, this.#plan];
    const afterSilenceLimit = given && afterSilence(given, performance.now() - atMs, server, holdTimeoutMs);
    const afterStallLimit =
      afterSilenceLimit && afterStall(afterSilenceLimit, performance.now() - sinceMs, server, holdTimeoutMs);
    const order =
      afterStallLimit && this.#plan.isOnDemand && this.#isTrial ? duringTrial(afterStallLimit) : afterStallLimit;
    return { ...server, order, secret: this.#plan.check?.secret, served: this.#served };
  }

  /** Tells the kernel what to do with new connections of each address family, and returns that decision. */
  #setFates(): Readonly<Record<Family, Fates>> {
    // A front that started after the version was disabled knows only the version's number, and not its token.
    const versions = [this.#last?.backend.token.version, this.#last?.isProven ? undefined : this.#served?.told];
    const standing: Standing = {
      role: roleOf(this.#plan),
      isAside: this.#isTrial || this.#order?.given.step === 'leave',
      server: this.#isClosing ? 'gone' : this.#server,
      hasDisabledVersion: versions.some((version) => this.#parts.check?.isDisabled(version)),
      isStopping: this.#isStopping,
    };
    const fatesIn = (family: Family): Fates => {
      const ofFamily = this.findPathFault(family) === undefined ? 'working' : 'partly_broken';
      return fatesOf({ ...standing, path: this.#isCutOff() ? 'broken' : ofFamily });
    };
    const fates = { IPv4: fatesIn('IPv4'), IPv6: fatesIn('IPv6') };
    this.#parts.setFates(fates);
    return fates;
  }
}
