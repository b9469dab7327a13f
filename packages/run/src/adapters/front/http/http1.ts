/**
 * Represents an HTTP/1 request and its response for the token-checking proxy. `exchange.ts` documents the methods,
 * which are the same for HTTP/2. `http1-forward.ts` sends the request to the program, and `http1-reply.ts` writes the
 * response to the caller.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Replaced } from '../../../places/replace.ts';
import { type Exchange, FAILURES, type Failure, type Watcher } from './exchange.ts';
import type { Answering } from './half-close.ts';
import { type Forwarding, forwardExactly, PlainForward } from './http1-forward.ts';
import { breakOff, Reply } from './http1-reply.ts';
import type { Uplink } from './uplink.ts';

/** One HTTP/1 request from a caller, and its response. */
export class Http1Exchange implements Exchange, Answering {
  readonly method: string;
  readonly url: string;
  readonly rawHeaders: readonly string[];
  readonly body: IncomingMessage | undefined;
  readonly carrier: Socket;
  readonly isUpgrade: boolean;
  readonly response: ServerResponse;
  readonly #head: Buffer | undefined;
  /** The request is simple enough for the faster `Http1Client`. */
  readonly #isPlain: boolean;
  #forwarding: Forwarding | undefined;

  /** For an upgrade, `head` is what the caller has sent after its headers. */
  constructor(request: IncomingMessage, response: ServerResponse, head?: Buffer) {
    const { 'content-length': length, 'transfer-encoding': coding, expect } = request.headers;
    const isSimple = coding === undefined && expect === undefined;
    this.method = request.method ?? '';
    this.url = request.url ?? '';
    this.rawHeaders = request.rawHeaders;
    this.body = isSimple && (length ?? '0') === '0' ? undefined : request;
    this.carrier = request.socket;
    this.isUpgrade = head !== undefined;
    this.response = response;
    this.#head = head;
    this.#isPlain = isSimple && length !== '0' && !this.isUpgrade && this.url.startsWith('/');
  }

  get isStream(): boolean {
    return this.#forwarding?.reply.isStream === true;
  }

  get isUntouched(): boolean {
    return this.#isPlain && this.body === undefined && !this.response.headersSent && !this.#forwarding?.reply.hasBegun;
  }

  get isBeforeHead(): boolean {
    // A pipelined response has no socket yet, and the headers of a tunnel are written directly to the socket.
    return this.response.socket !== null && !this.response.headersSent && !this.isStream;
  }

  askForBody(): void {
    this.response.writeContinue();
  }

  /** Sends the rewritten request `sent` to the program, and streams the response back. Throws if it is malformed. */
  forward(sent: Replaced, uplink: Uplink, watcher: Watcher): void {
    const { response } = this;
    const reply = new Reply(response, sent.echo);
    const hasBody = this.body !== undefined;
    this.#forwarding = {
      request: response.req,
      response,
      hasBody,
      head: this.#head,
      sent,
      uplink,
      reply,
      watcher,
      abort: undefined,
      passEnd: undefined,
    };
    if (this.#isPlain) new PlainForward(this.#forwarding).start();
    else forwardExactly(this.#forwarding);
  }

  acknowledge(): void {
    this.response.writeHead(200, { 'Content-Length': 0 }).end();
  }

  /** Responds with an error status and a JSON body. If the response has already begun, breaks it off instead. */
  fail(status: Failure, headers: Readonly<Record<string, string>> = {}): void {
    const { response } = this;
    if (response.headersSent) {
      breakOff(response);
      return;
    }
    // Close the connection afterward. Otherwise anyone could keep the proxy reading an endless body.
    if (this.body !== undefined && this.#forwarding === undefined) this.makeLast();
    const body = `{"error":"${FAILURES[status]}"}`;
    response.statusMessage = '';
    response
      .writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': body.length, ...headers })
      .end(body);
  }

  cut(): void {
    breakOff(this.response);
    this.carrier.destroy();
  }

  abort(): void {
    this.#forwarding?.abort?.();
  }

  passEnd(): void {
    this.#forwarding?.passEnd?.();
  }

  makeLast(): void {
    this.response.shouldKeepAlive = false;
  }

  whenAnswerable(listener: () => void): void {
    if (this.response.socket === null) this.response.once('socket', listener);
    else listener();
  }

  onEnd(listener: () => void): void {
    this.response.on('close', listener);
  }
}
