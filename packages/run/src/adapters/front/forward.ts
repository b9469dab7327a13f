/**
 * Sends one request to the program, and its response back. undici carries ordinary requests, because it is much faster.
 * Node's client carries what undici would change: upgrades, `Expect`, trailers, and targets such as `*`.
 */
import { type IncomingMessage, type OutgoingMessage, type ServerResponse, request as send } from 'node:http';
import type { Socket } from 'node:net';
import { PassThrough, Transform } from 'node:stream';
import type { Client, Dispatcher } from 'undici';
import type { Address } from '../../plan.ts';
import { isForged, type ReadRequest } from '../../proxy/request-token.ts';
import { isPlainText, type TokenEcho } from '../../proxy/token-echo.ts';

export const HEADER_BYTES = 131_072;

export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly read: ReadRequest;
  /** For an upgrade: what the caller has sent after its headers. */
  readonly head: Buffer | undefined;
  isStream: boolean;
  /** Ends the request to the program. */
  abort: (() => void) | undefined;
  /** Set if the token in the query was replaced. */
  echo: TokenEcho | undefined;
  /** Called when the request has a connection to the program. */
  onConnect: (() => void) | undefined;
  onStatus(status: number): void;
  /** Returns true if the request will be sent again, so that this response must be dropped. */
  repeatsAfter(status: number): boolean;
  /** The connection to the program has failed. */
  onFailure(code: string | undefined): void;
}

export class PlainForward implements Dispatcher.DispatchHandler {
  readonly #exchange: Exchange;
  readonly #client: Client;
  #isDropped = false;
  #echo: TokenEcho | undefined;
  #hasTrailers = false;
  #hasWritten = false;
  #length = Number.NaN;

  constructor(exchange: Exchange, client: Client) {
    this.#exchange = exchange;
    this.#client = client;
  }

