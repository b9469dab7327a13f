/**
 * A minimal HTTP/1 client with which the token-checking proxy forwards requests to the program. It sends them one at a
 * time, on a connection that stays open between them. A general-purpose client costs several times as much for each new
 * connection, and allocates a buffer for each read.
 */
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { Address } from '../../../plan.ts';
import { type ResponseListener, ResponseReader } from '../../../proxy/response-reader.ts';
import { dialReading } from '../../system/dial.ts';
import { readBeforeFailing, wasReset } from './early-response.ts';

/**
 * A request, with the callbacks for its response. The chunks passed to `onData` are valid only during that call. If a
 * callback throws, `onFailure` is called.
 */
export interface Http1Request extends ResponseListener {
  readonly method: string;
  /** The request line and headers in Latin-1, followed by the body unless that is in `upload`. */
  readonly text: string;
  readonly upload: { readonly stream: Readable; readonly bytes: number } | undefined;
  /** No further request may use this request's connection. */
  readonly isLast: boolean;
  /** Called when the request has a connection. */
  onStart(): void;
  /** Called when the response is complete. */
  onEnd(trailers: string[]): void;
  /** The code is `ECONNRESET` if the program closes the connection too early, and `HPE_…` for a malformed response. */
  onFailure(code: string | undefined): void;
}

interface Running {
  readonly request: Http1Request;
  readonly reader: ResponseReader;
  /** How many bytes of the body have not been written to the socket yet. `undefined` until the headers are written. */
  unsentBytes: number | undefined;
  stopUpload: (() => void) | undefined;
}

/** Shorter than the idle timeout of common servers, so that no request is sent on a connection that is closing. */
const IDLE_MS = 900;

/** A queue of requests to one address of the program, with at most one connection. */
export class Http1Client {
  readonly #to: Address;
  readonly #headBytes: number;
  readonly #queue: Http1Request[] = [];
  #running: Running | undefined;
  /** The queue waits for the event loop. */
  #isWaiting = false;
  #isClosing = false;
  #socket: Socket | undefined;
  #idleSinceMs = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  /** `headBytes` is the maximum size of a response's headers. */
  constructor(to: Address, headBytes: number) {
    this.#to = to;
    this.#headBytes = headBytes;
  }

  /** Queues a request. It is sent once the earlier requests have finished. */
  send(request: Http1Request): void {
    this.#queue.push(request);
    this.#advance();
  }

