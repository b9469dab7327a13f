/** Reads a request as far as the secret may be in it, counts its caller, and starts a `Call` or refuses it. */
import type { Clock } from '@rollcall/core/ports';
import { type CallerAddress, createCallerAddress } from '@rollcall/protocol/internal/network';
import { findMisplaced } from '../../places/misplaced.ts';
import { firstHeader, headerValues, type RequestText } from '../../places/place.ts';
import type { Found } from '../../places/search.ts';
import { readHead, withOrigin, withoutHeader } from '../../proxy/headers.ts';
import { Call, type Caller, type ProxyState, refuse } from './call.ts';
import type { Connection } from './connection.ts';
import type { Exchange } from './http/exchange.ts';
import { BODY_BYTES, BodyReader } from './http/read-body.ts';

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
    const headers = plan.sharesPort
      ? withOrigin(own, {
          address,
          isEncrypted: plan.tls !== undefined,
          isRelayed: this.#callerAddress.isProxy(connection.address),
        })
      : own;
    if (exchange.isUpgrade && search.hasBodyFields) this.#admit(exchange, caller, { url, headers }, 'a WebSocket');
    else if (body === undefined) this.#admit(exchange, caller, { url, headers, body: '' });
    else if (!search.needsBody(headers)) this.#admit(exchange, caller, { url, headers });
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
    const free = this.#bodies.read(stream, (body) => {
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

  /** `unread` says what kept the proxy from looking everywhere. */
  #admit(exchange: Exchange, caller: Caller, request: RequestText, unread?: string): void {
    const proxy = this.#proxy;
    const { plan, tokens } = proxy;
    const found = proxy.search.find(request, tokens);
    const findings = found.isAmbiguous && !plan.sharesPort ? [] : found.findings;
    const versions: number[] = [];
    for (const { proof } of findings) if (!versions.includes(proof.version)) versions.push(proof.version);
    for (const version of versions) proxy.countUse(version, caller);

    const isExempt = plan.exemptPaths.some((path) => request.url === path || request.url.startsWith(`${path}?`));
    const isStranger = versions.length === 0 && !isExempt && !caller.userAgent.startsWith('rollcall-probe/');
    const credential = isStranger ? this.#noteStranger(caller, request, found) : undefined;
    if (isExempt || plan.sharesPort || versions.some((version) => tokens.accepts(version))) {
      const other = credential === undefined ? undefined : { credential, unread };
      new Call(proxy, exchange, { caller, request, findings, versions, isExempt, other }).start();
    } else if (unread === LARGE_BODY) exchange.fail(413);
    else refuse(plan, exchange);
  }

  /** Returns the caller's own credential, which may be empty, unless it has ours in another place. */
  #noteStranger(caller: Caller, request: RequestText, { others }: Found): string | undefined {
    const { plan, tokens, notices } = this.#proxy;
    const misplaced = findMisplaced(request, tokens);
    if (misplaced !== undefined) {
      notices.noteMisplaced(misplaced.place, this.#clock.monotonic());
      if (plan.sharesPort) this.#proxy.countUse(misplaced.version, caller);
      return undefined;
    }
    const read = (name: string): string =>
      headerValues(request.headers, name)
        .map(([value]) => value)
        .join();
    const credential = [...new Set(others)].join('') || read('authorization') || read('cookie');
    if (plan.sharesPort) return credential;
    if (credential !== '') notices.declined ??= `another credential from ${caller.address}`;
    else if (read('access-control-request-method') !== '') notices.declined ??= `a preflight from ${caller.address}`;
    return credential;
  }
}
