/**
 * The proxy of `rollcall run --listen`. It accepts every current version of a token for a program that knows only one.
 *
 * 1. The proxy checks the token of a request, and counts its caller for the agent.
 * 2. The `Gate` holds the request while the program restarts.
 * 3. The `Call` puts the program's token into the request, and forwards it.
 */
import { randomInt } from 'node:crypto';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { CLAIM_IDS } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { type CallerAddress, createCallerAddress, plainAddress } from '@rollcall/protocol/internal/network';
import type { ProxyPlan, Tokens } from '../../plan.ts';
import { Gate } from '../../proxy/gate.ts';
import { KnownTokens } from '../../proxy/known-tokens.ts';
import { parseQuestion, USES_HEADER } from '../../proxy/pod-messages.ts';
import { findMisplaced, readRequest } from '../../proxy/request-token.ts';
import { UseLog } from '../../proxy/use-log.ts';
import { attempt } from '../files/usable-files.ts';
import { Call, Connection, type ProxyState, refuse, type Target } from './call.ts';
import { fail } from './forward.ts';
import { closeAfter } from './port.ts';
import { serveProxy } from './proxy-server.ts';
import { UseReports } from './report-uses.ts';

const REPORT_MS = 1_000;
const MISPLACED_MS = 60_000;
/** Limits the work that callers without a token can cause. */
const SEARCHES_PER_UPDATE = 10;
const LAST_RESPONSES_MS = 5_000;

export class TokenProxy implements ProxyState {
  readonly id: number = randomInt(CLAIM_IDS);
  readonly plan: ProxyPlan;
  readonly gate: Gate<Call>;
  tokens: KnownTokens = new KnownTokens([], []);
  target: Target | undefined;
  isStopping = false;
  address: AddressInfo | undefined;
  readonly #clock = createSystemClock();
  readonly #connections = new Map<Socket, Connection>();
  readonly #callerAddress: CallerAddress;
  #server: Server | undefined;
  #keepsAlive = true;
  #hasServed = false;
  #isClosed = false;

  /** In a pod, the callers wait here until the cluster's agent fetches them. */
  readonly log: UseLog | undefined;
  /** On a host, the proxy sends its callers to the agent's socket. */
  readonly #reports = new UseReports();
  #agentSocket: string | undefined;
  #nextReportMs = 0;
  #reporting: Promise<void> | undefined;

  /** A refused request of the last minute had an accepted token in this unexpected place, such as another header. */
  misplaced: { readonly place: string; readonly untilMs: number } | undefined;
  #misplacedSearches = 0;

