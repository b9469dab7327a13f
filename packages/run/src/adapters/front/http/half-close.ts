/**
 * A caller that has closed only its sending side still waits for its answer. One that has gone sends the same FIN, but
 * answers any data with a reset. Every response begins with the same bytes, so these are sent ahead to tell the two apart.
 */
import type { Socket } from 'node:net';
import { InFlight } from '../../../proxy/in-flight.ts';

export interface Answering {
  /** The next bytes on the connection will be the head of a response. */
  readonly isBeforeHead: boolean;
  /** Closes the sending side toward the program, if the whole request has left. */
  passEnd(): void;
  onEnd(listener: () => void): void;
}

const STATUS_LINE = 'HTTP/1.1 ';
const CHECK_MS = 250;
const CHECKS_TO_SECOND_BYTE = 4;

/** For one connection of HTTP/1. It destroys the socket once a reset shows that the caller has gone. */
export class HalfClose {
  readonly #socket: Socket;
  /** Pipelined requests are answered in this order. */
  readonly #unanswered = new InFlight<Answering>();
  /** How many bytes of the next head the caller already has. */
  #ahead = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.allowHalfOpen = true;
    socket.once('end', () => this.#watch());
  }

  add(exchange: Answering): void {
    this.#unanswered.add(exchange);
    exchange.onEnd(() => this.#unanswered.delete(exchange));
  }

  #watch(): void {
    const socket = this.#socket;
    const [first] = this.#unanswered;
    if (first === undefined || socket.destroyed) return;
    const write = this.#skipWhatIsAhead();
    // The reset may also be the answer to one of TCP's keepalives.
    const check = (): void => void (socket.writable && isReset(socket) && socket.destroy());
    // Nothing can be added to a body, so the program decides what the FIN means, as it would without the proxy.
    const isLate = !first.isBeforeHead;
    let checks = 0;
    let nextByteAt = 0;
    const poll = (): void => {
      const [current] = this.#unanswered;
      if (isLate && current === first && this.#unanswered.size === 1) first.passEnd();
      if (checks >= nextByteAt && current?.isBeforeHead && this.#ahead < STATUS_LINE.length && socket.writable) {
        nextByteAt = Math.max(2 * checks, CHECKS_TO_SECOND_BYTE);
        this.#ahead += 1;
        write(STATUS_LINE.charAt(this.#ahead - 1), check);
      } else check();
      checks += 1;
    };
    const timer = setInterval(poll, CHECK_MS).unref();
    socket.once('close', () => clearInterval(timer));
    poll();
  }

  /** Node writes each head itself, in one piece. Returns a function that writes past this filter. */
  #skipWhatIsAhead(): (text: string, done?: () => void) => boolean {
    const socket = this.#socket;
    const write = socket.write.bind(socket) as (chunk: string | Uint8Array, ...rest: unknown[]) => boolean;
    socket.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      const skipped = Math.min(this.#ahead, chunk.length);
      this.#ahead -= skipped;
      return write(typeof chunk === 'string' ? chunk.slice(skipped) : chunk.subarray(skipped), ...rest);
    };
    return write;
  }
}

/** Node stops reading at a FIN, and so misses a reset. The kernel then has no peer, but `remoteAddress` is cached. */
function isReset(socket: Socket): boolean {
  const { _handle: handle } = socket as { _handle?: { getpeername?(address: object): number } | null };
  return (handle?.getpeername?.({}) ?? 0) !== 0;
}
