/** One request that the proxy has admitted: how it reaches the program, and when it is sent again. */

import { Socket } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { KnownTokens } from '../../places/known-tokens.ts';
import type { Finding, RequestText } from '../../places/place.ts';
import { replaceSecret } from '../../places/replace.ts';
import type { Search } from '../../places/search.ts';
import type { Address, ProxyPlan, Token } from '../../plan.ts';
import type { Gate, Passage } from '../../proxy/gate.ts';
import type { Notices } from '../../proxy/notices.ts';
import type { OtherCallers } from '../../proxy/other-callers.ts';
import { isRefusal, isSuccess, type ProgramAnswers, recordAnswer, routeOf } from '../../proxy/program-answers.ts';
import type { UseLog } from '../../proxy/use-log.ts';
import { warnAbout } from '../system/log.ts';
import type { Connection } from './connection.ts';
import { WRONG_TOKEN } from './examine.ts';
import type { Exchange, Watcher } from './http/exchange.ts';

/** A process of the program that is ready for requests. */
export interface Target {
  readonly to: Address;
  readonly token: string;
  readonly version: number;
  readonly answers: ProgramAnswers;
  /** The token that the program had before this restart, if it differs. */
  readonly previous: Token | undefined;
  /** Set if the port is shared, and this process has refused a wrong token. */
  readonly others?: OtherCallers | undefined;
}

/** The proxy as a call sees it. Tokens and target can change while the call is held or running. */
export interface ProxyState {
  readonly plan: ProxyPlan;
  readonly search: Search;
  readonly gate: Gate<Call>;
  readonly tokens: KnownTokens;
  readonly notices: Notices;
  /** The process that gets new requests. `undefined` while the program starts or restarts. */
  readonly target: Target | undefined;
  readonly isStopping: boolean;
  readonly log: UseLog | undefined;
  /** The agent's probe has the plain token in the head of HTTP/1, which this program would not understand. */
  readonly answersProbes: boolean;
  readonly hasServed: boolean;
  countUse(version: number, caller: Caller): void;
  closePorts(): void;
}

export interface Caller {
  readonly connection: Connection;
  readonly address: string;
  readonly userAgent: string;
}

/** A request without our secret. */
export interface OtherRequest {
  /** Empty if it has none that the proxy knows of. */
  readonly credential: string;
  /** What kept the proxy from looking everywhere. */
  readonly unread: string | undefined;
}

interface Admitted {
  readonly caller: Caller;
  readonly request: RequestText;
  readonly findings: readonly Finding[];
  readonly versions: readonly number[];
  /** The path needs no token. */
  readonly isExempt: boolean;
  /** It has only expired JWTs or signatures. Their refusal says nothing about the key, and only their success is a use. */
  readonly isExpired: boolean;
  readonly other: OtherRequest | undefined;
}

const BROKEN_CONNECTION: ReadonlySet<string | undefined> = new Set(['ECONNRESET', 'EPIPE']);

export class Call implements Watcher, Passage {
  readonly exchange: Exchange;
  readonly method: string;
  readonly url: string;
  readonly userAgent: string;
  readonly caller: Caller;
  readonly secretHeaders: readonly string[];
  onConnect: (() => void) | undefined;
  /** The process that the request was last sent to, and the caller's versions that were accepted then. */
  sentTo: Target | undefined;
  versions: readonly number[] = [];
  ranAtLastReport = false;
  readonly #proxy: ProxyState;
  readonly #admitted: Admitted;
  /** A request is sent again after a broken connection, but only once for each process. */
  #mayRetry = true;
  /** The process that has refused the request, and gets it again with the previous token. */
  #refusedBy: ProgramAnswers | undefined;

  constructor(proxy: ProxyState, exchange: Exchange, admitted: Admitted) {
    this.#proxy = proxy;
    this.#admitted = admitted;
    this.exchange = exchange;
    this.caller = admitted.caller;
    this.method = exchange.method;
    this.url = exchange.url;
    this.userAgent = admitted.caller.userAgent;
    this.secretHeaders = proxy.search.headers;
  }

  get isStream(): boolean {
    return this.exchange.isStream;
  }

  /** The gate then calls `pass`, at once or after a restart, or else `turnAway`. */
  start(): void {
    this.caller.connection.calls.add(this);
    this.exchange.onEnd(() => this.end());
    this.#proxy.gate.enter(this);
  }

