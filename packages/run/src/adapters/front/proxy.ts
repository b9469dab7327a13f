/**
 * The HTTP proxy of `--listen`. It accepts every current version of a token on behalf of a program that knows only one,
 * and reports to the agent who has used which version. `TokenFront` controls it. Each request passes three stages:
 *
 * 1. The `Admission` finds the secret in a request, and counts its caller for the agent.
 * 2. The `Gate` holds the request while the program restarts.
 * 3. The `Call` replaces the caller's token with the program's, and forwards the request.
 */
import { randomInt } from 'node:crypto';
import { Socket } from 'node:net';
import { CLAIM_IDS } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { plainAddress } from '@rollcall/protocol/internal/network';
import { KnownTokens } from '../../places/known-tokens.ts';
import { Search } from '../../places/search.ts';
import type { Port, ProxyPlan, Tokens } from '../../plan.ts';
import { Gate } from '../../proxy/gate.ts';
import { Notices } from '../../proxy/notices.ts';
import { UseLog } from '../../proxy/use-log.ts';
import { Admission } from './admission.ts';
import { answerAgent } from './answer-agent.ts';
import type { Call, Caller, ProxyState, Target } from './call.ts';
import { Connection } from './connection.ts';
import type { Exchange } from './http/exchange.ts';
import { Http1Exchange } from './http/http1.ts';
import { createProxyServer } from './http/server.ts';
import { PodGuard } from './pod-guard.ts';
import { OpenPorts } from './port.ts';
import { UseReports } from './report-uses.ts';

const REPORT_MS = 1_000;
const LAST_RESPONSES_MS = 5_000;
const LINGER_MS = 30_000;
const IDLE_MS = 2_000;

/** The HTTP proxy of one program. Its owner sets the tokens with `update`, and the program's process with `serve`. */
export class TokenProxy implements ProxyState {
  readonly id: number = randomInt(CLAIM_IDS);
  readonly plan: ProxyPlan;
  readonly gate: Gate<Call>;
  tokens: KnownTokens = new KnownTokens([], []);
  target: Target | undefined;
  isStopping = false;
  readonly search: Search;
  readonly notices: Notices = new Notices();
  readonly ports: OpenPorts = new OpenPorts();
  /** The ports at which the program has responded only to HTTP/2. */
  http2Ports: ReadonlySet<Port> = new Set();
  readonly #clock = createSystemClock();
  readonly #connections = new Map<Exchange['carrier'], Connection>();
  readonly #admission: Admission;
  #keepsAlive = true;
  /**
   * The proxy reports usage only once this is true, because the agent treats a report as proof of a working service.
   */
  hasServed = false;
  #isClosed = false;

  /** In a pod, the record of callers, which the cluster's agent fetches. */
  readonly log: UseLog | undefined;
  readonly #guard: PodGuard | undefined;
  /** On a host, the proxy sends its callers to the agent's socket. */
  readonly #reports = new UseReports();
  #agentSocket: string | undefined;
  #nextReportMs = 0;
  #reporting: Promise<void> | undefined;

