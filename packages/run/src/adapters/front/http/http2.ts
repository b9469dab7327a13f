/**
 * Represents an HTTP/2 request, such as a gRPC call, and its response for the token-checking proxy. It forwards the
 * request on a separate stream to the program, so the caller's connection stays open while the program restarts.
 * `exchange.ts` documents the methods, which are the same for HTTP/1.
 */

import {
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import { headerValues } from '../../../places/place.ts';
import type { Replaced } from '../../../places/replace.ts';
import type { BodyFilter, TokenEcho } from '../../../places/token-echo.ts';
import { grpcStatusOf, httpStatusOf, isGrpc, shortenTimeout } from '../../../proxy/grpc.ts';
import { endToEnd, pairsOf, requestTrailers, withoutHeader } from '../../../proxy/headers.ts';
import { type Exchange, FAILURES, type Failure, type Watcher } from './exchange.ts';
import { unstalled } from './filter-stream.ts';
import { Http2Body } from './http2-body.ts';
import type { Uplink } from './uplink.ts';

const {
  NGHTTP2_FLAG_END_STREAM: END_STREAM,
  NGHTTP2_REFUSED_STREAM: REFUSED_STREAM,
  NGHTTP2_CANCEL: CANCEL,
} = constants;
/** Nothing marks a gRPC call as streaming, so it counts as a stream once it has been sending or receiving this long. */
const STREAM_MS = 5_000;
const SENT_CHECK_MS = 50;

const ignore = (): void => undefined;

/** One HTTP/2 stream from a caller, and its counterpart to the program. */
export class Http2Exchange implements Exchange {
  readonly method: string;
  readonly url: string;
  readonly rawHeaders: readonly string[];
  readonly body: ServerHttp2Stream | undefined;
  readonly carrier: ServerHttp2Session;
  readonly isUpgrade = false;
  readonly #caller: ServerHttp2Stream;
  readonly #upload: Http2Body;
  readonly #isGrpc: boolean;
  readonly #wantsTrailers: boolean;
  readonly #arrivedAtMs = performance.now();
  /** The stream to the program. `undefined` before the request is forwarded, and once its events no longer matter. */
  #program: ClientHttp2Stream | undefined;
  #filter: BodyFilter | undefined;
  #requestTrailers: readonly string[] = [];
  #trailers: OutgoingHttpHeaders | undefined;
  #isEventStream = false;
  #onEnd = ignore;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]) {
    this.method = headers[':method'] ?? '';
    this.url = headers[':path'] ?? '';
    this.rawHeaders = raw;
    this.body = stream.endAfterHeaders ? undefined : stream;
    this.carrier = stream.session as ServerHttp2Session;
    this.#caller = stream.on('error', ignore);
    this.#upload = new Http2Body(stream, stream.endAfterHeaders || stream.state.remoteClose === 1);
    this.#isGrpc = isGrpc(headers['content-type']);
    this.#wantsTrailers = headers['te'] !== undefined;
    stream.on('trailers', (_trailers, _flags, rawTrailers?: string[]) => {
      this.#requestTrailers = rawTrailers ?? [];
    });
  }

  get isStream(): boolean {
    const { headersSent, readableEnded } = this.#caller;
    return (
      this.#isEventStream ||
      (this.#isGrpc && (headersSent || !readableEnded) && performance.now() - this.#arrivedAtMs > STREAM_MS)
    );
  }

  get isUntouched(): boolean {
    return this.body === undefined && !this.#caller.headersSent;
  }

  askForBody(): void {
    if (this.#isOpen()) this.#caller.additionalHeaders({ ':status': 100 });
  }

  /** Sends the rewritten request `sent` to the program, and streams the response back. May throw if it is malformed. */
  forward(sent: Replaced, uplink: Uplink, watcher: Watcher): void {
    const waitForTrailers = this.body !== undefined && !this.#isGrpc;
    const program = uplink.openStream(this.#headersOf(sent, uplink), {
      endStream: this.body === undefined,
      waitForTrailers,
    });
    this.#program = program;
    if (watcher.onConnect !== undefined) queueMicrotask(watcher.onConnect);
    if (waitForTrailers)
      program.on('wantTrailers', () =>
        program.sendTrailers(fieldsOf(requestTrailers(this.#requestTrailers, watcher.secretHeaders))),
      );
    this.#receive(program, sent.echo, watcher);
    if (this.body === undefined) return;
    if (sent.body === undefined)
      this.#upload.passTo(
        program,
        (chunk) => !program.writable || program.write(chunk),
        () => program.end(),
      );
    else program.end(sent.body, 'latin1');
  }

  acknowledge(): void {
    if (!this.#isOpen()) return;
    this.#caller.respond({ ':status': 200 }, { endStream: true });
    this.#onEnd();
  }

  /**
   * Aborts the request to the program, and responds with an error: as a gRPC status for a gRPC call, and otherwise with
   * a JSON body. A response other than gRPC that has already begun is reset.
   */
  fail(status: Failure, headers: Readonly<Record<string, string>> = {}): void {
    const caller = this.#caller;
    this.abort();
    if (!this.#isOpen()) return;
    this.#trailers = { 'grpc-status': grpcStatusOf(status), 'grpc-message': FAILURES[status] };
    if (caller.headersSent && this.#isGrpc && caller.writable) caller.end();
    else if (caller.headersSent) caller.destroy(new Error(FAILURES[status]));
    else if (this.#isGrpc)
      caller.respond({ 'content-type': 'application/grpc', ...this.#trailers }, { endStream: true });
    else {
      caller.respond({ ':status': status, 'content-type': 'application/json', ...headers });
      if (caller.writable) caller.end(`{"error":"${FAILURES[status]}"}`);
    }
    this.#stopUpload();
    this.#onEnd();
  }

  cut(): void {
    this.fail(503);
  }

  abort(): void {
    const program = this.#program;
    this.#program = undefined;
    if (program === undefined) return;
    this.#caller.resume();
    // A program that has responded early may still be reading the request.
    if (program.readableEnded && program.writableEnded) return;
    // `close` finishes the body first, so the program would mistake a partial upload for a whole one.
    if (program.writableEnded) program.resume().close(CANCEL);
    else program.destroy(new Error('the caller has gone'));
  }

  makeLast(): void {
    this.carrier.close();
  }

  whenAnswerable(listener: () => void): void {
    listener();
  }

  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    // A stream with unread data reports only `aborted`.
    this.#caller.on('close', listener).on('aborted', () => {
      this.#caller.resume();
      listener();
    });
  }

  /** Returns the headers for the program. A gRPC timeout is shortened by the time for which the request was held. */
  #headersOf({ url, headers }: Replaced, { to }: Uplink): string[] | OutgoingHttpHeaders {
    const all = this.#wantsTrailers ? [...headers, 'te', 'trailers'] : [...headers];
    const heldMs = performance.now() - this.#arrivedAtMs;
    if (url !== this.url) for (const [, at] of headerValues(all, ':path')) all[at] = url;
    // Kestrel resets a stream whose scheme differs from its transport.
    const losesTls = this.carrier.encrypted === true && to.tls === undefined;
    if (losesTls) for (const [, at] of headerValues(all, ':scheme')) all[at] = 'http';
    if (heldMs >= 1)
      for (const [timeout, at] of headerValues(all, 'grpc-timeout')) all[at] = shortenTimeout(timeout, heldMs);
    // If the headers were a list, Node would add the program's address as the authority, which overrides `Host`.
    return all.includes(':authority') ? all : fieldsOf(pairsOf(all));
  }

  /**
   * Passes the program's response to the caller, and reports its status or failure to `watcher`. `echo` puts the
   * caller's token back wherever the response repeats the program's.
   */
  #receive(program: ClientHttp2Stream, echo: TokenEcho | undefined, watcher: Watcher): void {
    const caller = this.#caller;
    // The response to HEAD is never writable.
    const isWanted = (): boolean =>
      this.#program === program && this.#isOpen() && (caller.writable || !caller.headersSent);
    const restore = (raw: string[] = []): string[] =>
      endToEnd(echo === undefined ? raw : raw.map((text) => echo.restore(text)));
    let cause: string | undefined = 'ECONNRESET';
    // gRPC always begins with status 200. The real result is the first message, or the status in the trailers.
    let isStatusReported = false;
    const reportStatus = (status: number): void => {
      if (!isStatusReported) watcher.onStatus(status);
      isStatusReported = true;
    };
    program.on(
      'headers',
      (_headers, _flags, raw?: string[]) => isWanted() && caller.additionalHeaders(fieldsOf(pairsOf(restore(raw)))),
    );
    program.on(
      'response',
      ({ ':status': http = 502, 'grpc-status': grpc, 'content-type': type }, flags, raw?: string[]) => {
        if (!isWanted() || watcher.repeatsAfter(http)) return this.abort();
        // Node cannot send such a status.
        if (http < 200 || http > 599) return watcher.onFailure('HPE_INVALID_STATUS');
        if (grpc !== undefined) reportStatus(httpStatusOf(grpc));
        else if (!this.#isGrpc || http !== 200) reportStatus(http);
        this.#isEventStream = type?.startsWith('text/event-stream') === true;
        this.#respond(
          restore(raw),
          echo,
          (flags & END_STREAM) !== 0 || this.method === 'HEAD' || [204, 205, 304].includes(http),
        );
      },
    );
    const write = (chunk: Buffer): boolean => {
      if (!isWanted()) return true;
      reportStatus(200);
      const filtered = this.#filter === undefined ? chunk : this.#filter.push(chunk);
      if (filtered === undefined) this.fail(502);
      return filtered === undefined || caller.write(filtered);
    };
    new Http2Body(program, false).passTo(
      caller,
      write,
      () => isWanted() && caller.headersSent && caller.end(this.#filter?.end()),
    );
    program.on('trailers', (trailers, _flags, raw?: string[]) => {
      if (!isWanted()) return;
      reportStatus(httpStatusOf(trailers['grpc-status']));
      this.#trailers = fieldsOf(pairsOf(restore(raw)));
    });
    program.on('error', (error: NodeJS.ErrnoException) => {
      cause = (error.cause as NodeJS.ErrnoException | undefined)?.code ?? cause;
    });
    program.on('close', () => {
      if (this.#program !== program) return;
      caller.resume();
      if (!isWanted()) this.#stopUpload();
      // The program has not seen the request. Pass on the refusal, so that the caller's library sends it again.
      else if (program.rstCode === REFUSED_STREAM && !caller.headersSent) caller.close(REFUSED_STREAM);
      else {
        this.abort();
        watcher.onFailure(cause);
      }
    });
  }

  /**
   * Stops an upload that nobody reads any more, once the response has been sent. It polls for that moment, because an
   * earlier reset would overtake the response, and Node has no event for it.
   */
  #stopUpload(): void {
    if (this.#upload.isWhole || !this.#isOpen()) return;
    if (this.#caller.state.localClose === 1) this.#caller.resume().close();
    else setTimeout(() => this.#stopUpload(), SENT_CHECK_MS).unref();
  }

  #respond(headers: string[], echo: TokenEcho | undefined, endStream: boolean): void {
    const caller = this.#caller;
    const filter = endStream ? undefined : echo?.filterFor(headers);
    this.#filter = filter && unstalled(filter, (rest) => caller.writable && caller.write(rest));
    const kept = this.#filter?.keepsLength === false ? withoutHeader(headers, 'content-length') : headers;
    const options = { endStream, waitForTrailers: !endStream, sendDate: false };
    caller.respond(kept, options);
    caller.on('wantTrailers', () => caller.sendTrailers(this.#trailers ?? {}));
  }

  #isOpen(): boolean {
    return !this.#caller.destroyed && !this.#caller.closed;
  }
}

/** Converts header pairs to Node's object form, with an array for a repeated name. */
function fieldsOf(pairs: readonly [string, string][]): OutgoingHttpHeaders {
  const fields = Object.create(null) as Record<string, string | string[]>;
  for (const [name, value] of pairs) fields[name] = fields[name] === undefined ? value : [fields[name], value].flat();
  return fields;
}
