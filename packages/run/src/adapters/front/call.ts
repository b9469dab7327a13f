/**
 * The life cycle of one request that the token-checking proxy of `--listen` has admitted. The request enters the gate,
 * which holds it while the program restarts. It is then forwarded with the program's own token in place of the
 * caller's, and the response's status is recorded as evidence of whether the program accepts that token. A GET or HEAD
 * without a body may be sent again, after a broken connection or with the program's previous token.
 *
 * On a shared port, requests without the secret are forwarded too, because the program has other kinds of login.
 */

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

/** The parts of the proxy that a call uses. The tokens and the target can change while the call is held or running. */
export interface ProxyState {
  readonly plan: ProxyPlan;
  readonly search: Search;
  readonly gate: Gate<Call>;
  readonly tokens: KnownTokens;
  readonly notices: Notices;
  /** The process that receives new requests. `undefined` while the program starts or restarts. */
  readonly target: Target | undefined;
  readonly isStopping: boolean;
  readonly log: UseLog | undefined;
  /**
   * The proxy must answer the agent's probes itself. A probe sends the plain token in an HTTP/1 request, which this
   * program would not understand.
   */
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

/** A request that does not contain the secret that the proxy checks. */
export interface OtherRequest {
  /** The request's other credential. Empty if it has none that the proxy recognizes. */
  readonly credential: string;
  /** What prevented the proxy from searching the whole request for the secret, such as a compressed body. */
  readonly unread: string | undefined;
}

/** What `Admission` has found out about a request. */
interface Admitted {
  readonly caller: Caller;
  readonly request: RequestText;
  /** Where the request contains the secret. */
  readonly findings: readonly Finding[];
  readonly versions: readonly number[];
  /** The path needs no token. */
  readonly isExempt: boolean;
  /**
   * The request contains only expired JWTs or signatures. Its refusal says nothing about the key, and it counts as a
   * use only if it succeeds.
   */
  readonly isExpired: boolean;
  readonly other: OtherRequest | undefined;
}

const BROKEN_CONNECTION: ReadonlySet<string | undefined> = new Set(['ECONNRESET', 'EPIPE']);

/** One admitted request, from its arrival at the gate until its response has finished. */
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
  /** Identifies the process that has refused the request, and that receives it again with the previous token. */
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