  pass(onConnect?: () => void): void {
    this.onConnect = undefined;
    if (onConnect !== undefined) this.#leaveQueue(onConnect);
    const { plan, tokens, target } = this.#proxy;
    // A version may have been disabled while the request was held.
    this.versions = this.#admitted.versions.filter((version) => tokens.accepts(version));
    this.sentTo = target;
    if (target === undefined) this.turnAway();
    else if (this.versions.length > 0 || this.#admitted.isExempt || target.others !== undefined) this.#send(target);
    else refuse(plan, this.exchange);
  }

  turnAway(): void {
    this.exchange.fail(503, { 'Retry-After': '1' });
  }

  /**
   * A refusal has two possible causes: the program still uses its previous token, or the route has a login of its own.
   * If a route's first answer is a refusal, sending the request again with the previous token tells them apart.
   */
  repeatsAfter(status: number): boolean {
    const target = this.#evaluatedTarget();
    if (!isRefusal(status) || target === undefined || !this.#isRepeatable()) return false;
    const { answers, previous } = target;
    if (this.#refusedBy === answers || !this.#proxy.tokens.accepts(previous?.version)) return false;
    if (answers.hasKeptToken !== true && answers.routes.has(routeOf(this.method, this.url))) return false;
    this.#refusedBy = answers;
    this.#repeat();
    return true;
  }

  onStatus(status: number): void {
    const { other, isExpired, request } = this.#admitted;
    if (other !== undefined) this.#recordOther(other, status);
    if (isExpired && isSuccess(status)) for (const version of this.versions) this.#proxy.countUse(version, this.caller);
    // A program that checks bodies refuses as it does for any other fault in them.
    const isBodyRefused = Boolean(request.body) && this.#proxy.search.isPassive && (status === 400 || status === 500);
    const answers = this.#evaluatedTarget()?.answers;
    if (answers === undefined) return;
    if (this.#refusedBy === answers && status < 400) answers.hasKeptToken = true;
    else recordAnswer(answers, routeOf(this.method, this.url), isBodyRefused ? 401 : status);
  }

  onFailure(code: string | undefined): void {
    if (code?.startsWith('HPE_')) warnAbout(new RollcallError('run_response_malformed', { cause: code }));
    if (BROKEN_CONNECTION.has(code) && this.#mayRetry && this.#isRepeatable()) {
      // A restart has cut a long poll, or the program has closed an idle connection just as the request left.
      this.#mayRetry = false;
      this.#repeat();
    } else if (this.#proxy.isStopping) {
      if (code === 'ECONNREFUSED') this.#proxy.closePorts();
      // Load balancers retry after a broken connection, but not after 502.
      this.exchange.cut();
    } else if (this.#proxy.plan.ports[0].diversion && code === 'ECONNREFUSED') this.exchange.cut();
    else this.exchange.fail(502);
  }

  /** A stream would keep the process from stopping. Another request may be sent again to the next process. */
  onProcessStop(): void {
    this.#mayRetry = true;
    if (this.isStream) this.exchange.cut();
  }

  end(): void {
    const { connection } = this.caller;
    if (!connection.calls.delete(this)) return;
    this.exchange.abort();
    if (connection.closesWhenIdle && connection.calls.size === 0) connection.closeUplink();
    this.#proxy.gate.leave(this);
  }

  /** Held requests leave the queue in turn, so that they do not flood a program that has just started. */
  #leaveQueue(releaseNext: () => void): void {
    const { connection } = this.caller;
    // HTTP/2 needs one connection for any number of requests.
    connection.closesWhenIdle = this.exchange.carrier instanceof Socket;
    // A pipelined request waits for the one before it, which may be a long poll. The queue must not wait for that.
    const [first] = connection.calls;
    if (first === this) this.onConnect = releaseNext;
    else releaseNext();
  }

  #send(target: Target): void {
    const { request, findings } = this.#admitted;
    const needsPrevious = this.#refusedBy === target.answers || target.answers.hasKeptToken === true;
    const { token, version: own } = needsPrevious ? (target.previous ?? target) : target;
    // The program may still have a disabled version. With a wrong one, it gives its usual answer, such as a login page.
    const sent = replaceSecret(request, findings, (version) =>
      this.#proxy.tokens.accepts(version)
        ? { token, isNewer: !this.#isOlder(own, version) }
        : { token: WRONG_TOKEN, isNewer: false },
    );
    try {
      this.exchange.forward(sent, this.caller.connection.uplinkTo(target), this);
    } catch {
      this.exchange.fail(400);
    }
  }

  /** A pod learns the order of its versions from the agent. */
  #isOlder(one: number, other: number): boolean {
    const { log } = this.#proxy;
    return log ? (log.versions.get(one) ?? Number.NaN) < (log.versions.get(other) ?? Number.NaN) : one < other;
  }

  #recordOther({ credential, unread }: OtherRequest, status: number): void {
    const { notices } = this.#proxy;
    const caller = `${this.caller.address} ${this.userAgent.slice(0, limits.userAgentCharacters)}`.trim();
    this.sentTo?.others?.note({ caller, route: routeOf(this.method, this.url), credential }, status);
    if (this.exchange.isUpgrade ? status !== 101 : !isSuccess(status)) return;
    if (credential !== '') this.#proxy.log?.recordOtherUse();
    notices.hasOtherLogins ||= credential !== '';
    notices.unread ??= unread && `${unread} from ${this.caller.address}`;
  }

  /** A response shows whether the current process knows its token only if the request had it, and the path needs it. */
  #evaluatedTarget(): Target | undefined {
    const { isExempt, isExpired, findings } = this.#admitted;
    const isTelling =
      !isExempt && !isExpired && findings.length > 0 && this.versions.length > 0 && this.sentTo === this.#proxy.target;
    return isTelling ? this.sentTo : undefined;
  }

  #isRepeatable(): boolean {
    return (this.method === 'GET' || this.method === 'HEAD') && this.exchange.isUntouched;
  }

  #repeat(): void {
    setImmediate(() => this.#proxy.gate.repeat(this));
  }
}

export function refuse({ places }: ProxyPlan, exchange: Exchange): void {
  exchange.fail(401, { 'WWW-Authenticate': `${places.basicUser === undefined ? 'Bearer' : 'Basic'} realm="service"` });
}
