/** Reads a request as far as the secret may be in it, counts its caller, and starts a `Call` or refuses it. */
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

export const PROBE_AGENT = 'rollcall-probe';
const LARGE_BODY = 'a body that was too large or too slow';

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

  #admit(exchange: Exchange, caller: Caller, request: RequestText, unread?: string): void {
    const proxy = this.#proxy;
    const { plan, tokens } = proxy;
    const found = proxy.search.find(request, tokens);
    const findings = found.isAmbiguous && !plan.sharesPort ? [] : found.findings;
    const isExempt = plan.exemptPaths.some((path) => request.url === path || request.url.startsWith(`${path}?`));
    const isStranger = findings.length === 0 && !isExempt && !caller.userAgent.startsWith(PROBE_AGENT);
    const misplaced = isStranger ? this.#findMisplaced(request) : undefined;
    const proofs = misplaced && plan.sharesPort ? [misplaced] : findings.map(({ proof }) => proof);
    const versions = neededVersions(proofs, tokens, proxy.target?.version);
    const isExpired = proofs.every((proof) => this.#isExpired(proof));
    if (!isExpired) for (const version of versions) proxy.countUse(version, caller);

    const other =
      isStranger && misplaced === undefined ? this.#describeOther(caller, request, found, unread) : undefined;
    if (isExempt || plan.sharesPort || versions.some((version) => tokens.accepts(version)))
      new Call(proxy, exchange, { caller, request, findings, versions, isExempt, isExpired, other }).start();
    else if (unread === LARGE_BODY) exchange.fail(413);
    // Nothing proves who sent it, so the program must not get it.
    else if (isSslCheck(plan.places, request)) exchange.acknowledge();
    else refuse(plan, exchange);
  }

  #isExpired({ untilMs }: Proof): boolean {
    return untilMs !== undefined && untilMs < this.#clock.now();
  }

  #findMisplaced(request: RequestText): Proof | undefined {
    const { tokens, search, notices } = this.#proxy;
    const found = findMisplaced(request, tokens, search.form);
    if (found === undefined || this.#isExpired(found.proof)) return undefined;
    if (tokens.accepts(found.proof.version)) notices.recordMisplaced(found.place, this.#clock.monotonic());
    return found.proof;
  }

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
    // Such as a browser's WebSocket with a session, where only the login form has the secret.
    if (credential !== '' && !search.isPassive && !search.isSigned(headers)) return { credential, unread: undefined };
    const isSkipped = search.hasBodyFields && body === undefined && credential === '';
    return { credential, unread: unread ?? (isSkipped ? 'a body of another type' : undefined) };
  }
}