  /**
   * Enters the gate, which then calls `pass`, immediately or after a restart, or else `turnAway`. A pipelined request
   * first waits for the previous response, and never enters if its caller disconnects meanwhile.
   */
  start(): void {
    this.caller.connection.calls.add(this);
    this.exchange.onEnd(() => this.end());
    // A pipelined request must not overtake one that is sent again, because its response would block the connection.
    this.exchange.whenAnswerable(() => this.#proxy.gate.enter(this));
  }

  /**
   * Forwards the request to the current process. Responds with 503 if there is none, and with 401 if the request needs
   * a token and none of its versions is still accepted. `onConnect` releases the next held request.
   */
  pass(onConnect?: () => void): void {
    this.onConnect = onConnect;
    const wasHeld = onConnect !== undefined;
    // HTTP/2 needs only one connection for any number of requests, so that connection can stay open.
    if (wasHeld) this.caller.connection.closesWhenIdle = this.exchange.carrier instanceof Socket;
    const { plan, tokens, target } = this.#proxy;
    // A version may have been disabled while the request was held.
    this.versions = this.#admitted.versions.filter((version) => tokens.accepts(version));
    this.sentTo = target;
    if (target === undefined) this.turnAway();
    else if (this.versions.length > 0 || this.#admitted.isExempt || target.others !== undefined) this.#send(target);
    else refuse(plan, this.exchange);
  }

  /** Responds with 503, and asks the caller to retry in a second. */
  turnAway(): void {
    this.exchange.fail(503, { 'Retry-After': '1' });
  }

  /**
   * Returns true, and sends the request again with the previous token, if that can explain a refusal. A refusal has two
   * possible causes: the program still uses its previous token, or the route has a login of its own. If the first
   * response on a route is a refusal, the second attempt distinguishes the two.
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

  /** Records the status of the program's response, as evidence of whether the program accepts its token. */
  onStatus(status: number): void {
    const { other, isExpired, request } = this.#admitted;
    if (other !== undefined) this.#recordOther(other, status);
    if (isExpired && isSuccess(status)) for (const version of this.versions) this.#proxy.countUse(version, this.caller);
    // A program that verifies signed bodies may respond to a wrong key as it does to any other fault in the body.
    const isBodyRefused = Boolean(request.body) && this.#proxy.search.isPassive && (status === 400 || status === 500);
    const answers = this.#evaluatedTarget()?.answers;
    if (answers === undefined) return;
    if (this.#refusedBy === answers && status < 400) answers.hasKeptToken = true;
    else recordAnswer(answers, routeOf(this.method, this.url), isBodyRefused ? 401 : status);
  }

  /** Handles a failed connection to the program: sends the request again, cuts the connection, or responds with 502. */
  onFailure(code: string | undefined): void {
    if (code?.startsWith('HPE_')) warnAbout(new RollcallError('run_response_malformed', { cause: code }));
    if (BROKEN_CONNECTION.has(code) && this.#mayRetry && this.#isRepeatable()) {
      // A restart has cut a long poll, or the program has closed an idle connection just as the request was sent.
      this.#mayRetry = false;
      this.#repeat();
    } else if (this.#proxy.isStopping) {
      if (code === 'ECONNREFUSED') this.#proxy.closePorts();
      // Load balancers retry after a broken connection, but not after 502.
      this.exchange.cut();
    } else if (this.#proxy.plan.ports[0].diversion && code === 'ECONNREFUSED') this.exchange.cut();
    else this.exchange.fail(502);
  }

  /**
   * Prepares for the stop of the request's process. It cuts a stream, which would keep the process from stopping. Any
   * other request may be sent again to the next process.
   */
  onProcessStop(): void {
    this.#mayRetry = true;
    if (this.isStream) this.exchange.cut();
  }

  /** Releases the call's resources, and leaves the gate. Repeated calls do nothing. */
  end(): void {
    const { connection } = this.caller;
    if (!connection.calls.delete(this)) return;
    this.exchange.abort();
    if (connection.closesWhenIdle && connection.calls.size === 0) connection.closeUplink();
    this.#proxy.gate.leave(this);
  }

  #send(target: Target): void {
    const { request, findings } = this.#admitted;
    const needsPrevious = this.#refusedBy === target.answers || target.answers.hasKeptToken === true;
    const { token, version: own } = needsPrevious ? (target.previous ?? target) : target;
    // Replace a disabled version with a wrong token, because the program may still accept the disabled one. The program
    // then gives its usual response, such as a login page.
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

  /** Returns whether version `one` is older than `other`. A pod learns the order of its versions from the agent. */
  #isOlder(one: number, other: number): boolean {
    const { log } = this.#proxy;
    return log ? (log.versions.get(one) ?? Number.NaN) < (log.versions.get(other) ?? Number.NaN) : one < other;
  }

  /** Records the response to a request without the secret, to detect callers that a rotation could lock out. */
  #recordOther({ credential, unread }: OtherRequest, status: number): void {
    const { notices } = this.#proxy;
    const caller = `${this.caller.address} ${this.userAgent.slice(0, limits.userAgentCharacters)}`.trim();
    this.sentTo?.others?.note({ caller, route: routeOf(this.method, this.url), credential }, status);
    if (this.exchange.isUpgrade ? status !== 101 : !isSuccess(status)) return;
    if (credential !== '') this.#proxy.log?.recordOtherUse();
    notices.hasOtherLogins ||= credential !== '';
    notices.unread ??= unread && `${unread} from ${this.caller.address}`;
  }

  /**
   * Returns the current process if this request's response shows whether that process accepts its token, and otherwise
   * `undefined`. That requires a request with an accepted token, to a path that needs one.
   */
  #evaluatedTarget(): Target | undefined {
    const { isExempt, isExpired, findings } = this.#admitted;
    const isEvidence =
      !isExempt && !isExpired && findings.length > 0 && this.versions.length > 0 && this.sentTo === this.#proxy.target;
    return isEvidence ? this.sentTo : undefined;
  }

  #isRepeatable(): boolean {
    return (this.method === 'GET' || this.method === 'HEAD') && this.exchange.isUntouched;
  }

  #repeat(): void {
    setImmediate(() => this.#proxy.gate.repeat(this));
  }
}

/** Responds with 401 and the matching `WWW-Authenticate` challenge. */
export function refuse({ places }: ProxyPlan, exchange: Exchange): void {
  exchange.fail(401, { 'WWW-Authenticate': `${places.basicUser === undefined ? 'Bearer' : 'Basic'} realm="service"` });
}
