/**
 * Observes both directions of a TCP connection, and pairs its requests and responses for as long as it carries HTTP/1.
 * A front (the proxy that holds a program's connections during a restart) uses this to find the moments between
 * requests, at which it can safely move or close the connection.
 */
import { type Head, MessageReader } from './http-framing.ts';

/**
 * The state of a connection.
 * - `unknown`: no request has begun, or the connection can no longer be followed as HTTP/1.
 * - `running`: a request or its response is incomplete.
 * - `streaming`: the response consists of server-sent events, and may never end.
 * - `idle`: every request has received its complete response.
 * - `done`: like `idle`, but no further request may follow on this connection.
 */
export type HttpState = 'unknown' | 'running' | 'streaming' | 'idle' | 'done';

const REQUEST_LINE = /^(?<method>[A-Z_-]+) [^ ]+ HTTP\/1\.(?<minor>[01])$/;
const STATUS_LINE = /^HTTP\/1\.(?<minor>[01]) (?<status>\d{3})(?: |$)/;
/** Limits the memory for a caller that pipelines requests. Beyond it, the state becomes `unknown`. */
const MAX_UNANSWERED = 1_024;

/** Tracks one connection. Pass it all bytes from both sides, with `hearCaller` and `hearProgram`. */
export class HttpExchanges {
  /** How many requests have begun. */
  requests = 0;
  /** Once set, `hearCaller` stops before any further request. The connection's first request may still begin. */
  stopsRequests = false;
  /** Once set, `Connection: close` is added to the next response that has no further request waiting behind it. */
  saysClose = false;
  /** Whether `Connection: close` has been added to a response. */
  hasSaidClose = false;
  readonly #unanswered: Head[] = [];
  readonly #caller = new MessageReader(REQUEST_LINE, {
    onStart: (head) => {
      this.requests += 1;
      this.#isLost ||= this.#unanswered.push(head) > MAX_UNANSWERED;
    },
    onHead: ({ length }) => length ?? 0,
  });
  readonly #program = new MessageReader(STATUS_LINE, {
    onHead: (head) => this.#onResponseHead(head),
    onEnd: () => {
      if (this.#response !== undefined) this.#unanswered.shift();
      this.#response = undefined;
    },
  });
  /** The head of the final (not 1xx) response whose body is being forwarded. */
  #response: Head | undefined;
  /** The part of a response head that has arrived so far, and is withheld until the head can be rewritten. */
  #withheld: string | undefined;
  #isHeadComplete = false;
  /** Whether the latest response is the last one that the connection may carry. */
  #isLast = false;
  /** Whether the connection can no longer be followed as HTTP/1. */
  #isLost = false;

  get state(): HttpState {
    if (this.#isLost || this.requests === 0) return 'unknown';
    if (this.#response?.isEventStream) return 'streaming';
    if (this.#unanswered.length > 0 || !this.#caller.isBetweenMessages) return 'running';
    return this.#isLast ? 'done' : 'idle';
  }

  /** Stops following the connection, so that its state stays `unknown`. Call it if either side has missed bytes. */
  giveUp(): void {
    this.#isLost = true;
  }

  /**
   * Reads bytes from the caller, and returns how many of them may be forwarded. The remaining bytes begin a request
   * that must wait, and have not been read.
   */
  hearCaller(bytes: Buffer): number {
    for (let at = 0; at < bytes.length && !this.#isLost; ) {
      const stops = this.hasSaidClose || (this.stopsRequests && this.requests > 0 && !this.#isLast);
      if (stops && this.#caller.isBetweenMessages) return at;
      at = this.#caller.read(bytes, at);
      this.#isLost ||= this.#caller.isLost;
    }
    return bytes.length;
  }

  /** Reads bytes from the program, and returns the bytes to send to the caller. They differ only with `saysClose`. */
  hearProgram(bytes: Buffer): Buffer {
    const parts: Buffer[] = [];
    let passed = 0;
    for (let at = 0; at < bytes.length && !this.#isLost; ) {
      if (this.#program.isBetweenMessages) {
        this.#isLost = this.#unanswered.length === 0;
        if (this.#isLost) break;
        if (this.saysClose) this.#withheld ??= '';
        this.#isHeadComplete = false;
      }
      const from = at;
      at = this.#program.read(bytes, at);
      this.#isLost ||= this.#program.isLost;
      if (this.#withheld === undefined) continue;
      parts.push(bytes.subarray(passed, from));
      this.#withheld += bytes.toString('latin1', from, at);
      passed = at;
      if (this.#isHeadComplete) parts.push(this.#releaseHead());
    }
    if (this.#isLost && this.#withheld !== undefined) parts.push(this.#releaseHead());
    return parts.length === 0 ? bytes : Buffer.concat([...parts, bytes.subarray(passed)]);
  }

  /** Records a response head, and returns the length of its body. */
  #onResponseHead(response: Head): number | 'chunked' {
    const request = this.#unanswered[0] as Head;
    const method = request.start.groups?.['method'];
    const status = Number(response.start.groups?.['status']);
    const isOnly = this.#unanswered.length === 1;
    this.#isHeadComplete = true;
    if (status === 100) request.expectsContinue = false;
    if (status < 200 && status !== 101) return 0;
    // A caller that is answered before it has sent the body of an `Expect` request may or may not still send it.
    const isUnclear = request.expectsContinue && isOnly && !this.#caller.isBetweenMessages;
    this.#isLost ||= isUnclear || status === 101 || (method === 'CONNECT' && status < 300);
    this.hasSaidClose = this.#withheld !== undefined && isOnly && !this.#isLost;
    this.#isLast = this.hasSaidClose || !keepsAlive(request) || !keepsAlive(response);
    this.#response = response;
    if (method === 'HEAD' || status === 204 || status === 304) return 0;
    return response.length ?? Number.POSITIVE_INFINITY;
  }

  #releaseHead(): Buffer {
    const head = this.#withheld ?? '';
    this.#withheld = undefined;
    return Buffer.from(this.hasSaidClose ? withClose(head) : head, 'latin1');
  }
}

function keepsAlive({ start, connection }: Head): boolean {
  return !connection.includes('close') && (start.groups?.['minor'] === '1' || connection.includes('keep-alive'));
}

function withClose(head: string): string {
  return head
    .replaceAll(/(?<=\n)(?:connection|keep-alive):[^\n]*\n/gi, '')
    .replace(/\r?\n$/, 'Connection: close\r\n$&');
}
