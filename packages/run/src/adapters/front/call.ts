/** One request that the proxy has admitted: how it reaches the program, and when it is sent again. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Client } from 'undici';
import type { Address, ProxyPlan, Token } from '../../plan.ts';
import type { Gate, Passage } from '../../proxy/gate.ts';
import type { KnownTokens } from '../../proxy/known-tokens.ts';
import { isRefusal, noteAnswer, type ProgramAnswers, routeOf } from '../../proxy/program-answers.ts';
import { type ReadRequest, replaceToken } from '../../proxy/request-token.ts';
import { TokenEcho } from '../../proxy/token-echo.ts';
import { type Exchange, fail, forwardExactly, HEADER_BYTES, PlainForward } from './forward.ts';

/** A process of the program that is ready for requests. */
export interface Target {
  readonly to: Address;
  readonly token: string;
  readonly answers: ProgramAnswers;
  /** The token that the program had before this restart, if it differs. */
  readonly previous: Token | undefined;
}

/** The proxy as a call sees it. Tokens and target can change while the call is held or running. */
export interface ProxyState {
  readonly plan: ProxyPlan;
  readonly gate: Gate<Call>;
  readonly tokens: KnownTokens;
  /** The process that gets new requests. `undefined` while the program starts or restarts. */
  readonly target: Target | undefined;
  readonly isStopping: boolean;
  closePort(): void;
}

interface Caller {
  readonly connection: Connection;
  readonly address: string;
  /** The caller's own token. `replaceToken` overwrites the one in `read`. */
  readonly presented: string | undefined;
  /** The version of the caller's token. `undefined` at an exempt path without an accepted token. */
  readonly version: number | undefined;
  /** The path needs no token. */
  readonly isExempt: boolean;
}

const BROKEN_CONNECTION: ReadonlySet<string | undefined> = new Set(['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE']);

export class Call implements Exchange, Passage {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly read: ReadRequest;
  readonly head: Buffer | undefined;
  readonly method: string;
  readonly url: string;
  readonly userAgent: string;
  readonly caller: Caller;
  isStream = false;
  echo: TokenEcho | undefined;
  abort: (() => void) | undefined;
  onConnect: (() => void) | undefined;
  /** The process that the request was last sent to. */
  sentTo: Target | undefined;
  ranAtLastReport = false;
  readonly #proxy: ProxyState;
  /** A request is sent again after a broken connection, but only once for each process. */
  #mayRetry = true;
  /** The process that has refused the request, and gets it again with the previous token. */
  #refusedBy: ProgramAnswers | undefined;

  constructor(proxy: ProxyState, caller: Caller, received: Pick<Exchange, 'request' | 'response' | 'read' | 'head'>) {
    this.#proxy = proxy;
    this.caller = caller;
    this.request = received.request;
    this.response = received.response;
    this.read = received.read;
    this.head = received.head;
    this.method = received.request.method ?? '';
    this.url = received.request.url ?? '';
    this.userAgent = received.read.userAgent;
  }

  /** The gate then calls `pass`, at once or after a restart, or else `turnAway`. */
  start(): void {
    this.caller.connection.calls.add(this);
    this.response.on('close', () => this.end());
    this.#proxy.gate.enter(this);
  }

  pass(onConnect?: () => void): void {
    this.onConnect = undefined;
    if (onConnect !== undefined) this.#leaveQueue(onConnect);
    const { plan, tokens, target } = this.#proxy;
    // The version may have been disabled while the request was held.
    if (this.caller.version !== undefined && !tokens.accepts(this.caller.version)) {
      refuse(plan, this.read, this.response);
      return;
    }
    this.sentTo = target;
    if (target === undefined) this.turnAway();
    else this.#send(target);
  }

  turnAway(): void {
    fail(this.response, 503, { 'Retry-After': '1' });
  }

