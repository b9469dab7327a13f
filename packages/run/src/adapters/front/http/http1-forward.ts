/**
 * Sends one request of HTTP/1 to the program. undici carries ordinary requests, because it is much faster. Node's client
 * carries what undici would change: upgrades, `Expect`, trailers, and targets such as `*`.
 */
import { type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import type { Dispatcher } from 'undici';
import type { Replaced } from '../../../places/replace.ts';
import { hostOf } from '../../../plan.ts';
import { pairsOf, requestTrailers } from '../../../proxy/headers.ts';
import { dialHttp } from '../../system/dial.ts';
import type { Watcher } from './exchange.ts';
import { filtering } from './filter-stream.ts';
import { breakOff, isWritable, type Reply, sendHeaders } from './http1-reply.ts';
import { HEADER_BYTES, type Uplink } from './uplink.ts';

export interface Forwarding {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly hasBody: boolean;
  /** For an upgrade: what the caller has sent after its headers. */
  readonly head: Buffer | undefined;
  readonly sent: Replaced;
  readonly uplink: Uplink;
  readonly reply: Reply;
  readonly watcher: Watcher;
  /** Ends the request to the program. */
  abort: (() => void) | undefined;
  /** Closes the sending side toward the program, if the whole request has left. */
  passEnd: (() => void) | undefined;
}

export class PlainForward implements Dispatcher.DispatchHandler {
  readonly #forwarding: Forwarding;
  #isDropped = false;
  #upload: PassThrough | undefined;

  constructor(forwarding: Forwarding) {
    this.#forwarding = forwarding;
  }

  start(): void {
    const { request, hasBody, sent, uplink } = this.#forwarding;
    const whole = sent.body ? Buffer.from(sent.body, 'latin1') : undefined;
    // undici destroys the body after an early response, which must not close the caller's connection.
    if (hasBody && whole === undefined)
      this.#upload = request.pipe(new PassThrough()).once('close', () => request.resume());
    const body = whole ?? this.#upload ?? null;
    uplink.client.dispatch(
      { method: request.method as string, path: sent.url, headers: sent.headers as string[], body },
      this,
    );
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    const { request, uplink, watcher } = this.#forwarding;
    const { socket } = uplink;
    if (socket !== undefined) socket.expectsHead = true;
    this.#forwarding.passEnd = () => this.#upload?.readableEnded !== false && socket?.writable && socket.end();
    this.#forwarding.abort = () => controller.abort(new Error('the caller has gone'));
    watcher.onConnect?.();
    if (request.socket.destroyed) this.#forwarding.abort();
  }

  onResponseStart(
    controller: Dispatcher.DispatchController,
    status: number,
    _headers: unknown,
    message?: string,
  ): void {
    const { reply, watcher } = this.#forwarding;
    if (status < 200) reply.inform(status, textsOf(controller.rawHeaders));
    else if (watcher.repeatsAfter(status)) {
      this.#isDropped = true;
      controller.abort(new Error('the request is repeated'));
    } else {
      watcher.onStatus(status);
      // undici decodes the reason as UTF-8.
      reply.begin(status, message && /^[ -~]*$/.test(message) ? message : undefined, textsOf(controller.rawHeaders));
    }
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    if (this.#forwarding.reply.write(chunk)) return;
    controller.pause();
    this.#forwarding.response.once('drain', () => controller.resume());
  }

  onResponseEnd(controller: Dispatcher.DispatchController): void {
    this.#forwarding.abort = undefined;
    this.#forwarding.passEnd = undefined;
    this.#forwarding.reply.end(textsOf(controller.rawTrailers));
  }

  onResponseError(_controller: Dispatcher.DispatchController, { code, name }: NodeJS.ErrnoException): void {
    if (!this.#isDropped)
      this.#forwarding.watcher.onFailure(name === 'HTTPParserError' ? (code ?? 'HPE_UNKNOWN') : code);
  }
}

function textsOf(raw: unknown): string[] {
  return ((raw ?? []) as Buffer[]).map((part) => part.toString('latin1'));
}

export function forwardExactly(forwarding: Forwarding): void {
  const { request, response, head, sent, uplink, reply, watcher } = forwarding;
  const { onConnect } = watcher;
  const outgoing = send({
    // With `Expect`, Node writes the head in the socket's encoding.
    createConnection: () => dialHttp(uplink.to, 'http/1.1').setNoDelay().setDefaultEncoding('latin1'),
    method: request.method,
    path: sent.url,
    headers: headersOf(forwarding),
    maxHeaderSize: HEADER_BYTES,
    // For lines without CR. The connection carries one response, so nothing can be taken for the next.
    insecureHTTPParser: true,
  });
  forwarding.abort = () => outgoing.destroy();
  forwarding.passEnd = () => outgoing.writableEnded && outgoing.socket?.writable && outgoing.socket.end();
  outgoing.on('error', ({ code }: NodeJS.ErrnoException) => response.headersSent || watcher.onFailure(code));
  if (onConnect !== undefined) outgoing.once('socket', (socket) => socket.once('connect', onConnect));
  outgoing.on('continue', () => request.headers.expect && response.writeContinue());
  outgoing.on('information', ({ statusCode, rawHeaders }) => statusCode > 100 && reply.inform(statusCode, rawHeaders));
  outgoing.on('response', (answer) => passResponse(forwarding, answer));
  outgoing.on('upgrade', (answer, program, early) => {
    if (head !== undefined) return tunnel(forwarding, answer, program, early);
    program.destroy();
    watcher.onFailure('HPE_INVALID_STATUS');
  });
  // The next request follows the rest of this body. The pipe would pause it again when it ends by itself.
  outgoing.once('close', () => request.unpipe(outgoing).resume());
  if (forwarding.hasBody) sendHeaders(outgoing);
  const addTrailers = (): void => outgoing.addTrailers(requestTrailers(request.rawTrailers, watcher.secretHeaders));
  if (sent.body) {
    addTrailers();
    outgoing.end(sent.body, 'latin1');
  } else request.once('end', addTrailers).pipe(outgoing);
}

function headersOf({ request, head, sent, uplink }: Forwarding): string[] {
  // HTTP/1.0 needs no Host.
  const headers = request.headers.host === undefined ? ['Host', hostOf(uplink.to)] : [];
  // After a Content-Length, Node would recode the file name.
  for (const pair of pairsOf(sent.headers))
    headers[/^content-disposition$/i.test(pair[0]) ? 'unshift' : 'push'](...pair);
  return head === undefined ? headers : [...headers, 'Connection', 'Upgrade', 'Upgrade', request.headers.upgrade ?? ''];
}

function passResponse({ response, reply, watcher }: Forwarding, answer: IncomingMessage): void {
  const { statusCode = 502, statusMessage = '', rawHeaders, headers } = answer;
  const hasTwoLengths = headers['content-length'] && headers['transfer-encoding'];
  try {
    if (statusCode < 200 || hasTwoLengths || !isWritable([...rawHeaders, 'reason', statusMessage]))
      throw new Error('the head is malformed');
    watcher.onStatus(statusCode);
    reply.begin(statusCode, statusMessage, rawHeaders);
  } catch {
    watcher.onFailure('HPE_INVALID_HEADER_TOKEN');
    return;
  }
  answer.on('error', () => breakOff(response));
  response.on('drain', () => answer.resume());
  answer.on('data', (chunk: Buffer) => reply.write(chunk) || answer.pause());
  answer.once('end', () => (isWritable(answer.rawTrailers) ? reply.end(answer.rawTrailers) : breakOff(response)));
}

function tunnel(forwarding: Forwarding, answer: IncomingMessage, program: Socket, early: Buffer): void {
  const { request, head, sent, reply, watcher } = forwarding;
  const { socket } = request;
  reply.isStream = true;
  forwarding.abort = () => program.destroySoon();
  // The pipe passes it on, after the caller's last bytes.
  forwarding.passEnd = undefined;
  watcher.onStatus(101);
  reply.inform(101, answer.rawHeaders, answer.statusMessage);
  program.unshift(early);
  program.write(head ?? '');
  program.setNoDelay().on('error', () => socket.destroy());
  const filter = sent.echo?.filterFor(undefined);
  const source = filter === undefined ? program : program.pipe(filtering(filter, () => socket.destroy()));
  source.once('close', () => socket.destroySoon());
  source.pipe(socket).pipe(program);
}
