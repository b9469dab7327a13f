/**
 * The front of `--listen`: an HTTP proxy that checks callers' tokens, and holds their requests while the program
 * restarts. `TokenProxy` handles the requests. This class probes each new process of the program, and compares its
 * responses with those of the previous process, to detect a restart that broke the token check. It reports problems to
 * the agent as claims, which are short statements encoded in file locks.
 *
 * `front.ts` documents the methods of the `Front` interface. On a shared port, callers without the token are passed on
 * too, so the program itself must refuse wrong tokens.
 */
import type { Socket } from 'node:net';
import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import { type Claim, toPlaceClaims } from '@rollcall/core/internal/run';
import type { Address, Port, ProxyPlan, Token, Tokens } from '../../plan.ts';
import type { ListenerVerdict } from '../../proxy/evaluate-listeners.ts';
import { OtherCallers } from '../../proxy/other-callers.ts';
import { evaluateAnswers, isRefusal, type ProgramAnswers } from '../../proxy/program-answers.ts';
import type { UseLog } from '../../proxy/use-log.ts';
import { warn, warnAbout } from '../system/log.ts';
import { inspectBackend } from './backend.ts';
import type { Target } from './call.ts';
import { acceptsAny, type Examined, examine, findOpening } from './examine.ts';
import type { Backend, Front, Readiness } from './front.ts';
import { ProtocolWatch, type WatchedServer } from './protocol-watch.ts';
import { TokenProxy } from './proxy.ts';

/** The token and the responses of an earlier process, with which a new process is compared. */
interface EarlierProcess {
  readonly token: Token;
  readonly answers: ProgramAnswers;
}

interface ProbedPort extends Examined {
  readonly to: Address;
  readonly listener: Exclude<ListenerVerdict, 'foreign'>;
  /** The port is shared, but the program does not refuse a wrong token there. */
  readonly isUnguarded: boolean;
  /** The program accepts a version that it was not given. */
  readonly keepsToken: boolean;
}

/** A process that has responded to the probes at all its ports. */
interface ProbedProcess extends Target {
  readonly backend: Backend;
  readonly ports: readonly ProbedPort[];
  /** The process that ran before the restart. */
  readonly before: EarlierProcess | undefined;
}

const LOGGED_CALLERS = 10;

/** A `Front` that checks tokens. */
export class TokenFront implements Front {
  readonly log: UseLog | undefined;
  readonly #plan: ProxyPlan;
  readonly #proxy: TokenProxy;
  readonly #answered = new WeakMap<Backend, ProbedProcess>();
  /** The last process that received the traffic. */
  #last: ProbedProcess | undefined;
  #isServing = false;
  readonly #warned = new Set<ErrorCode>();
  /** The watches that detect a change of protocol, for the ports with plain HTTP. */
  readonly #watches: ReadonlyMap<Port, ProtocolWatch>;
  /** The first port of the process that was last probed. */
  #probed: Address | undefined;

