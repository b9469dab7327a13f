/**
 * Handles one port of a front (the proxy that receives a server's connections) whose server terminates TLS itself. The
 * front has no TLS settings of its own. It repeats each caller's "offer" (the content of the ClientHello) to the
 * server, and completes the caller's handshake with the server's choices, certificate and key.
 *
 * `tls/handshake.ts` decides when that is impossible. The front then reports a problem, and connects the caller
 * directly to the server if `mayBypass` allows it, or else refuses the caller.
 */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import type { Address, CallerSocket, Reception, ServerTls } from '../../plan.ts';
import { type Hello, readHello } from '../../tls/client-hello.ts';
import { HTTP_PROTOCOLS, type Offer } from '../../tls/offer.ts';
import type { ServerKeys } from '../../tls/server-keys.ts';
import { dial } from '../system/dial.ts';
import { warnAbout } from '../system/log.ts';
import { connectTrusted } from './connect-tls.ts';
import { type Answer, ServerAnswers } from './server-answers.ts';

export interface TlsPortParts {
  /** The address to which the front sends its own requests. */
  readonly to: Address;
  /** The TLS server name of the front's own requests. */
  readonly name: string | undefined;
  /** Returns the original destination of a caller's connection. */
  readonly targetOf: (caller: CallerSocket) => Address;
  readonly keys: Pick<ServerKeys, 'find'>;
  /** Whether callers may reach the server unchecked, as they would while the front is down. */
  readonly mayBypass: () => boolean;
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
  readonly testIntervalMs?: number;
}

/** An offer for which the front cannot complete the handshake in the server's place. */
interface Finding {
  readonly to: Address;
  readonly offer: Offer;
  readonly cause: string;
}

/**
 * Stores the offer on a socket. It is a property, because an HTTP/2 session exposes its socket only through a proxy.
 */
const OFFER = Symbol('offer');
type Decrypted = CallerSocket & { readonly [OFFER]?: Offer; readonly alpnProtocol?: TLSSocket['alpnProtocol'] };

/** How long a caller may take to send its complete ClientHello. */
const HELLO_MS = 60_000;
const RETRY_MS = 100;
const TEST_INTERVAL_MS = 10_000;
const MAX_FINDINGS = 16;
/** A fatal alert of the type `handshake_failure`. */
const REFUSAL = Buffer.from([21, 3, 3, 0, 2, 2, 40]);

/** Implements `ServerTls` for one port. */
export class TlsPort implements ServerTls {
  /** The server's address for the front's own requests, which use TLS. */
  readonly to: Address;
  readonly #parts: TlsPortParts;
  readonly #ownOffer: Offer;
  readonly #answers: ServerAnswers;
  readonly #findings = new Map<string, Finding>();
  /** The callers that are connected directly to the server, unchecked, each with the reason. */
  readonly #bypassing = new Map<Socket, string>();
  #reception: Reception | undefined;
  #heldCount = 0;
  #nextTestMs = 0;

  constructor(parts: TlsPortParts) {
    this.#parts = parts;
    this.#ownOffer = { name: parts.name, protocols: HTTP_PROTOCOLS };
    this.to = this.#secure(parts.to, this.#ownOffer, (protocol) => protocol);
    this.#answers = new ServerAnswers(parts.keys, (server, offer) =>
      server.on('secureConnection', (socket) => this.#reception?.serve(Object.assign(socket, { [OFFER]: offer }))),
    );
  }

  /** The reason why the front cannot serve some callers itself, or `undefined` if there is none. */
  get problem(): string | undefined {
    return this.#findings.values().next().value?.cause ?? this.#bypassing.values().next().value;
  }

