/** Stands in front of the program: accepts every current version, and passes on the one that the program has. */
import { hash, randomInt } from 'node:crypto';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { CLAIM_IDS } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { type CallerAddress, createCallerAddress, plainAddress } from '@rollcall/protocol/internal/network';
import { Client } from 'undici';
import type { Address, ProxyPlan, Token, Tokens } from '../../plan.ts';
import { Gate, type Passage } from '../../proxy/gate.ts';
import { parseQuestion, USES_HEADER } from '../../proxy/pod-messages.ts';
import { isRefusal, noteAnswer, type ProgramAnswers, routeOf } from '../../proxy/program-answers.ts';
import { findMisplaced, readRequest, replaceToken } from '../../proxy/request-token.ts';
import { TokenEcho } from '../../proxy/token-echo.ts';
import { UseLog } from '../../proxy/use-log.ts';
import { attempt } from '../files/usable-files.ts';
import { type Exchange, fail, forwardExactly, HEADER_BYTES, PlainForward } from './forward.ts';
import { closeAfter } from './port.ts';
import { serveProxy } from './proxy-server.ts';
import { UseReports } from './report-uses.ts';

/** A process of the program that has answered. */
export interface Target {
  readonly to: Address;
  readonly token: string;
  readonly answers: ProgramAnswers;
  /** What the program had before this switch, if that differs. */
  readonly previous: Token | undefined;
}

interface Call extends Exchange, Passage {
  isStream: boolean;
  /** Where it was last sent. */
  target: Target | undefined;
  /** `undefined` at an exempt path without an accepted token. */
  readonly version: number | undefined;
  readonly source: string;
  /** Whether it was running at the previous report. */
  isLasting: boolean;
  /** The caller's own token. */
  readonly presented: string | undefined;
  /** Its connection to this run of the program has broken once. */
  hasFailed: boolean;
  /** The run that has refused it, and gets it again with the previous token. */
  refusedBy: ProgramAnswers | undefined;
}

/** Each caller has its own connection to the program, as without a proxy. A pool would starve a program with one thread. */
interface Connection {
  readonly address: string;
  readonly calls: Set<Call>;
  client?: Client | undefined;
  /** Of `client`. */
  target?: Target;
  /** Held requests would otherwise leave more idle connections than the program allows. */
  closesWhenIdle: boolean;
}

const REPORT_MS = 1_000;
const MISPLACED_MS = 60_000;
/** Limits the work that callers without a token can cause. */
const SEARCHES_PER_UPDATE = 10;
const BROKEN: ReadonlySet<string | undefined> = new Set(['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE']);
const LAST_RESPONSES_MS = 5_000;

const clientOptions: Client.Options = {
  headersTimeout: 0,
  bodyTimeout: 0,
  // A program with a short backlog accepts the held requests slowly.
  connectTimeout: 0,
  maxHeaderSize: HEADER_BYTES,
  // Shorter than the idle time of common servers, so that no request meets a connection that is closing.
  keepAliveTimeout: 900,
  keepAliveMaxTimeout: 900,
};

export class TokenProxy {
  readonly id: number = randomInt(CLAIM_IDS);
  /** Where a request that was refused in the last minute had an accepted token. */
  misplaced: { readonly place: string; readonly untilMs: number } | undefined;
  address: AddressInfo | undefined;
  /** For a mounted Secret, whose agent comes to ask. */
  readonly log: UseLog | undefined;
  readonly #plan: ProxyPlan;
  readonly #clock = createSystemClock();
  readonly #gate: Gate<Call>;
  readonly #reports = new UseReports();
  readonly #uses: UseReports | UseLog;
  #accepted: Tokens['accept'] = [];
  readonly #connections = new Map<Socket, Connection>();
  readonly #callerAddress: CallerAddress;
  #server: Server | undefined;
  #socketPath: string | undefined;
  /** By digest, so that the time of a lookup reveals nothing about a token. Includes disabled versions. */
  #versions: ReadonlyMap<string, number> = new Map();
  #accepts: readonly number[] = [];
  /** Has the traffic. */
  #target: Target | undefined;
  #searches = 0;
  #isStopping = false;
  #keepsAlive = true;
  #hasStarted = false;
  #isClosed = false;
  #reportAtMs = 0;
  #reporting: Promise<void> | undefined;