  /** In a pod, `mount` is the directory of the mounted Secret. */
  constructor(plan: ProxyPlan, mount?: string) {
    this.#plan = plan;
    this.#proxy = new TokenProxy(plan, mount);
    this.log = this.#proxy.log;
    this.#watches = new Map(
      plan.ports.flatMap((port, at) => (port.serverTls ? [] : [[port, this.#createWatch(port, at)] as const])),
    );
  }

  listen(): Promise<void> {
    return this.#proxy.listen((port, caller) => this.#recordUnparsed(port, caller));
  }

  /** Applies the current tokens and the time limits, and logs new problems. Call this several times a second. */
  poll(tokens: Tokens | undefined): void {
    if (tokens !== undefined) this.#proxy.update(tokens);
    const { misplaced, declined, unread } = this.#proxy.notices;
    this.#warnOnce('run_token_misplaced', misplaced && `it was in ${misplaced.place}`);
    this.#warnOnce('run_others_refused', declined);
    this.#warnOnce('run_requests_unread', unread);
    for (const watch of this.#watches.values()) void watch.testIfDue();
    for (const { serverTls } of this.#plan.ports) serverTls?.poll();
    const mismatches = this.#listMismatches();
    for (const kind of ['tls', 'not_http'] as const) {
      const found = mismatches.find((claim) => claim.kind === kind);
      const problem = this.#plan.ports.find(({ listen }) => listen.port === found?.id)?.serverTls?.problem;
      this.#warnOnce(`run_backend_${kind}`, found && `port ${found.id}${problem ? `: ${problem}` : ''}`);
    }
    for (const caller of this.#findDropped().slice(0, LOGGED_CALLERS))
      warnAbout(new RollcallError('run_callers_dropped', { cause: caller.replaceAll(/[^ -~]/g, '?') }));
    if (this.#hasOnlyRefused() && !this.isWorse()) this.#warnOnce('run_token_refused', '');
  }

  /** Returns what the agent must know about this proxy and its program, such as an exposed port or a refused token. */
  claims(): Claim[] {
    const last = this.#last;
    const { misplaced, declined, unread, hasOtherLogins } = this.#proxy.notices;
    const all: Claim[] = [{ kind: 'proxies', version: 0, id: this.#proxy.id }, ...this.#listMismatches()];
    for (const { listener, to } of last?.ports ?? [])
      if (listener !== 'loopback')
        all.push({ kind: listener === 'exposed' ? 'exposed' : 'unlisted', version: 0, id: to.port });
    const noticed = [
      ['misplaced', misplaced],
      ['declines', declined],
      ['unread', unread],
      ['keeps', last?.ports.some(({ keepsToken }) => keepsToken)],
      ['shares', hasOtherLogins],
      ['signs', this.#plan.places.jwt],
      ['drops', this.#findDropped().length],
    ] as const;
    for (const [kind, applies] of noticed)
      if (applies) all.push({ kind, version: 0, id: this.#plan.ports[0].listen.port });
    if (misplaced) all.push(...toPlaceClaims(this.#plan.ports[0].listen.port, misplaced.place));
    if (last !== undefined && this.#hasOnlyRefused())
      all.push({ kind: 'refused', version: last.backend.token.version, id: process.pid });
    return all;
  }

  isWorse(): boolean {
    return this.#isServing && this.#last !== undefined && isWorse(this.#last);
  }

  /**
   * Sends test requests to every port of a process, and resolves to its readiness. A process must pass this as `ready`
   * or `worse` before `serve` accepts it. `isLate` means that its start has already taken `timeoutMs`.
   */
  async probe(backend: Backend, timeoutMs: number, isLate: boolean): Promise<Readiness> {
    const { to, token } = backend;
    const before = this.#findEarlier(backend);
    const ports: ProbedPort[] = [];
    this.#probed = to;
    for (const [at, port] of this.#plan.ports.entries()) {
      // 503 usually means that the program is still loading, but some programs always respond with it at this path.
      const probed = await this.#probePort(port, backend, timeoutMs, isLate || this.#last?.ports[at]?.status === 503);
      const isStuck = isLate && (probed === 'waiting' || (probed !== 'taken' && probed.isUnguarded));
      if (isStuck) this.#watches.get(port)?.suspect(port.to ?? to);
      if (typeof probed === 'string') return probed;
      ports.push(probed);
    }
    const isUnguarded = ports.some((port) => port.isUnguarded);
    // A program that is still loading may give everyone the same response.
    if (isUnguarded && !isLate) return 'waiting';
    if (isUnguarded && this.#last === undefined) return 'unguarded';
    await this.#testProtocols(ports);
    for (const [at, { listener }] of ports.entries())
      if (listener !== 'loopback' && listener !== this.#last?.ports[at]?.listener) warn(`run_backend_${listener}`);
    if (ports.some(({ keepsToken }) => keepsToken)) warn('run_token_kept');
    const statuses = ports.map(({ status }) => status);
    const answers = {
      readyStatus: statuses.find(isRefusal) ?? Math.min(...statuses),
      routes: new Map(),
      hasPassed: false,
    };
    const previous = before?.token.token === token.token ? undefined : before?.token;
    const others = this.#plan.sharesPort && !isUnguarded ? this.#otherCallersOf(token) : undefined;
    const answered = {
      backend,
      to,
      token: token.token,
      version: token.version,
      answers,
      previous,
      others,
      ports,
      before,
    };
    this.#answered.set(backend, answered);
    return isWorse(answered) ? 'worse' : 'ready';
  }

  /** Sends the held requests and all new ones to a process. Does nothing unless `probe` has found it running. */
  serve(backend: Backend): void {
    const answered = this.#answered.get(backend);
    if (answered === undefined) return;
    this.#last = answered;
    this.#isServing = true;
    this.#proxy.http2Ports = new Set(this.#plan.ports.filter((_, at) => answered.ports[at]?.needsHttp2));
    this.#proxy.serve(answered);
  }

  drain(timeoutMs: () => number): Promise<void> {
    return this.#proxy.drain(timeoutMs);
  }

  async awaitEnd(backend: Backend, timeoutMs: () => number): Promise<void> {
    const answered = this.#answered.get(backend);
    if (answered !== undefined) await this.#proxy.awaitEnd(answered, timeoutMs);
  }

  disconnect(backend: Backend): void {
    const answered = this.#answered.get(backend);
    if (answered === this.#last) this.#isServing = false;
    if (answered !== undefined) this.#proxy.disconnect(answered);
  }

  pause(): void {
    this.#isServing = false;
    this.#proxy.gate.close();
  }

  turnAway(isStopped: boolean): void {
    // A stopped program has no callers, so the proxy may report that, and the agent may count it as proven.
    this.#proxy.hasServed ||= isStopped;
    this.#proxy.endIdleConnections();
  }

  linger(): Promise<void> {
    return this.#proxy.linger();
  }

  resume(): void {
    this.#proxy.resume();
  }

  followStop(): Promise<void> {
    return this.#proxy.followStop();
  }

  close(isOrderly: boolean): Promise<void> {
    return this.#proxy.close(isOrderly);
  }

  /**
   * Probes one port. Resolves to `taken` if another user listens there, and to `waiting` if the program is not ready.
   * With `accepts503`, a response of 503 counts as ready.
   */
  async #probePort(
    port: Port,
    backend: Backend,
    timeoutMs: number,
    accepts503: boolean,
  ): Promise<ProbedPort | 'taken' | 'waiting'> {
    const { to = backend.to, readyPath: path = '/' } = port;
    const { ports, search, tokens } = this.#proxy;
    const listener = await inspectBackend(to, ports.addresses);
    if (listener === 'foreign') return 'taken';
    if (listener === 'none') return 'waiting';
    const examined = await examine({ to, path, timeoutMs }, search.present(backend.token.token));
    if (examined === undefined || (examined.status === 503 && !accepts503)) return 'waiting';
    const opening = this.#plan.sharesPort ? await findOpening({ to, path, timeoutMs }, search, examined) : undefined;
    if (opening !== undefined) warnAbout(new RollcallError('run_port_unguarded', { cause: opening }));
    const given = [backend.token.token, backend.token.other?.token];
    // Never send the other versions in a query string. A program may log URLs, and these versions are still valid.
    const ways = tokens.accepted
      .flatMap(({ token }) => (given.includes(token) ? [] : search.present(token)))
      .filter(({ query }) => !query);
    const keepsToken =
      this.#plan.sharesPort === true &&
      opening === undefined &&
      (await acceptsAny({ to, path, timeoutMs }, ways, examined));
    return { ...examined, to, listener, isUnguarded: opening !== undefined, keepsToken };
  }

  #createWatch({ readyPath = '/' }: Port, at: number): ProtocolWatch {
    const lastReady: WatchedServer['lastReady'] = () => {
      const last = this.#last;
      const to = this.#last?.ports[at]?.to;
      return last && to && { to, ways: this.#proxy.search.present(last.token) };
    };
    return new ProtocolWatch({ readyPath, terminatesTls: this.#plan.tls !== undefined, lastReady });
  }

  /** Schedules a protocol test, because a caller has sent something other than HTTP. */
  #recordUnparsed(port: Port, { localAddress, remotePort }: Socket): void {
    // Test the address that the caller used, because a server can have TLS at only some addresses. Do not connect as
    // that caller, so that the server does not mistake the test for one of its requests.
    const called = localAddress && port.diversion?.targetOf({ localAddress, remoteAddress: localAddress, remotePort });
    const to = called || (port.to ?? (this.#isServing ? this.#last?.to : this.#probed));
    if (to !== undefined) this.#watches.get(port)?.recordUnparsed(to);
  }

  /** Tests the protocol at each port that responded with 400, as many TLS servers do, or that had a mismatch before. */
  async #testProtocols(probed: readonly ProbedPort[]): Promise<void> {
    for (const [own, watch] of this.#watches) {
      const port = probed[this.#plan.ports.indexOf(own)];
      if (port === undefined) continue;
      const isProtocolInDoubt = port.status === 400 || watch.mismatch !== undefined;
      if (isProtocolInDoubt) await watch.test(port.to);
    }
  }

  #listMismatches(): Claim[] {
    return this.#plan.ports.flatMap((port) => {
      const kind = port.serverTls?.problem === undefined ? this.#watches.get(port)?.mismatch : 'tls';
      return kind === undefined ? [] : { kind, version: 0, id: port.listen.port };
    });
  }

  /**
   * Returns the record of callers with other credentials for a new process. It is kept if the token has not changed,
   * because a restart for another secret does not affect the credentials that the program derives from this one.
   */
  #otherCallersOf({ token, version }: Token): OtherCallers {
    const last = this.#last;
    return (last?.token === token && last.others) || new OtherCallers(version, last?.others);
  }

  /**
   * Returns the callers with other credentials that the program accepted with the previous version, and refuses now.
   * They are reported only while the previous version is still accepted, so that a rollback is possible.
   */
  #findDropped(): readonly string[] {
    const others = this.#last?.others;
    return others !== undefined && this.#proxy.tokens.accepts(others.previousVersion) ? others.dropped : [];
  }

  /** Logs a warning once. It is logged again only after a call without a cause. */
  #warnOnce(code: ErrorCode, cause: string | undefined): void {
    if (cause === undefined) this.#warned.delete(code);
    else if (!this.#warned.has(code)) {
      this.#warned.add(code);
      warn(code, cause);
    }
  }

  /**
   * Returns the earlier process with which to compare a new one. A rollback is compared with the last process that had
   * the same token, and not with the process that has failed.
   */
  #findEarlier({ isRollback, token }: Backend): EarlierProcess | undefined {
    const last = this.#last;
    const earlier = last && { token: last.backend.token, answers: last.answers };
    return isRollback ? [earlier, last?.before].find((one) => one?.token.token === token.token) : earlier;
  }

  /** Returns whether the current process has only refused requests so far. */
  #hasOnlyRefused(): boolean {
    return this.#isServing && this.#last !== undefined && evaluateAnswers(this.#last.answers, undefined) === 'doubtful';
  }
}

/** Returns whether a process accepts a wrong token on a shared port, or refuses what the previous process accepted. */
function isWorse({ answers, before, ports }: ProbedProcess): boolean {
  return ports.some(({ isUnguarded }) => isUnguarded) || evaluateAnswers(answers, before?.answers) === 'worse';
}