  /**
   * Reads a new connection's first bytes, and then handles its handshake. Plain HTTP is passed to `reception`
   * unchanged, and an unusable ClientHello is refused.
   */
  accept(caller: Socket, reception: Reception): void {
    this.#reception = reception;
    caller.on('error', () => undefined);
    awaitHello(caller, (hello) => {
      if (hello === 'plain') reception.serve(caller);
      else if (hello === 'unusable') refuse(caller);
      else
        this.#answer(caller, hello, reception).catch((error: unknown) => {
          caller.destroy();
          warnAbout(error);
        });
    });
  }

  /** Returns the address for this caller's requests. If the caller uses TLS, the address repeats the caller's offer. */
  targetOf(caller: Decrypted): Address {
    const to = this.#parts.targetOf(caller);
    const offer = caller[OFFER];
    const agreed = caller.alpnProtocol || undefined;
    // A caller that negotiated HTTP/2 can still send HTTP/1, so negotiate the protocol that the server will receive.
    return offer === undefined ? to : this.#secure(to, offer, (protocol) => (agreed === 'h2' ? protocol : agreed));
  }

  /**
   * Disconnects the callers that bypass the front once that is no longer allowed. Every 10 seconds by default, it also
   * tests the server with the front's own offer and with each offer that had a problem.
   */
  poll(): void {
    const { to, mayBypass, testIntervalMs = TEST_INTERVAL_MS } = this.#parts;
    if (!mayBypass()) for (const caller of this.#bypassing.keys()) caller.destroy();
    if (performance.now() < this.#nextTestMs) return;
    this.#nextTestMs = performance.now() + testIntervalMs;
    // Without callers, this test is also how the front learns of a renewed key while the key file still contains it.
    for (const one of [{ to, offer: this.#ownOffer }, ...this.#findings.values()])
      this.#ask(one.to, one.offer).catch(warnAbout);
  }

  /** Completes, passes through or refuses the caller's handshake, depending on the server's answer to the offer. */
  async #answer(caller: Socket, offer: Offer, reception: Reception): Promise<void> {
    const { targetOf, mayBypass } = this.#parts;
    const answer = await this.#awaitAnswer(caller, offer, reception);
    if (caller.destroyed) return;
    if (answer.kind === 'terminate') answer.server.emit('connection', caller);
    else if (answer.kind === 'challenge') passThrough(caller, targetOf(caller));
    else if (answer.kind === 'unsupported' && mayBypass()) {
      this.#bypassing.set(caller, describeFinding(offer, answer.reason));
      passThrough(
        caller.once('close', () => this.#bypassing.delete(caller)),
        targetOf(caller),
      );
    } else if (answer.kind === 'silent') caller.destroy();
    else refuse(caller);
  }

  /**
   * Resolves to the server's answer to the offer. If the server is silent and has never answered this offer, it retries
   * for as long as the front is holding requests, within the hold limit and the hold timeout.
   */
  async #awaitAnswer(caller: Socket, offer: Offer, { isHolding }: Reception): Promise<Answer> {
    const { targetOf, holdLimit, holdTimeoutMs } = this.#parts;
    // Other callers share the answer, so the server must not attribute this handshake to this caller's address.
    const { localAddress = '', remotePort = 0 } = caller;
    const to = targetOf({ localAddress, remoteAddress: localAddress, remotePort });
    for (const untilMs = performance.now() + holdTimeoutMs; ; ) {
      const wasHolding = isHolding();
      const answer = await this.#ask(to, offer);
      const mayWait = (wasHolding || isHolding()) && this.#heldCount < holdLimit && performance.now() < untilMs;
      if (answer.kind !== 'silent' || !mayWait || caller.destroyed) return answer;
      this.#heldCount += 1;
      await sleep(RETRY_MS);
      this.#heldCount -= 1;
    }
  }

  /** Resolves to the server's answer, and records or clears the finding for this offer. */
  async #ask(to: Address, offer: Offer): Promise<Answer> {
    const answer = await this.#answers.get(to, offer);
    const id = JSON.stringify([to.text, offer]);
    const isOwnRefused = answer.kind === 'refused' && offer === this.#ownOffer;
    const reason = answer.kind === 'unsupported' ? answer.reason : isOwnRefused && 'refuses the TLS handshake';
    const hasRoom = this.#findings.size < MAX_FINDINGS || this.#findings.has(id);
    if (reason && hasRoom) this.#findings.set(id, { to, offer, cause: describeFinding(offer, reason) });
    else if (answer.kind !== 'silent') this.#findings.delete(id);
    return answer;
  }

  /** Returns `to` with a TLS connector that trusts only a certificate whose private key the front has. */
  #secure(to: Address, offer: Offer, choose: (protocol: string) => string | undefined): Address {
    const isTrusted: Parameters<typeof connectTrusted>[3] = (one) => this.#parts.keys.find(one) !== undefined;
    const connect = (protocol: string): Socket => connectTrusted(to, offer, choose(protocol), isTrusted);
    return { ...to, tls: { name: offer.name, connect } };
  }
}

function describeFinding({ name }: Offer, reason: string): string {
  const callers =
    name === undefined ? 'without a server name' : `for ${name.replaceAll(/[^\w.-]/g, '?').slice(0, 253)}`;
  return `${callers}, it ${reason}`;
}

/**
 * Reads a caller's first bytes until they can be classified, puts them back to be read again, and calls `onHello`.
 * Destroys the connection if the caller closes it first, or takes longer than `HELLO_MS`.
 */
function awaitHello(caller: Socket, onHello: (hello: Exclude<Hello, 'incomplete'>) => void): void {
  let received = Buffer.alloc(0);
  const giveUp = (): void => void caller.destroy();
  const timer = setTimeout(giveUp, HELLO_MS).unref();
  const onData = (chunk: Buffer): void => {
    received = Buffer.concat([received, chunk]);
    const hello = readHello(received);
    if (hello === 'incomplete') return;
    clearTimeout(timer);
    caller.off('end', giveUp).off('data', onData).pause().unshift(received);
    onHello(hello);
  };
  caller
    .on('end', giveUp)
    .on('data', onData)
    .once('close', () => clearTimeout(timer));
}

function refuse(caller: Socket): void {
  caller.resume().end(REFUSAL, () => caller.destroy());
}

/** Connects a caller with the server, which then terminates TLS itself. */
function passThrough(caller: Socket, to: Address): void {
  const server = dial(to, { allowHalfOpen: true }).setNoDelay();
  server.on('error', () => undefined).once('close', () => caller.destroySoon());
  caller.once('close', () => server.destroySoon());
  caller.pipe(server).pipe(caller);
}
