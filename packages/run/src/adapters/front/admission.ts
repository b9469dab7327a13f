/**
 * The first stage of the token-checking proxy of `--listen`. It reads as much of a request as may contain the secret,
 * counts the caller's use of a version for the agent, and then either starts a `Call`, which forwards the request, or
 * refuses it. A request is forwarded if it has an accepted version, if its path is exempt, or if the port is shared
 * with callers that have other credentials.
 */
import type { Clock } from '@rollcall/core/ports';
import { type CallerAddress, createCallerAddress } from '@rollcall/protocol/internal/network';
import { findMisplaced } from '../../places/misplaced.ts';
import { neededVersions } from '../../places/needed-versions.ts';
import { firstHeader, headerValues, type Proof, type RequestText } from '../../places/place.ts';
import type { Found } from '../../places/search.ts';
import { isSslCheck, mayBeSslCheck } from '../../places/slack-ssl-check.ts';
import { readHead, withOrigin, withoutHeader } from '../../proxy/headers.ts';
import { Call, type Caller, type OtherRequest, type ProxyState, refuse } from './call.ts';
import type { Connection } from './connection.ts';
import type { Exchange } from './http/exchange.ts';
import { BODY_BYTES, BodyReader } from './http/read-body.ts';

/** The start of the `User-Agent` of the agent's probes, which are test requests. */
export const PROBE_AGENT = 'rollcall-probe';
const LARGE_BODY = 'a body that was too large or too slow';

/** Decides for each request of one proxy whether it is forwarded. */
export class Admission {
  readonly #proxy: ProxyState;
  readonly #clock: Clock;
  readonly #callerAddress: CallerAddress;
  readonly #bodies = new BodyReader();

  constructor(proxy: ProxyState, clock: Clock) {
    this.#proxy = proxy;
    this.#clock = clock;
    this.#callerAddress = createCallerAddress(proxy.plan.trustedProxies);
  }

  /** Handles a new request. If the secret may be in the body, it reads the body before it decides. */
  receive(exchange: Exchange, connection: Connection): void {
    const { plan, search } = this.#proxy;
    const { url, body } = exchange;
    const { forwardedFor, userAgent, headers: own } = readHead(exchange.rawHeaders, search.headers);
    const address = forwardedFor === '' ? connection.address : this.#callerAddress.of(connection.address, forwardedFor);
    const caller = { connection, address, userAgent };
    const hidesCaller = plan.sharesPort && plan.ports[0].diversion === undefined;
    const headers = hidesCaller
      ? withOrigin(own, {
          address,
          isEncrypted: plan.tls !== undefined,
          isRelayed: this.#callerAddress.isProxy(connection.address),
        })
      : own;
    const needsBody = (): boolean =>
      search.needsBody(headers) || (!plan.sharesPort && mayBeSslCheck(plan.places, headers));
    if (exchange.isUpgrade && search.hasBodyFields) this.#admit(exchange, caller, { url, headers }, 'a WebSocket');
    else if (body === undefined) this.#admit(exchange, caller, { url, headers, body: '' });
    else if (!needsBody()) this.#admit(exchange, caller, { url, headers });
    else if (Number(firstHeader(headers, 'content-length')) > BODY_BYTES)
      this.#admit(exchange, caller, { url, headers }, LARGE_BODY);
    else this.#readBody(exchange, body, caller, headers);
  }

