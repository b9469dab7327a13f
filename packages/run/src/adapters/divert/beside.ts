/** Runs a front beside a server that systemd or Docker supervises, and does what `nextAction` decides. */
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
import type { Address } from '../../plan.ts';
import type { Backend, Front } from '../front/front.ts';
import { survive, warnAbout } from '../system/log.ts';
import type { ServerRun } from './server-run.ts';
import type { TokenCheck } from './token-check.ts';
import type { WatchedPort } from './watch-ports.ts';

export interface Parts {
  readonly front: Front;
  readonly run: ServerRun;
  readonly ports: readonly WatchedPort[];
  /** The server's first port. */
  readonly to: Address;
  readonly check: TokenCheck | undefined;
  readonly setFates: (fates: Readonly<Record<Family, Fates>>) => void;
}

const POLL_MS = { serving: 200, otherwise: 25, ports: 1_000 } as const;
const URGENT_DRAIN_MS = 2_000;
/** Between two versions that no request tells apart, only the agent can choose. It follows a new front at once. */
const FIRST_ORDER_MS = 5_000;
/** A server that was running before the front needs no time to load. */
const TRIAL_MS = 5_000;
/** A handshake that the kernel has diverted needs the front's listener. TCP repeats a lost step of it after a second. */
const HANDSHAKE_MS = 1_500;
const NO_TOKEN = { version: 0, token: '' };

export function roleOf({ check }: FrontPlan): Standing['role'] {
  return check === undefined ? 'holds' : check.sharesPort ? 'shares' : 'guards';
}

export class Beside {
  readonly #plan: FrontPlan;
  readonly #parts: Parts;
  readonly #startedAtMs = performance.now();
  /** `sinceMs` is when its step began. */
  #order: { readonly given: Order; readonly atMs: number; readonly sinceMs: number } | undefined;
  #heardAtMs = this.#startedAtMs;
  #isTrial: boolean;
  #isStopping = false;
  #stopped: Promise<void> | undefined;
  #isListening = false;
  /** Around the end and the start of a container, callers must turn to another instance. */
  #isClosing: boolean;
  #server: Standing['server'] = 'expected';
  #served: Served | undefined;
  /** The run that has, or last had, the traffic. */
  #last:
    | { readonly invocation: string; readonly backend: Backend; readonly isProven: boolean; isEnded?: true }
    | undefined;
  /** A new run that is worse than the last. Its requests wait for the way back. */
  #rejected: string | undefined;
  #findingSinceMs: number | undefined;
  #obstacle: FrontState['obstacle'];

  /** `isTrial`: callers reach the server directly until the front has worked with it. */
  constructor(plan: FrontPlan, parts: Parts, isTrial: boolean) {
    this.#plan = plan;
    this.#parts = parts;
    this.#isTrial = isTrial;
    this.#isClosing = parts.run.group !== undefined;
  }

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

  /** Returns why the front cannot connect to the server, in this address family or in any. */
  findPathFault(family?: Family): string | undefined {
    return this.#parts.ports.map(({ path }) => path.findFault(family)).find(Boolean);
  }

  /** The server has refused a connection. */
  doubt(): void {
    this.#isListening = false;
  }

  /** Resolves when the diversion no longer works, or when a front on demand is no longer needed. */
  async run(): Promise<'lost' | 'spent'> {
    const { front, ports, check } = this.#parts;
    const poll = (): void => {
      front.poll(check?.read());
      const isPassedBy = this.#setFates().IPv4.absent === 'pass' && this.findPathFault() !== undefined;
      const bypassed = ports.filter(({ hasBypass, hasSideDoor }) => hasBypass || hasSideDoor || isPassedBy);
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

  /** Where callers can go to the server directly, their open connections end between two requests. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  /** Once true, it stays so: callers have passed the front by since then, and the next turn gets a new one. */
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
    // Never orderly, since the server goes on without anybody counting its callers.
    await this.#parts.front.close(false);
  }

  async #followServer(): Promise<never> {
    for (;;) {
      const action = await this.#step().catch(warnAbout);
      const isBusy = action !== 'keep' && action !== 'close';
      await sleep(isBusy ? Math.min(1_000, POLL_MS.otherwise + this.#findingMs() / 20) : POLL_MS.serving);
    }
  }

  async #followPaths(): Promise<never> {
    const { front, ports } = this.#parts;
    for (;;) {
      // A restart closes and opens the server's listeners, and its own health test notices a new run that is unreachable.
      const isRestarting = ['restart', 'reload'].includes(this.#view().order?.step ?? '');
      if (this.#isTrial || !isRestarting) await Promise.all(ports.map(({ path }) => path.testIfDue().catch(warnAbout)));
      this.#setFates();
      if (this.#isCutOff()) front.turnAway?.(false);
      await sleep(POLL_MS.ports);
    }
  }

  /** Returns whether a broken path keeps the front from finding its server, so that held callers would wait in vain. */
  #isCutOff(): boolean {
    const cannotAsk = this.#parts.ports.some(({ isCutOff }) => isCutOff);
    return this.#served === undefined && cannotAsk && this.#view().order?.step !== 'drain';
  }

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

  #turnAway({ invocation, order }: View): void {
    const isStopped = invocation === '';
    // Held connections can still reach a server that is starting, also if the front is removed in the middle of a restart.
    const mayStillServe = roleOf(this.#plan) === 'holds' && (!isStopped || order?.step === 'leave');
    if (!mayStillServe) this.#parts.front.turnAway?.(isStopped);
  }

  async #drain(): Promise<void> {
    const timeoutMs = (): number => {
      if (nextAction(this.#view()) !== 'drain') return 0;
      return this.#order?.given.isUrgent ? URGENT_DRAIN_MS : this.#plan.drainTimeoutMs;
    };
    const startMs = performance.now();
    // A front on demand has only just taken the port, so its last look may be older than a direct connection.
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

  #endStreams(): void {
    if (this.#last === undefined || this.#last.isEnded) return;
    this.#last.isEnded = true;
    this.#parts.front.disconnect(this.#last.backend);
  }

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

  #findingMs(): number {
    return performance.now() - (this.#findingSinceMs ?? performance.now());
  }

  #view(): View {
    const server = { invocation: this.#parts.run.invocation(), isListening: this.#isListening };
    const [{ given, atMs = 0, sinceMs = 0 } = {}, { holdTimeoutMs }] = [this.#order, this.#plan];
    const heard = given && afterSilence(given, performance.now() - atMs, server, holdTimeoutMs);
    const lasting = heard && afterStall(heard, performance.now() - sinceMs, server, holdTimeoutMs);
    const order = lasting && this.#plan.isOnDemand && this.#isTrial ? duringTrial(lasting) : lasting;
    return { ...server, order, secret: this.#plan.check?.secret, served: this.#served };
  }

  #setFates(): Readonly<Record<Family, Fates>> {
    // A front that has started since the version was disabled knows it only by its number.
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