  /** In a pod, `mount` is the directory of the mounted Secret. */
  constructor(plan: ProxyPlan, mount?: string) {
    this.plan = plan;
    this.search = new Search(plan.places);
    this.gate = new Gate(this.#clock, plan);
    this.#guard = mount === undefined ? undefined : new PodGuard(mount);
    this.log = this.#guard && new UseLog(this.#clock, String(this.id));
    this.#admission = new Admission(this, this.#clock);
  }

  get answersProbes(): boolean {
    return this.search.isPassive || this.http2Ports.size > 0;
  }

  /**
   * Opens the ports. Requests are held until `serve`. `onUnparsed` is called for each caller that sends something other
   * than HTTP.
   */
  async listen(onUnparsed?: (port: Port, caller: Socket) => void): Promise<void> {
    await this.ports.open(this.plan.ports, (port) =>
      createProxyServer(this.plan.tls, {
        handle: (exchange) => this.#receive(exchange, port),
        needsHttp2: () => this.http2Ports.has(port),
        onUnparsed: (caller) => onUnparsed?.(port, caller),
        intercept:
          port.serverTls &&
          ((caller, serve) => port.serverTls?.accept(caller, { serve, isHolding: () => !this.gate.isOpen })),
      }),
    );
  }

  /** Sets the tokens. Call this several times a second, because it also applies time limits and sends usage reports. */
  update({ accept, disabled, socket }: Tokens): void {
    const nowMs = this.#clock.monotonic();
    const before = this.tokens;
    this.tokens = new KnownTokens(accept, this.log?.known ?? disabled, before);
    this.#agentSocket = socket ?? this.#agentSocket;
    this.gate.expire(nowMs);
    this.notices.expire(nowMs);

    const hasChanged = this.tokens.acceptedVersions.join() !== before.acceptedVersions.join();
    if (!hasChanged && nowMs < this.#nextReportMs) return;
    this.#nextReportMs = nowMs + REPORT_MS;
    this.#checkLongCalls();
    // The agent treats a report as proof of a working service.
    if (!this.hasServed || this.#isClosed) return;
    this.#reporting ??= this.#report(false).finally(() => {
      this.#reporting = undefined;
    });
  }

  /** Sends the held requests, and all new ones, to this process. */
  serve(target: Target): void {
    this.target = target;
    this.hasServed = true;
    this.#nextReportMs = 0;
    this.gate.open();
  }

  /** Before a restart: holds new requests, and waits for the running ones. */
  async drain(timeoutMs: () => number): Promise<void> {
    if (this.target !== undefined) await this.gate.drain(timeoutMs);
  }

  /** Waits for the requests of a process that another one has replaced. */
  awaitEnd(target: Target, timeoutMs: () => number): Promise<void> {
    return this.gate.awaitEnd((call) => call.sentTo === target, timeoutMs);
  }

  /**
   * Closes a process's streams and idle connections, which would keep it from stopping. If the process has been
   * receiving the traffic, new requests are held.
   */
  disconnect(target: Target): void {
    if (target === this.target) {
      this.gate.close();
      this.target = undefined;
    }
    for (const call of this.gate.running) if (call.sentTo === target) call.onProcessStop();
    for (const connection of this.#connections.values()) if (connection.target === target) connection.closeUplink();
  }

  /**
   * Keeps serving while callers move to other pods, or to the program itself, and tells each caller to close its
   * connection. Resolves when the callers have left, or after a time limit.
   */
  async linger(): Promise<void> {
    this.#keepsAlive = false;
    const isRestarting = (): boolean => this.hasServed && this.target === undefined;
    if (this.log) return this.log.linger(() => this.gate.running.size > 0 || isRestarting());
    for (const { exchange } of this.gate.running) exchange.makeLast();
    const untilMs = this.#clock.monotonic() + LINGER_MS;
    do {
      // A busy caller sends another request meanwhile, and learns from the response that its connection will close.
      await this.#clock.sleep(IDLE_MS);
      this.endIdleConnections();
    } while (this.gate.running.size > 0 && this.#clock.monotonic() < untilMs);
  }

  /** Closes the connections that have no running request, including those whose request is held. */
  endIdleConnections(): void {
    for (const [carrier, { calls, readings }] of this.#connections) {
      if (readings.size > 0 || [...calls].some((call) => this.gate.running.has(call as Call))) continue;
      if (carrier instanceof Socket) carrier.destroySoon();
      else carrier.destroy();
    }
  }

  /** Undoes `linger`, so that connections are kept alive again. */
  resume(): void {
    this.#keepsAlive = true;
    this.log?.resume();
  }

  /** Closes the proxy's ports once the program has closed its own. Call this when the program stops permanently. */
  async followStop(): Promise<void> {
    if (this.isStopping) return;
    this.isStopping = true;
    this.#keepsAlive = false;
    for (const { exchange } of this.gate.running) exchange.makeLast();
    await this.ports.closeAfter(this.target?.to);
  }

  /** Stops accepting new connections. */
  closePorts(): void {
    this.ports.close();
  }

  /**
   * Closes the ports, rejects the held requests, waits up to 5 seconds for the running ones, and sends the last report.
   * `isOrderly` tells the agent that the program has stopped too.
   */
  async close(isOrderly: boolean): Promise<void> {
    this.closePorts();
    this.gate.expire(Number.POSITIVE_INFINITY);
    const untilMs = this.#clock.monotonic() + LAST_RESPONSES_MS;
    do await this.#clock.sleep(10);
    while (this.gate.running.size > 0 && this.#clock.monotonic() < untilMs);
    for (const carrier of this.#connections.keys()) carrier.destroy();
    this.#isClosed = true;
    await this.#reporting;
    await this.#report(isOrderly);
  }

  /** Records a use of a version for the agent. Ignores versions that the agent has not listed. */
  countUse(version: number, { address, userAgent }: Caller): void {
    if (this.tokens.isListed(version)) (this.log ?? this.#reports).count(version, address, userAgent);
  }

  #receive(exchange: Exchange, port: Port): void {
    const connection = this.#connections.get(exchange.carrier) ?? this.#addConnection(exchange.carrier, port);
    if (!this.#keepsAlive) exchange.makeLast();
    if (
      this.log &&
      this.#guard &&
      exchange instanceof Http1Exchange &&
      answerAgent(this, this.log, this.#guard, exchange)
    )
      return;
    this.#admission.receive(exchange, connection);
  }

  #addConnection(carrier: Exchange['carrier'], { to, diversion, serverTls }: Port): Connection {
    const socket = carrier instanceof Socket ? carrier : carrier.socket;
    const connection = new Connection(
      plainAddress(socket.remoteAddress ?? 'unknown'),
      (serverTls ?? diversion)?.targetOf(socket) ?? to,
    );
    this.#connections.set(carrier, connection);
    (carrier as NodeJS.EventEmitter).once('close', () => {
      this.#connections.delete(carrier);
      connection.onCallerGone();
    });
    return connection;
  }

  /** Counts each stream or long poll as a use in every report, and cuts it once its version is no longer accepted. */
  #checkLongCalls(): void {
    for (const call of this.gate.running) {
      for (const version of call.ranAtLastReport ? call.versions : []) {
        this.countUse(version, call.caller);
        if (!this.tokens.accepts(version)) call.exchange.cut();
      }
      call.ranAtLastReport = true;
    }
  }

  async #report(isStopped: boolean): Promise<void> {
    if (this.#agentSocket === undefined) return;
    await this.#reports.send(this.#agentSocket, { id: this.id, accepts: this.tokens.acceptedVersions, isStopped });
  }
}