  constructor(plan: ProxyPlan, isMounted = false) {
    this.log = isMounted ? new UseLog(this.#clock, String(this.id)) : undefined;
    this.#uses = this.log ?? this.#reports;
    this.#plan = { ...plan, header: plan.header.toLowerCase() };
    this.#gate = new Gate(this.#clock, plan);
    this.#callerAddress = createCallerAddress(plan.trustedProxies);
  }

  /** Requests are held until `serve`. */
  async listen(): Promise<void> {
    this.#server = await serveProxy(this.#plan, (request, response, head) => this.#handle(request, response, head));
    this.address = this.#server.address() as AddressInfo;
  }

  /** Call this several times a second. It also keeps the time limits, and reports to the agent. */
  update({ accept, disabled, socket }: Tokens): void {
    const nowMs = this.#clock.monotonic();
    const accepts = accept.map(({ version }) => version);
    const isDue = accepts.join() !== this.#accepts.join() || nowMs >= this.#reportAtMs;
    this.#accepts = accepts;
    this.#accepted = accept;
    this.#versions = new Map([
      ...(this.log?.known ?? disabled).map(({ sha256, version }) => [sha256, version] as const),
      ...accept.map(({ token, version }) => [hash('sha256', token), version] as const),
    ]);
    this.#socketPath = socket ?? this.#socketPath;
    this.#gate.expire(nowMs);
    this.#searches = 0;
    if (nowMs > (this.misplaced?.untilMs ?? 0)) this.misplaced = undefined;
    if (!isDue) return;
    this.#reportAtMs = nowMs + REPORT_MS;
    for (const call of this.#gate.running) {
      if (call.version === undefined) continue;
      if (call.isLasting) this.#uses.count(call.version, call.source, call.userAgent);
      if (call.isLasting && !accepts.includes(call.version)) call.request.socket.destroy();
      call.isLasting = true;
    }
    // A program that has never answered must not look like a working service, and nor must one that has stopped.
    if (!this.#hasStarted || this.#isClosed) return;
    this.#reporting ??= this.#report(false).finally(() => {
      this.#reporting = undefined;
    });
  }

  serve(target: Target): void {
    this.#target = target;
    this.#hasStarted = true;
    this.#reportAtMs = 0;
    this.#gate.open();
  }

  async drain(timeoutMs: () => number): Promise<void> {
    if (this.#target !== undefined) await this.#gate.drain(timeoutMs);
  }

  awaitEnd(target: Target, timeoutMs: () => number): Promise<void> {
    return this.#gate.awaitEnd((call) => call.target === target, timeoutMs);
  }

  /** Ends the streams and idle connections, which would keep the process from stopping. */
  disconnect(target: Target): void {
    if (target === this.#target) {
      this.#gate.close();
      this.#target = undefined;
    }
    for (const call of this.#gate.running) {
      if (call.target !== target) continue;
      call.hasFailed = false;
      if (call.isStream) call.request.socket.destroy();
    }
    for (const connection of this.#connections.values()) if (connection.target === target) closeClient(connection);
  }

  /** Serves on while callers move to other pods. */
  async linger(): Promise<void> {
    this.#keepsAlive = false;
    await this.log?.linger(() => this.#gate.running.size > 0 || (this.#hasStarted && this.#target === undefined));
  }

  async followStop(): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    this.#keepsAlive = false;
    for (const { response } of this.#gate.running) response.shouldKeepAlive = false;
    await closeAfter(this.#server, this.#target?.to);
  }

  async close(isOrderly: boolean): Promise<void> {
    this.#server?.close();
    this.#gate.expire(Number.POSITIVE_INFINITY);
    const untilMs = this.#clock.monotonic() + LAST_RESPONSES_MS;
    do await this.#clock.sleep(10);
    while (this.#gate.running.size > 0 && this.#clock.monotonic() < untilMs);
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#isClosed = true;
    await this.#reporting;
    await this.#report(isOrderly);
  }

  async #report(isStopped: boolean): Promise<void> {
    if (this.#socketPath !== undefined)
      await this.#reports.send(this.#socketPath, { id: this.id, accepts: this.#accepts, isStopped });
  }

  #handle(request: IncomingMessage, response: ServerResponse, head: Buffer | undefined): void {
    const { method = '', url = '', socket } = request;
    if (!this.#keepsAlive) response.shouldKeepAlive = false;
    if (this.log !== undefined && request.headers[USES_HEADER] !== undefined) {
      this.#answerAgent(this.log, request, response);
      return;
    }
    const read = readRequest(this.#plan, url, request.rawHeaders, head !== undefined);
    const { userAgent, forwardedFor, presented } = read;
    const connection = this.#connections.get(socket) ?? this.#admit(socket);
    const source = forwardedFor === '' ? connection.address : this.#callerAddress.of(connection.address, forwardedFor);
    const known = presented === undefined ? undefined : this.#versions.get(hash('sha256', presented));
    if (known !== undefined) this.#uses.count(known, source, userAgent);
    const version = known !== undefined && this.#accepts.includes(known) ? known : undefined;
    const isExempt = this.#plan.exemptPaths.some((path) => url === path || url.startsWith(`${path}?`));
    if (version === undefined && !isExempt) {
      this.#noteMisplaced(request);
      this.#refuse(response, read.hasBody);
      return;
    }
    const call: Call = {
      request,
      response,
      read,
      head,
      method,
      url,
      userAgent,
      version,
      source,
      isStream: false,
      target: undefined,
      isLasting: false,
      presented,
      hasFailed: false,
      refusedBy: undefined,
      echo: undefined,
      abort: undefined,
      onConnect: undefined,
      pass: (onConnect) => this.#pass(call, connection, onConnect),
      turnAway: () => fail(response, 503, { 'Retry-After': '1' }),
      onStatus: (status) => {
        const answers = call.target?.answers;
        if (isExempt || answers === undefined || call.target !== this.#target) return;
        if (call.refusedBy === answers && status < 400) answers.hasKeptToken = true;
        else noteAnswer(answers, routeOf(method, url), status);
      },
      repeatsAfter: (status) => isRefusal(status) && !isExempt && this.#tryPrevious(call),
      onFailure: (code) => this.#recover(call, code),
    };
    connection.calls.add(call);
    response.on('close', () => this.#end(call, connection));
    this.#gate.enter(call);
  }

  #answerAgent(log: UseLog, { headers }: IncomingMessage, response: ServerResponse): void {
    // The agent comes directly. A caller from outside, through an ingress, must not see the list.
    const question = headers['x-forwarded-for']
      ? undefined
      : attempt(() => parseQuestion(String(headers[USES_HEADER])));
    const answer = question && log.answer(question, this.#accepted, this.#target?.token);
    response.shouldKeepAlive = false;
    response.setHeader(USES_HEADER, '1').setHeader('Cache-Control', 'no-store');
    if (answer === undefined) fail(response, 401);
    else response.setHeader('Content-Type', 'application/json').end(JSON.stringify(answer));
  }

  #pass(call: Call, connection: Connection, onConnect: (() => void) | undefined): void {
    const { version, read, response, presented } = call;
    call.onConnect = undefined;
    if (onConnect !== undefined) {
      connection.closesWhenIdle = true;
      // A pipelined request waits for the one before it, which may be a long poll.
      const [first] = connection.calls;
      if (first === call) call.onConnect = onConnect;
      else onConnect();
    }
    // The version may have ended while the request was held.
    if (version !== undefined && !this.#accepts.includes(version)) {
      this.#refuse(response, read.hasBody);
      return;
    }
    const target = this.#target;
    call.target = target;
    if (target === undefined) {
      call.turnAway();
      return;
    }
    if (version !== undefined && presented !== undefined) {
      const needsPrevious = call.refusedBy === target.answers || target.answers.hasKeptToken === true;
      const token = (needsPrevious ? target.previous?.token : undefined) ?? target.token;
      replaceToken(this.#plan, read, token);
      if (this.#plan.queryParameter !== undefined)
        call.echo = token === presented ? undefined : new TokenEcho(token, presented);
    }
    try {
      if (read.isPlain) {
        if (connection.client !== undefined && connection.target !== target) closeClient(connection);
        connection.target = target;
        connection.client ??= new Client(`http://${target.to.text}`, clientOptions);
        new PlainForward(call, connection.client).start();
      } else forwardExactly(call, target.to, this.#plan.header);
    } catch {
      fail(response, 400);
    }
  }

  /** At a route's first answer, finds out whether the program ignores its new token or the route has its own login. */
  #tryPrevious(call: Call): boolean {
    if (call.target === undefined || call.target !== this.#target) return false;
    const { answers, previous } = call.target;
    if (call.refusedBy === answers || !isRepeatable(call)) return false;
    if (previous === undefined || !this.#accepts.includes(previous.version)) return false;
    if (answers.hasKeptToken !== true && answers.routes.has(routeOf(call.method, call.url))) return false;
    call.refusedBy = answers;
    this.#repeat(call);
    return true;
  }

  #recover(call: Call, code: string | undefined): void {
    if (code === 'UND_ERR_INVALID_ARG') fail(call.response, 400);
    else if (BROKEN.has(code) && !call.hasFailed && isRepeatable(call)) {
      // A switch has cut a long poll, or the program has closed an idle connection just as the request left.
      call.hasFailed = true;
      this.#repeat(call);
    } else if (this.#isStopping) {
      // Load balancers retry after a broken connection, but not after 502.
      if (code === 'ECONNREFUSED') this.#server?.close();
      call.request.socket.destroy();
    } else fail(call.response, 502);
  }

  #repeat(call: Call): void {
    setImmediate(() => this.#gate.repeat(call));
  }

  #noteMisplaced({ url = '', rawHeaders }: IncomingMessage): void {
    this.#searches += 1;
    if (this.#searches > SEARCHES_PER_UPDATE) return;
    const place = findMisplaced(url, rawHeaders, (text) =>
      this.#accepts.includes(this.#versions.get(hash('sha256', text)) ?? 0),
    );
    if (place !== undefined) this.misplaced = { place, untilMs: this.#clock.monotonic() + MISPLACED_MS };
  }

  #refuse(response: ServerResponse, hasBody: boolean): void {
    // Otherwise anyone could keep the proxy reading an endless body.
    if (hasBody) response.shouldKeepAlive = false;
    fail(response, 401, this.#plan.basicUser === undefined ? {} : { 'WWW-Authenticate': 'Basic realm="service"' });
  }

  #end(call: Call, connection: Connection): void {
    if (!connection.calls.delete(call)) return;
    call.abort?.();
    if (connection.closesWhenIdle && connection.calls.size === 0) closeClient(connection);
    this.#gate.leave(call);
  }

  #admit(socket: Socket): Connection {
    const connection: Connection = {
      address: plainAddress(socket.remoteAddress ?? 'unknown'),
      calls: new Set(),
      closesWhenIdle: false,
    };
    this.#connections.set(socket, connection);
    socket.once('close', () => {
      this.#connections.delete(socket);
      // A response that waits behind another one gets no event of its own.
      for (const call of connection.calls) this.#end(call, connection);
      connection.client?.destroy(() => undefined);
    });
    return connection;
  }
}

function closeClient(connection: Connection): void {
  connection.client?.close(() => undefined);
  connection.client = undefined;
  connection.closesWhenIdle = false;
}

function isRepeatable({ method, read, response }: Call): boolean {
  return (method === 'GET' || method === 'HEAD') && read.isPlain && !read.hasBody && !response.headersSent;
}