  /**
   * A refusal has two possible causes: the program still uses its previous token, or the route has a login of its own.
   * If a route's first answer is a refusal, sending the request again with the previous token tells them apart.
   */
  repeatsAfter(status: number): boolean {
    const target = this.#judgedTarget();
    if (!isRefusal(status) || target === undefined || !this.#isRepeatable()) return false;
    const { answers, previous } = target;
    if (this.#refusedBy === answers || !this.#proxy.tokens.accepts(previous?.version)) return false;
    if (answers.hasKeptToken !== true && answers.routes.has(routeOf(this.method, this.url))) return false;
    this.#refusedBy = answers;
    this.#repeat();
    return true;
  }

  onStatus(status: number): void {
    const answers = this.#judgedTarget()?.answers;
    if (answers === undefined) return;
    if (this.#refusedBy === answers && status < 400) answers.hasKeptToken = true;
    else noteAnswer(answers, routeOf(this.method, this.url), status);
  }

  onFailure(code: string | undefined): void {
    if (code === 'UND_ERR_INVALID_ARG') fail(this.response, 400);
    else if (BROKEN_CONNECTION.has(code) && this.#mayRetry && this.#isRepeatable()) {
      // A restart has cut a long poll, or the program has closed an idle connection just as the request left.
      this.#mayRetry = false;
      this.#repeat();
    } else if (this.#proxy.isStopping) {
      if (code === 'ECONNREFUSED') this.#proxy.closePort();
      // Load balancers retry after a broken connection, but not after 502.
      this.request.socket.destroy();
    } else fail(this.response, 502);
  }

  /** A stream would keep the process from stopping. Another request may be sent again to the next process. */
  onProcessStop(): void {
    this.#mayRetry = true;
    if (this.isStream) this.request.socket.destroy();
  }

  end(): void {
    const { connection } = this.caller;
    if (!connection.calls.delete(this)) return;
    this.abort?.();
    if (connection.closesWhenIdle && connection.calls.size === 0) connection.closeClient();
    this.#proxy.gate.leave(this);
  }

  /** Held requests leave the queue in turn, so that they do not flood a program that has just started. */
  #leaveQueue(releaseNext: () => void): void {
    const { connection } = this.caller;
    connection.closesWhenIdle = true;
    // A pipelined request waits for the one before it, which may be a long poll. The queue must not wait for that.
    const [first] = connection.calls;
    if (first === this) this.onConnect = releaseNext;
    else releaseNext();
  }

  #send(target: Target): void {
    const { plan } = this.#proxy;
    const { presented, version } = this.caller;
    if (version !== undefined && presented !== undefined) {
      const needsPrevious = this.#refusedBy === target.answers || target.answers.hasKeptToken === true;
      const { token } = needsPrevious ? (target.previous ?? target) : target;
      replaceToken(plan, this.read, token);
      if (plan.queryParameter !== undefined)
        this.echo = token === presented ? undefined : new TokenEcho(token, presented);
    }
    try {
      if (this.read.isPlain) new PlainForward(this, this.caller.connection.clientFor(target)).start();
      else forwardExactly(this, target.to, plan.header);
    } catch {
      fail(this.response, 400);
    }
  }

  /** A response shows whether the program knows its token only if the path needs one, and the process is the current one. */
  #judgedTarget(): Target | undefined {
    return !this.caller.isExempt && this.sentTo === this.#proxy.target ? this.sentTo : undefined;
  }

  #isRepeatable(): boolean {
    const { method, read, response } = this;
    return (method === 'GET' || method === 'HEAD') && read.isPlain && !read.hasBody && !response.headersSent;
  }

  #repeat(): void {
    setImmediate(() => this.#proxy.gate.repeat(this));
  }
}

export function refuse({ basicUser }: ProxyPlan, { hasBody }: ReadRequest, response: ServerResponse): void {
  // Otherwise anyone could keep the proxy reading an endless body.
  if (hasBody) response.shouldKeepAlive = false;
  fail(response, 401, basicUser === undefined ? {} : { 'WWW-Authenticate': 'Basic realm="service"' });
}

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

/** A caller's connection. Each has its own client for the program, because a pool would starve a program with one thread. */
export class Connection {
  readonly address: string;
  readonly calls: Set<Call> = new Set();
  /** Set after a hold, which would otherwise leave more idle connections than the program allows. */
  closesWhenIdle = false;
  /** The process that the client connects to. */
  target: Target | undefined;
  #client: Client | undefined;

  constructor(address: string) {
    this.address = address;
  }

  clientFor(target: Target): Client {
    if (this.#client !== undefined && this.target !== target) this.closeClient();
    this.target = target;
    this.#client ??= new Client(`http://${target.to.text}`, clientOptions);
    return this.#client;
  }

  /** Running requests still finish. */
  closeClient(): void {
    this.#client?.close(() => undefined);
    this.#client = undefined;
    this.closesWhenIdle = false;
  }

  onCallerGone(): void {
    // A response that waits behind another one gets no `close` event of its own.
    for (const call of this.calls) call.end();
    this.#client?.destroy(() => undefined);
  }
}