  /** Drops the request, and closes the connection if the request has begun to use it. */
  abort(request: Http1Request): void {
    if (this.#running?.request === request) {
      this.#finish(this.#running, false);
      // Defer the next request. If the caller has gone, that request is then aborted before it can connect.
      setImmediate(() => this.#advance());
    } else if (this.#queue.includes(request)) this.#queue.splice(this.#queue.indexOf(request), 1);
    request.upload?.stream.resume();
  }

  /** Stops reading the response to this request. The rest of the current read still arrives. */
  pause(request: Http1Request): void {
    if (this.#running?.request === request) this.#socket?.pause();
  }

  /** Continues to read the response to this request after `pause`. */
  resume(request: Http1Request): void {
    if (this.#running?.request === request) this.#socket?.resume();
  }

  /** Closes the sending side of the connection, if this request is running and has been sent completely. */
  endSending(request: Http1Request): void {
    if (this.#running?.request === request && this.#running.unsentBytes === 0 && this.#socket?.writable)
      this.#socket.end();
  }

  /** Closes the connection once the queued requests have finished. */
  close(): void {
    this.#isClosing = true;
    this.#advance();
  }

  /** Closes the connection immediately, and drops all requests without calling their callbacks. */
  destroy(): void {
    this.#queue.length = 0;
    if (this.#running === undefined) this.#disconnect();
    else this.#finish(this.#running, false);
  }

  /** Starts the next request if none is running, or closes the connection if `close` was called and none is left. */
  #advance(): void {
    if (this.#running !== undefined) return;
    if (this.#queue.length === 0) {
      if (this.#isClosing) this.#disconnect();
    } else if (this.#isWaiting) return;
    else if (this.#socket === undefined) this.#startNext();
    else {
      // Let the event loop first report whether the program has closed the idle connection, or has sent anything on it.
      this.#isWaiting = true;
      setImmediate(() => {
        this.#isWaiting = false;
        this.#startNext();
      });
    }
  }

  #startNext(): void {
    const request = this.#queue.shift();
    if (request === undefined) return;
    // Check the idle time here too, because a busy event loop delays the idle timer.
    if (performance.now() - this.#idleSinceMs >= IDLE_MS) this.#disconnect();
    const reader = new ResponseReader(request.method, this.#headBytes, request);
    const running: Running = { request, reader, unsentBytes: undefined, stopUpload: undefined };
    this.#running = running;
    try {
      if (this.#socket === undefined) this.#connect(running);
      else this.#write(running, this.#socket);
    } catch (error) {
      this.#fail((error as NodeJS.ErrnoException).code);
    }
  }

  /** Connects without a time limit, because a program with a short backlog accepts the held requests slowly. */
  #connect(running: Running): void {
    const { tls } = this.#to;
    const read = (bytes: Buffer): void => void (this.#socket === socket && this.#read(bytes));
    const socket: Socket = tls?.connect('http/1.1').on('data', read) ?? dialReading(this.#to, read);
    this.#socket = readBeforeFailing(socket)
      .setNoDelay()
      .on(
        tls === undefined ? 'connect' : 'secureConnect',
        () => this.#socket === socket && this.#write(running, socket),
      )
      .on('error', ({ code }: NodeJS.ErrnoException) => this.#socket === socket && this.#fail(code))
      .on('end', () => this.#socket === socket && this.#readEnd())
      .on('close', () => this.#socket === socket && this.#fail('ECONNRESET'));
  }

  #write(running: Running, socket: Socket): void {
    const { request } = running;
    request.onStart();
    if (this.#running !== running) return;
    running.unsentBytes = request.upload?.bytes ?? 0;
    if (request.upload !== undefined) startUpload(running, request.upload.stream, socket);
    socket.write(request.text, 'latin1');
  }

  #read(bytes: Buffer): void {
    const running = this.#running;
    if (running === undefined) {
      this.#disconnect();
      return;
    }
    try {
      running.reader.read(bytes);
    } catch (error) {
      if (this.#running === running) this.#fail((error as NodeJS.ErrnoException).code);
    }
    if (this.#running === running && running.reader.isComplete) this.#complete(running);
  }

  #readEnd(): void {
    if (!wasReset(this.#socket)) this.#running?.reader.readEnd();
    if (this.#running?.reader.isComplete) this.#complete(this.#running);
    else this.#fail('ECONNRESET');
  }

  #complete(running: Running): void {
    const { request, reader, unsentBytes } = running;
    // If the response came before the whole body was sent, the program would mistake the next request for the rest of
    // this one, so the connection cannot be reused.
    const isSent = unsentBytes === 0 && this.#socket?.writable === true && this.#socket.writableLength === 0;
    this.#finish(running, isSent && reader.isReusable && !request.isLast);
    try {
      request.onEnd(reader.trailers);
    } catch (error) {
      request.onFailure((error as NodeJS.ErrnoException).code);
    }
    this.#advance();
  }

  #fail(code: string | undefined): void {
    const running = this.#running;
    if (running === undefined) this.#disconnect();
    else this.#finish(running, false);
    running?.request.onFailure(code);
    this.#advance();
  }

  #finish({ request, reader, stopUpload }: Running, keepsConnection: boolean): void {
    this.#running = undefined;
    reader.stop();
    stopUpload?.();
    // Discard the rest of this body, because the caller's next request follows it.
    request.upload?.stream.resume();
    if (!keepsConnection) {
      this.#disconnect();
      return;
    }
    if (this.#socket?.isPaused()) this.#socket.resume();
    this.#idleSinceMs = performance.now();
    this.#idleTimer =
      this.#idleTimer?.refresh() ?? setTimeout(() => this.#running ?? this.#disconnect(), IDLE_MS).unref();
  }

  #disconnect(): void {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = undefined;
    this.#socket?.destroy();
    this.#socket = undefined;
  }
}

/** Starts to stream the body in the next tick, in one packet with whatever is written before then. */
function startUpload(running: Running, stream: Readable, socket: Socket): void {
  const resume = (): void => void stream.resume();
  const pass = (chunk: Buffer): void => {
    running.unsentBytes = (running.unsentBytes ?? 0) - chunk.length;
    if (!socket.write(chunk)) stream.pause();
  };
  socket.on('drain', resume).cork();
  stream.on('data', pass).resume();
  process.nextTick(() => socket.uncork());
  running.stopUpload = () => {
    socket.off('drain', resume);
    stream.off('data', pass);
  };
}