  constructor(plan: ProxyPlan, isMounted = false) {
    this.plan = { ...plan, header: plan.header.toLowerCase() };
    this.gate = new Gate(this.#clock, plan);
    this.log = isMounted ? new UseLog(this.#clock, String(this.id)) : undefined;
    this.#callerAddress = createCallerAddress(plan.trustedProxies);
  }

  /** Requests are held until `serve`. */
  async listen(): Promise<void> {
    this.#server = await serveProxy(this.plan, (request, response, head) => {
      if (!this.#keepsAlive) response.shouldKeepAlive = false;
      if (this.log !== undefined && request.headers[USES_HEADER] !== undefined)
        this.#answerAgent(this.log, request, response);
      else this.#admit(request, response, head);
    });
    this.address = this.#server.address() as AddressInfo;
  }

  /** Sets the tokens. Call this several times a second, because it also applies the time limits and sends the reports. */
  update({ accept, disabled, socket }: Tokens): void {
    const nowMs = this.#clock.monotonic();
    const before = this.tokens;
    this.tokens = new KnownTokens(accept, this.log?.known ?? disabled);
    this.#agentSocket = socket ?? this.#agentSocket;
    this.gate.expire(nowMs);
    this.#misplacedSearches = 0;
    if (nowMs > (this.misplaced?.untilMs ?? 0)) this.misplaced = undefined;

    const hasChanged = this.tokens.acceptedVersions.join() !== before.acceptedVersions.join();
    if (!hasChanged && nowMs < this.#nextReportMs) return;
    this.#nextReportMs = nowMs + REPORT_MS;
    this.#checkLongCalls();
    // The agent takes a report as proof of a working service.
    if (!this.#hasServed || this.#isClosed) return;
    this.#reporting ??= this.#report(false).finally(() => {
      this.#reporting = undefined;
    });
  }

  /** Sends the held requests, and all new ones, to this process. */
  serve(target: Target): void {
    this.target = target;
    this.#hasServed = true;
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

  /** Ends the streams and idle connections, which would keep the process from stopping. */
  disconnect(target: Target): void {
    if (target === this.target) {
      this.gate.close();
      this.target = undefined;
    }
    for (const call of this.gate.running) if (call.sentTo === target) call.onProcessStop();
    for (const connection of this.#connections.values()) if (connection.target === target) connection.closeClient();
  }

  /** The pod is ending. Keeps serving while callers move to other pods. */
  async linger(): Promise<void> {
    this.#keepsAlive = false;
    const isRestarting = (): boolean => this.#hasServed && this.target === undefined;
    await this.log?.linger(() => this.gate.running.size > 0 || isRestarting());
  }

  /** The program is stopping for good. Closes the proxy's port once the program has closed its own. */
  async followStop(): Promise<void> {
    if (this.isStopping) return;
    this.isStopping = true;
    this.#keepsAlive = false;
    for (const { response } of this.gate.running) response.shouldKeepAlive = false;
    await closeAfter(this.#server, this.target?.to);
  }

  closePort(): void {
    this.#server?.close();
  }

  /** Turns away the held requests, waits briefly for the running ones, and sends the last report. */
  async close(isOrderly: boolean): Promise<void> {
    this.closePort();
    this.gate.expire(Number.POSITIVE_INFINITY);
    const untilMs = this.#clock.monotonic() + LAST_RESPONSES_MS;
    do await this.#clock.sleep(10);
    while (this.gate.running.size > 0 && this.#clock.monotonic() < untilMs);
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#isClosed = true;
    await this.#reporting;
    await this.#report(isOrderly);
  }

  #admit(request: IncomingMessage, response: ServerResponse, head: Buffer | undefined): void {
    const { url = '', socket } = request;
    const read = readRequest(this.plan, url, request.rawHeaders, head !== undefined);
    const { forwardedFor, presented, userAgent } = read;
    const connection = this.#connections.get(socket) ?? this.#addConnection(socket);
    const address = forwardedFor === '' ? connection.address : this.#callerAddress.of(connection.address, forwardedFor);
    const version = this.tokens.versionOf(presented);
    if (version !== undefined) this.#countUse(version, address, userAgent);

    const isAccepted = this.tokens.accepts(version);
    const isExempt = this.plan.exemptPaths.some((path) => url === path || url.startsWith(`${path}?`));
    if (isAccepted || isExempt) {
      const caller = { connection, address, presented, version: isAccepted ? version : undefined, isExempt };
      new Call(this, caller, { request, response, read, head }).start();
    } else {
      this.#searchMisplaced(request);
      refuse(this.plan, read, response);
    }
  }

  #addConnection(socket: Socket): Connection {
    const connection = new Connection(plainAddress(socket.remoteAddress ?? 'unknown'));
    this.#connections.set(socket, connection);
    socket.once('close', () => {
      this.#connections.delete(socket);
      connection.onCallerGone();
    });
    return connection;
  }

  #searchMisplaced({ url = '', rawHeaders }: IncomingMessage): void {
    this.#misplacedSearches += 1;
    if (this.#misplacedSearches > SEARCHES_PER_UPDATE) return;
    const place = findMisplaced(url, rawHeaders, (text) => this.tokens.accepts(this.tokens.versionOf(text)));
    if (place !== undefined) this.misplaced = { place, untilMs: this.#clock.monotonic() + MISPLACED_MS };
  }

  /** A stream or a long poll counts as a use in every report, and is cut once its version is no longer accepted. */
  #checkLongCalls(): void {
    for (const call of this.gate.running) {
      const { version, address } = call.caller;
      if (call.ranAtLastReport && version !== undefined) {
        this.#countUse(version, address, call.userAgent);
        if (!this.tokens.accepts(version)) call.request.socket.destroy();
      }
      call.ranAtLastReport = true;
    }
  }

  #countUse(version: number, address: string, userAgent: string): void {
    (this.log ?? this.#reports).count(version, address, userAgent);
  }

  async #report(isStopped: boolean): Promise<void> {
    if (this.#agentSocket === undefined) return;
    await this.#reports.send(this.#agentSocket, { id: this.id, accepts: this.tokens.acceptedVersions, isStopped });
  }

  #answerAgent(log: UseLog, { headers }: IncomingMessage, response: ServerResponse): void {
    // The agent connects directly. A caller from outside, through an ingress, must not see the list of callers.
    const question = headers['x-forwarded-for']
      ? undefined
      : attempt(() => parseQuestion(String(headers[USES_HEADER])));
    const answer = question && log.answer(question, this.tokens.accepted, this.target?.token);
    response.shouldKeepAlive = false;
    response.setHeader(USES_HEADER, '1').setHeader('Cache-Control', 'no-store');
    if (answer === undefined) fail(response, 401);
    else response.setHeader('Content-Type', 'application/json').end(JSON.stringify(answer));
  }
}
