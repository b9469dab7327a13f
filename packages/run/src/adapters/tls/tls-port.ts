/**
 * One port of a front whose server terminates TLS itself. The front has no TLS settings of its own: it repeats each
 * caller's offer to the server, and gives the caller the server's answer. `tls/handshake.ts` says when it cannot.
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
  /** Where the front sends its own requests, and the server name that they have. */
  readonly to: Address;
  readonly name: string | undefined;
  /** Returns where a caller's connection was going. */
  readonly targetOf: (caller: CallerSocket) => Address;
  readonly keys: Pick<ServerKeys, 'find'>;
  /** Whether callers may reach the server unchecked, as they would while the front is down. */
  readonly mayBypass: () => boolean;
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
  readonly testIntervalMs?: number;
}

/** An offer for which the front cannot stand in for the server. */
interface Finding {
  readonly to: Address;
  readonly offer: Offer;
  readonly cause: string;
}

/** A property, because a session of HTTP/2 shows its socket only through a proxy object. */
const OFFER = Symbol('offer');
type Decrypted = CallerSocket & { readonly [OFFER]?: Offer; readonly alpnProtocol?: TLSSocket['alpnProtocol'] };

const HELLO_MS = 60_000;
const RETRY_MS = 100;
const TEST_INTERVAL_MS = 10_000;
const MAX_FINDINGS = 16;
/** A fatal alert of the type `handshake_failure`. */
const REFUSAL = Buffer.from([21, 3, 3, 0, 2, 2, 40]);

export class TlsPort implements ServerTls {
  /** For the front's own requests. */
  readonly to: Address;
  readonly #parts: TlsPortParts;
  readonly #ownOffer: Offer;
  readonly #answers: ServerAnswers;
  readonly #findings = new Map<string, Finding>();
  /** The callers that reach the server unchecked, each with the cause. */
  readonly #bypassing = new Map<Socket, string>();
  #reception: Reception | undefined;
  #held = 0;
  #nextTestMs = 0;

  constructor(parts: TlsPortParts) {
    this.#parts = parts;
    this.#ownOffer = { name: parts.name, protocols: HTTP_PROTOCOLS };
    this.to = this.#secure(parts.to, this.#ownOffer, (protocol) => protocol);
    this.#answers = new ServerAnswers(parts.keys, (server, offer) =>
      server.on('secureConnection', (socket) => this.#reception?.serve(Object.assign(socket, { [OFFER]: offer }))),
    );
  }

  get problem(): string | undefined {
    return this.#findings.values().next().value?.cause ?? this.#bypassing.values().next().value;
  }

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

  targetOf(caller: Decrypted): Address {
    const to = this.#parts.targetOf(caller);
    const offer = caller[OFFER];
    const agreed = caller.alpnProtocol || undefined;
    // A caller that has agreed on HTTP/2 can still send HTTP/1, and the server must expect what it gets.
    return offer === undefined ? to : this.#secure(to, offer, (protocol) => (agreed === 'h2' ? protocol : agreed));
  }

  poll(): void {
    const { to, mayBypass, testIntervalMs = TEST_INTERVAL_MS } = this.#parts;
    if (!mayBypass()) for (const caller of this.#bypassing.keys()) caller.destroy();
    if (performance.now() < this.#nextTestMs) return;
    this.#nextTestMs = performance.now() + testIntervalMs;
    // Without callers, this is also how the front learns of a renewed key while the file still contains it.
    for (const one of [{ to, offer: this.#ownOffer }, ...this.#findings.values()])
      this.#ask(one.to, one.offer).catch(warnAbout);
  }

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

  /** Holds a caller whose offer the server has never answered, for as long as the front holds requests. */
  async #awaitAnswer(caller: Socket, offer: Offer, { isHolding }: Reception): Promise<Answer> {
    const { targetOf, holdLimit, holdTimeoutMs } = this.#parts;
    // Other callers share the answer, so the server must not take this handshake for one of this caller.
    const { localAddress = '', remotePort = 0 } = caller;
    const to = targetOf({ localAddress, remoteAddress: localAddress, remotePort });
    for (const untilMs = performance.now() + holdTimeoutMs; ; ) {
      const wasHolding = isHolding();
      const answer = await this.#ask(to, offer);
      const mayWait = (wasHolding || isHolding()) && this.#held < holdLimit && performance.now() < untilMs;
      if (answer.kind !== 'silent' || !mayWait || caller.destroyed) return answer;
      this.#held += 1;
      await sleep(RETRY_MS);
      this.#held -= 1;
    }
  }

  /** Resolves to the server's answer, and records or clears the finding for this offer. */
  async #ask(to: Address, offer: Offer): Promise<Answer> {
    const answer = await this.#answers.get(to, offer);
    const id = JSON.stringify([to.text, offer]);
    const isOwnRefused = answer.kind === 'refused' && offer === this.#ownOffer;
    const reason = answer.kind === 'unsupported' ? answer.reason : isOwnRefused && 'refuses the TLS handshake';
    if (reason && (this.#findings.size < MAX_FINDINGS || this.#findings.has(id)))
      this.#findings.set(id, { to, offer, cause: describeFinding(offer, reason) });
    else if (answer.kind !== 'silent') this.#findings.delete(id);
    return answer;
  }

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

/** Reads a caller's first bytes, and leaves them to be read again. */
function awaitHello(caller: Socket, onHello: (hello: Exclude<Hello, 'incomplete'>) => void): void {
  let begun = Buffer.alloc(0);
  const giveUp = (): void => void caller.destroy();
  const timer = setTimeout(giveUp, HELLO_MS).unref();
  const onData = (chunk: Buffer): void => {
    begun = Buffer.concat([begun, chunk]);
    const hello = readHello(begun);
    if (hello === 'incomplete') return;
    clearTimeout(timer);
    caller.off('end', giveUp).off('data', onData).pause().unshift(begun);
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
