/** Pairs the requests and responses of a connection for as long as it is HTTP/1. */
import { type Head, MessageReader } from './http-framing.ts';

/**
 * `unknown`: no request has begun, or the connection is not HTTP/1 any more. `streaming`: the response has server-sent
 * events, and may never end. `idle`: each request has its whole response. `done`: so too, but no further one may follow.
 */
export type HttpState = 'unknown' | 'running' | 'streaming' | 'idle' | 'done';

const REQUEST_LINE = /^(?<method>[A-Z_-]+) [^ ]+ HTTP\/1\.(?<minor>[01])$/;
const STATUS_LINE = /^HTTP\/1\.(?<minor>[01]) (?<status>\d{3})(?: |$)/;
/** Bounds the memory for a caller that sends requests ahead. */
const MAX_UNANSWERED = 1_024;

export class HttpExchanges {
  /** How many requests have begun. */
  requests = 0;
  /** Once set, only the first request of the connection may begin. */
  stopsRequests = false;
  /** Once set, the next response that no request waits behind gets `Connection: close`. */
  saysClose = false;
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
    onHead: (head) => this.#takeResponse(head),
    onEnd: () => {
      if (this.#response !== undefined) this.#unanswered.shift();
      this.#response = undefined;
    },
  });
  /** The head of the final response whose body is passing. */
  #response: Head | undefined;
  /** The part of a head that has arrived, while it waits to be rewritten. */
  #withheld: string | undefined;
  #isHeadComplete = false;
  #isLast = false;
  #isLost = false;

  get state(): HttpState {
    if (this.#isLost || this.requests === 0) return 'unknown';
    if (this.#response?.isEventStream) return 'streaming';
    if (this.#unanswered.length > 0 || !this.#caller.isBetweenMessages) return 'running';
    return this.#isLast ? 'done' : 'idle';
  }

  /** Call this if a side has missed bytes. */
  giveUp(): void {
    this.#isLost = true;
  }

  /** Returns how many of the bytes may pass. The rest begins a request, and has not been read. */
  hearCaller(bytes: Buffer): number {
    for (let at = 0; at < bytes.length && !this.#isLost; ) {
      const stops = this.hasSaidClose || (this.stopsRequests && this.requests > 0 && !this.#isLast);
      if (stops && this.#caller.isBetweenMessages) return at;
      at = this.#caller.read(bytes, at);
      this.#isLost ||= this.#caller.isLost;
    }
    return bytes.length;
  }

  /** Returns the bytes for the caller. They are the same unless `saysClose` is set. */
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

  #takeResponse(response: Head): number | 'chunked' {
    const request = this.#unanswered[0] as Head;
    const method = request.start.groups?.['method'];
    const status = Number(response.start.groups?.['status']);
    const isOnly = this.#unanswered.length === 1;
    this.#isHeadComplete = true;
    if (status === 100) request.expectsContinue = false;
    if (status < 200 && status !== 101) return 0;
    // A caller that was refused before its body may send that body or not.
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