  start(): void {
    const { request, read } = this.#exchange;
    // undici destroys the body after an early response, which must not close the caller's connection.
    const body = read.hasBody ? request.pipe(new PassThrough()).once('close', () => request.resume()) : null;
    this.#client.dispatch({ method: request.method as string, path: read.url, headers: read.headers, body }, this);
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    this.#exchange.abort = () => controller.abort(new Error('the caller has gone'));
    this.#exchange.onConnect?.();
    if (this.#exchange.request.socket.destroyed) this.#exchange.abort();
  }

  onResponseStart(
    controller: Dispatcher.DispatchController,
    status: number,
    headers: IncomingMessage['headers'],
    message?: string,
  ): void {
    if (status < 200) return;
    if (this.#exchange.repeatsAfter(status)) {
      this.#isDropped = true;
      controller.abort(new Error('the request is repeated'));
      return;
    }
    const raw = (controller.rawHeaders as Buffer[]).map((part) => part.toString('latin1'));
    // undici decodes the reason as UTF-8.
    this.#echo = writeHead(this.#exchange, status, message && /^[ -~]*$/.test(message) ? message : undefined, raw);
    this.#hasTrailers = headers['content-length'] === undefined;
    this.#length = Number(headers['content-length']);
    // A stream may send nothing for a long time.
    if (this.#hasTrailers) queueMicrotask(() => this.#hasWritten || sendHeaders(this.#exchange.response));
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    const { response } = this.#exchange;
    this.#hasWritten = true;
    // Most responses arrive whole, and then need only one write.
    if (chunk.length === this.#length && this.#echo === undefined) {
      response.end(chunk);
      return;
    }
    if (response.write(this.#echo?.push(chunk) ?? chunk)) return;
    controller.pause();
    response.once('drain', () => controller.resume());
  }

  onResponseEnd(_controller: Dispatcher.DispatchController, trailers: IncomingMessage['headers']): void {
    const { response } = this.#exchange;
    this.#hasWritten = true;
    this.#exchange.abort = undefined;
    if (this.#hasTrailers) response.addTrailers(trailers);
    if (!response.writableEnded) response.end(this.#echo?.end());
  }

  onResponseError(_controller: Dispatcher.DispatchController, { code }: NodeJS.ErrnoException): void {
    if (!this.#isDropped) this.#exchange.onFailure(code);
  }
}

export function forwardExactly(exchange: Exchange, { host, port }: Address, header: string): void {
  const { request, response, read, head, onConnect } = exchange;
  const sent = send({
    host,
    port,
    method: request.method,
    path: read.url,
    headers: read.headers,
    agent: false,
    maxHeaderSize: HEADER_BYTES,
  });
  exchange.abort = () => sent.destroy();
  sent.on('error', ({ code }: NodeJS.ErrnoException) => response.headersSent || exchange.onFailure(code));
  if (onConnect !== undefined) sent.once('socket', (socket) => socket.once('connect', onConnect));
  sent.on('continue', () => response.writeContinue());
  sent.on('response', (answer) => {
    answer.on('error', () => response.destroy());
    let echo: TokenEcho | undefined;
    try {
      echo = writeHead(exchange, answer.statusCode ?? 502, answer.statusMessage, answer.rawHeaders);
    } catch {
      response.destroy();
      return;
    }
    sendHeaders(response);
    answer.once('end', () => response.addTrailers(pairsOf(answer.rawTrailers)));
    (echo === undefined ? answer : answer.pipe(restoring(echo))).pipe(response);
  });
  sent.on('upgrade', (answer, backend, early) => {
    if (head !== undefined) return tunnel(exchange, answer, backend, early);
    backend.destroy();
    fail(response, 502);
  });
  sent.once('close', () => request.resume());
  if (read.hasBody) sendHeaders(sent);
  request
    .once('end', () =>
      sent.addTrailers(pairsOf(request.rawTrailers).filter(([name]) => !isForged(name.toLowerCase(), header))),
    )
    .pipe(sent);
}

function restoring(echo: TokenEcho): Transform {
  return new Transform({
    transform: (chunk: Buffer, _encoding, done) => done(null, echo.push(chunk)),
    flush: (done) => done(null, echo.end()),
  });
}

function tunnel(
  exchange: Exchange,
  { statusMessage, rawHeaders }: IncomingMessage,
  backend: Socket,
  early: Buffer,
): void {
  const { socket } = exchange.request;
  exchange.isStream = true;
  exchange.abort = () => backend.destroySoon();
  exchange.onStatus(101);
  const lines = pairsOf(rawHeaders).map(([name, value]) => `${name}: ${exchange.echo?.restore(value) ?? value}\r\n`);
  socket.write(`HTTP/1.1 101 ${statusMessage}\r\n${lines.join('')}\r\n`, 'latin1');
  socket.write(early);
  backend.write(exchange.head ?? '');
  backend
    .setNoDelay()
    .on('error', () => socket.destroy())
    .on('close', () => socket.destroySoon());
  socket.pipe(backend).pipe(socket);
}

/** `flushHeaders` would encode bytes beyond ASCII a second time. */
function sendHeaders(message: OutgoingMessage): void {
  message.write('', 'latin1');
}

/** Returns the echo if the body must pass through it. */
function writeHead(
  exchange: Exchange,
  status: number,
  message: string | undefined,
  raw: readonly string[],
): TokenEcho | undefined {
  const { request, response, echo } = exchange;
  const changesBody = echo !== undefined && request.method !== 'HEAD' && isPlainText(raw);
  const headers: string[] = [];
  for (let at = 0; at < raw.length; at += 2) {
    const name = (raw[at] as string).toLowerCase();
    const value = echo?.restore(raw[at + 1] as string) ?? (raw[at + 1] as string);
    if (name === 'connection' || name === 'keep-alive' || (changesBody && name === 'content-length')) continue;
    if (request.httpVersionMinor === 0 && (name === 'transfer-encoding' || name === 'trailer')) continue;
    if (name === 'content-type') exchange.isStream = value.startsWith('text/event-stream');
    // After a Content-Length, Node would recode the file name.
    headers[name === 'content-disposition' ? 'unshift' : 'push'](raw[at] as string, value);
  }
  exchange.onStatus(status);
  response.sendDate = false;
  response.writeHead(status, message, headers);
  return changesBody ? echo : undefined;
}

const failures = {
  400: '{"error":"the request is invalid"}',
  401: '{"error":"node token invalid"}',
  502: '{"error":"the program did not answer"}',
  503: '{"error":"the program is restarting"}',
} as const;

/** Breaks off a response that has begun, so that the caller cannot take it for complete. */
export function fail(
  response: ServerResponse,
  status: keyof typeof failures,
  headers: Record<string, string> = {},
): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  const body = failures[status];
  response.statusMessage = '';
  response
    .writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': body.length, ...headers })
    .end(body);
}

function pairsOf(raw: readonly string[]): [string, string][] {
  return raw.flatMap((name, at): [string, string][] => (at % 2 === 0 ? [[name, raw[at + 1] as string]] : []));
}
