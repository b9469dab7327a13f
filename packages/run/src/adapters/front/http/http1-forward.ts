/**
 * Sends one HTTP/1 request from the token-checking proxy to the program, in one of two ways. `PlainForward` sends
 * ordinary requests through `Http1Client`, which is much faster. `forwardExactly` uses Node's client for the others:
 * upgrades, chunked bodies, `Expect`, trailers, and targets such as `*`.
 */
import { type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import type { Socket } from 'node:net';
import type { Replaced } from '../../../places/replace.ts';
import { hostOf } from '../../../plan.ts';
import { isWritable, pairsOf, requestTrailers } from '../../../proxy/headers.ts';
import { formatHead } from '../../../proxy/request-head.ts';
import { dialHttp } from '../../system/dial.ts';
import { readBeforeFailing, wasReset } from './early-response.ts';
import type { Watcher } from './exchange.ts';
import { filtering } from './filter-stream.ts';
import type { Http1Request } from './http1-client.ts';
import { breakOff, type Reply, sendHeaders } from './http1-reply.ts';
import { HEADER_BYTES, type Uplink } from './uplink.ts';

/** The state of one request while it is being forwarded. */
export interface Forwarding {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly hasBody: boolean;
  /** For an upgrade: what the caller has sent after its headers. */
  readonly head: Buffer | undefined;
  /** The request as the program receives it, with the token replaced. */
  readonly sent: Replaced;
  readonly uplink: Uplink;
  readonly reply: Reply;
  readonly watcher: Watcher;
  /** Aborts the request to the program. */
  abort: (() => void) | undefined;
  /** Closes the sending side toward the program, if the whole request has been sent. */
  passEnd: (() => void) | undefined;
}

/** Forwards an ordinary request through `Http1Client`, and passes the response to the caller's `Reply`. */
export class PlainForward implements Http1Request {
  readonly method: string;
  readonly text: string;
  readonly upload: Http1Request['upload'];
  readonly isLast: boolean;
  readonly #forwarding: Forwarding;
  #isPaused = false;

  /** Throws if the request is malformed. */
  constructor(forwarding: Forwarding) {
    const { request, hasBody, sent, uplink } = forwarding;
    this.#forwarding = forwarding;
    this.method = request.method as string;
    const { text, bodyBytes, isLast } = formatHead(this.method, sent.url, sent.headers, hostOf(uplink.to));
    this.text = text + (sent.body ?? '');
    this.upload = hasBody && !sent.body ? { stream: request, bytes: bodyBytes } : undefined;
    this.isLast = isLast;
  }

  /** Queues the request, and sets the `abort` and `passEnd` functions of its `Forwarding`. */
  start(): void {
    const { client } = this.#forwarding.uplink;
    this.#forwarding.passEnd = () => client.endSending(this);
    this.#forwarding.abort = () => client.abort(this);
    client.send(this);
  }

  onStart(): void {
    const { request, uplink, watcher } = this.#forwarding;
    watcher.onConnect?.();
    if (request.socket.destroyed) uplink.client.abort(this);
  }

  onInterim(status: number, fields: string[]): void {
    this.#forwarding.reply.inform(status, fields);
  }

  onHead(status: number, reason: string, fields: string[]): void {
    const { reply, uplink, watcher } = this.#forwarding;
    if (watcher.repeatsAfter(status)) uplink.client.abort(this);
    else {
      watcher.onStatus(status);
      reply.begin(status, /^[ -~]+$/.test(reason) ? reason : undefined, fields);
    }
  }

  onData(chunk: Buffer): void {
    const { reply, response, uplink } = this.#forwarding;
    if (reply.write(chunk) || this.#isPaused) return;
    this.#isPaused = true;
    uplink.client.pause(this);
    response.once('drain', () => {
      this.#isPaused = false;
      uplink.client.resume(this);
    });
  }

  onEnd(trailers: string[]): void {
    this.#forwarding.reply.end(trailers);
  }

  onFailure(code: string | undefined): void {
    this.#forwarding.watcher.onFailure(code);
  }
}

/**
 * Forwards a request through Node's client on a new connection, and sets the `abort` and `passEnd` functions of
 * `forwarding`. Throws if the request is malformed. Later failures go to the watcher, or break off the response.
 */
export function forwardExactly(forwarding: Forwarding): void {
  const { request, response, head, sent, uplink, reply, watcher } = forwarding;
  const { onConnect } = watcher;
  const connect = (): Socket => {
    const socket = dialHttp(uplink.to, 'http/1.1');
    // A tunnel stops reading when its caller leaves, so a delayed write error would never close its socket.
    return head === undefined ? readBeforeFailing(socket) : socket;
  };
  const outgoing = send({
    // With `Expect`, Node writes the head in the socket's encoding.
    createConnection: () => connect().setNoDelay().setDefaultEncoding('latin1'),
    method: request.method,
    path: sent.url,
    headers: headersOf(forwarding),
    maxHeaderSize: HEADER_BYTES,
    // Accept lines without CR. This is safe because the connection carries only one response, so nothing can be
    // mistaken for the next one.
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
  // Discard the rest of this body, because the next request follows it. Unpipe first, or the pipe would pause the
  // request again when it is removed automatically.
  outgoing.once('close', () => request.unpipe(outgoing).resume());
  if (forwarding.hasBody) sendHeaders(outgoing);
  const addTrailers = (): void => outgoing.addTrailers(requestTrailers(request.rawTrailers, watcher.secretHeaders));
  if (sent.body) {
    addTrailers();
    outgoing.end(sent.body, 'latin1');
  } else request.once('end', addTrailers).pipe(outgoing);
}

function headersOf({ request, head, sent, uplink }: Forwarding): string[] {
  // An HTTP/1.0 request may lack the Host header.
  const headers = request.headers.host === undefined ? ['Host', hostOf(uplink.to)] : [];
  // Put Content-Disposition first, because after a Content-Length, Node would re-encode its file name.
  for (const pair of pairsOf(sent.headers))
    headers[/^content-disposition$/i.test(pair[0]) ? 'unshift' : 'push'](...pair);
  return head === undefined ? headers : [...headers, 'Connection', 'Upgrade', 'Upgrade', request.headers.upgrade ?? ''];
}

function passResponse({ response, reply, watcher }: Forwarding, answer: IncomingMessage): void {
  const { statusCode = 502, statusMessage = '', rawHeaders, headers, socket } = answer;
  const hasLength = headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined;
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
  answer.once('end', () => {
    const isCutOff = !hasLength && wasReset(socket);
    if (isCutOff || !isWritable(answer.rawTrailers)) breakOff(response);
    else reply.end(answer.rawTrailers);
  });
}

/** Connects the caller's socket to the program's after a successful upgrade, such as to a WebSocket. */
function tunnel(forwarding: Forwarding, answer: IncomingMessage, program: Socket, early: Buffer): void {
  const { request, head, sent, reply, watcher } = forwarding;
  const { socket } = request;
  reply.isStream = true;
  forwarding.abort = () => program.destroySoon();
  // The pipe passes on the end of the input itself, after the caller's last bytes.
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