  /** Buffers the body and then decides. Responds with 503 if the memory for buffered bodies is used up. */
  #readBody(
    exchange: Exchange,
    stream: NonNullable<Exchange['body']>,
    caller: Caller,
    headers: readonly string[],
  ): void {
    const isCompressed =
      !this.#proxy.search.isSigned(headers) &&
      /gzip|deflate|br|zstd/i.test(firstHeader(headers, 'content-encoding') ?? '');
    if (firstHeader(headers, 'expect') !== undefined) exchange.askForBody();
    const free = this.#bodies.read(stream, (body, isFull) => {
      if (isFull) return exchange.fail(503, { 'Retry-After': '1' });
      const request = { url: exchange.url, headers: withoutHeader(headers, 'expect'), body };
      this.#admit(
        exchange,
        caller,
        request,
        body === undefined ? LARGE_BODY : isCompressed ? 'a compressed body' : undefined,
      );
    });
    const { readings } = caller.connection;
    readings.add(free);
    exchange.onEnd(() => readings.delete(free) && free());
  }

  /**
   * Counts the request's versions, and forwards or refuses it. `unread` describes a part that could not be searched.
   */
  #admit(exchange: Exchange, caller: Caller, request: RequestText, unread?: string): void {
    const proxy = this.#proxy;
    const { plan, tokens } = proxy;
    const found = proxy.search.find(request, tokens);
    const findings = found.isAmbiguous && !plan.sharesPort ? [] : found.findings;
    const isExempt = plan.exemptPaths.some((path) => request.url === path || request.url.startsWith(`${path}?`));
    const lacksSecret = findings.length === 0 && !isExempt && !caller.userAgent.startsWith(PROBE_AGENT);
    const misplaced = lacksSecret ? this.#findMisplaced(request) : undefined;
    const proofs = misplaced && plan.sharesPort ? [misplaced] : findings.map(({ proof }) => proof);
    const versions = neededVersions(proofs, tokens, proxy.target?.version);
    const isExpired = proofs.every((proof) => this.#isExpired(proof));
    if (!isExpired) for (const version of versions) proxy.countUse(version, caller);

    const other =
      lacksSecret && misplaced === undefined ? this.#describeOther(caller, request, found, unread) : undefined;
    if (isExempt || plan.sharesPort || versions.some((version) => tokens.accepts(version)))
      new Call(proxy, exchange, { caller, request, findings, versions, isExempt, isExpired, other }).start();
    else if (unread === LARGE_BODY) exchange.fail(413);
    // Nothing proves who sent Slack's SSL check, so the proxy responds itself, and the program never receives it.
    else if (isSslCheck(plan.places, request)) exchange.acknowledge();
    else refuse(plan, exchange);
  }

  #isExpired({ untilMs }: Proof): boolean {
    return untilMs !== undefined && untilMs < this.#clock.now();
  }

  /**
   * Searches for the secret outside the configured locations. Returns the match, and records it for a warning if its
   * version is accepted. Returns `undefined` if there is no match, or only an expired one.
   */
  #findMisplaced(request: RequestText): Proof | undefined {
    const { tokens, search, notices } = this.#proxy;
    const found = findMisplaced(request, tokens, search.form);
    if (found === undefined || this.#isExpired(found.proof)) return undefined;
    if (tokens.accepts(found.proof.version)) notices.recordMisplaced(found.place, this.#clock.monotonic());
    return found.proof;
  }

  /**
   * Describes a request without the secret. If the port is not shared, it also records that the proxy is about to
   * refuse another credential or a CORS preflight.
   */
  #describeOther(
    { address }: Caller,
    { headers, body }: RequestText,
    { others }: Found,
    unread?: string,
  ): OtherRequest {
    const { plan, search, notices } = this.#proxy;
    const read = (name: string): string =>
      headerValues(headers, name)
        .map(([value]) => value)
        .join();
    const credential = [...new Set(others)].join('') || read('authorization') || read('cookie');
    if (!plan.sharesPort && (credential || read('access-control-request-method')))
      notices.recordDeclined(
        `${credential ? 'another credential' : 'a preflight'} from ${address}`,
        this.#clock.monotonic(),
      );
    // A request with another credential, such as a browser's WebSocket with a session cookie, is assumed not to hide
    // the secret in an unread part. Only the login form contains the secret then.
    if (credential !== '' && !search.isPassive && !search.isSigned(headers)) return { credential, unread: undefined };
    const isSkipped = search.hasBodyFields && body === undefined && credential === '';
    return { credential, unread: unread ?? (isSkipped ? 'a body of another type' : undefined) };
  }
}
