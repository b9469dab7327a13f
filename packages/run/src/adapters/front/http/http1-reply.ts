/**
 * Writes the program's response to an HTTP/1 caller of the token-checking proxy. The proxy has replaced the caller's
 * token with the program's, and a response may repeat that token, for example in a redirect. The "echo" (`TokenEcho`)
 * puts the caller's token back, so that the holder of a leaked version does not learn its successor.
 */

import { type OutgoingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import { firstHeader } from '../../../places/place.ts';
import type { BodyFilter, TokenEcho } from '../../../places/token-echo.ts';
import { connectionHeaders, endToEnd, isWritable, pairsOf } from '../../../proxy/headers.ts';
import { writeCopy } from '../../../proxy/write-copy.ts';
import { attempt } from '../../files/usable-files.ts';
import { unstalled } from './filter-stream.ts';

const FIRST_CHUNK_MS = 200;
const JOINED_BYTES = 2_048;

/** One response. Call `begin`, then `write` for each chunk of the body, and then `end`. */
export class Reply {
  isStream = false;
  hasBegun = false;
  readonly #response: ServerResponse;
  readonly #echo: TokenEcho | undefined;
  #filter: BodyFilter | undefined;
  #length = Number.NaN;
  #hasWritten = false;
  /** Headers that wait for the first chunk of the body, because restoring the token may change the body's length. */
  #waitingHead: { status: number; reason: string | undefined; headers: string[] } | undefined;

  constructor(response: ServerResponse, echo: TokenEcho | undefined) {
    this.#response = response;
    this.#echo = echo;
  }

  /** Sends an informational response, with a status below 200. An HTTP/1.0 caller receives only the status 101. */
  inform(status: number, raw: readonly string[], message: string = STATUS_CODES[status] ?? ''): void {
    const { req, socket } = this.#response;
    const lines = pairsOf(status === 101 ? raw : endToEnd(raw)).map(([name, value]) => `${name}: ${value}\r\n`);
    if (req.httpVersionMinor > 0 || status === 101)
      socket?.write(this.#restore(`HTTP/1.1 ${status} ${message}\r\n${lines.join('')}\r\n`), 'latin1');
  }

  /** Begins the response with the program's status and raw headers. Throws if they are malformed. */
  begin(status: number, message: string | undefined, raw: readonly string[]): void {
    const response = this.#response;
    const hasBody = response.req.method !== 'HEAD' && status !== 204 && status !== 304;
    const filter = hasBody ? this.#echo?.filterFor(raw) : undefined;
    this.#filter = filter && unstalled(filter, (rest) => response.destroyed || response.write(rest));
    const keepsLength = this.#filter?.keepsLength !== false;
    const headers = this.#readHeaders(raw, hasBody, keepsLength);
    const reason = message && this.#restore(message);
    this.hasBegun = true;
    response.sendDate = false;
    if (keepsLength || Number.isNaN(this.#length)) response.writeHead(status, reason, headers);
    else if (isWritable(headers)) this.#waitingHead = { status, reason, headers };
    else throw new Error('the head is malformed');
    // Send the headers soon even without a body, which may take a long time to start.
    void Promise.resolve().then(() => {
      if (this.#hasWritten) return;
      if (this.#waitingHead === undefined) sendHeaders(response);
      else setTimeout(() => response.headersSent || this.write(Buffer.alloc(0)), FIRST_CHUNK_MS);
    });
  }

  /**
   * Writes a chunk of the body, and keeps no reference to it. Returns false if the next chunk should wait for the
   * response's `drain` event.
   */
  write(chunk: Buffer): boolean {
    const response = this.#response;
    const filter = this.#filter;
    const filtered = filter === undefined ? chunk : filter.push(chunk);
    if (filtered === undefined) breakOff(response);
    // Most responses arrive whole, and then need only one write.
    else if (chunk.length === this.#length)
      this.#finish(filter === undefined ? filtered : Buffer.concat([filtered, filter.end()]));
    else {
      this.#beginBody(undefined);
      return writeCopy(filtered, (copy, done) => response.write(copy, done));
    }
    return true;
  }

  /** Finishes the response with these trailers, unless it has already finished. */
  end(trailers: readonly string[]): void {
    if (this.#response.writableEnded) return;
    this.#response.addTrailers(pairsOf(trailers.map((text) => this.#restore(text))));
    this.#finish(this.#filter?.end());
  }

  #finish(last: Buffer | undefined): void {
    this.#beginBody(last?.length);
    if (last === undefined) this.#response.end();
    // Node joins a string with the headers, which is faster than writing two pieces.
    else if (last.length <= JOINED_BYTES) this.#response.end(last.toString('latin1'), 'latin1');
    else writeCopy(last, (copy, done) => this.#response.end(copy, done));
  }

  /** Writes the waiting headers, if any. `length` is the body's length, if the whole body is known. */
  #beginBody(length: number | undefined): void {
    const head = this.#hasWritten ? undefined : this.#waitingHead;
    this.#hasWritten = true;
    if (head === undefined) return;
    if (length !== undefined) head.headers.push('Content-Length', `${length}`);
    this.#response.writeHead(head.status, head.reason, head.headers);
  }

  /** Returns the headers for the caller, without those of the connection, and records the body's length and type. */
  #readHeaders(raw: readonly string[], hasBody: boolean, keepsLength: boolean): string[] {
    const headers: string[] = [];
    const dropped: ReadonlySet<string> = connectionHeaders(raw);
    const hasChunks = this.#response.req.httpVersionMinor > 0;
    for (let at = 0; at < raw.length; at += 2) {
      const name = (raw[at] as string).toLowerCase();
      const value = this.#restore(raw[at + 1] as string);
      if (name === 'content-length') this.#length = Number(value);
      else if (name === 'content-type') this.isStream = value.startsWith('text/event-stream');
      if (dropped.has(name) || (!keepsLength && name === 'content-length')) continue;
      if (!hasChunks && name === 'transfer-encoding') continue;
      // Node throws if a response announces trailers that it cannot have.
      if (name === 'trailer' && !(hasChunks && hasBody && firstHeader(raw, 'transfer-encoding'))) continue;
      // Put Content-Disposition first, because after a Content-Length, Node would re-encode its file name.
      if (name === 'content-disposition') headers.unshift(raw[at] as string, value);
      else headers.push(raw[at] as string, value);
    }
    return headers;
  }

  #restore(text: string): string {
    return this.#echo?.restore(text) ?? text;
  }
}

/**
 * Aborts a response so that the caller can tell that it is incomplete. An HTTP/1.0 caller receives a reset, because it
 * would mistake an orderly close for the end of the body.
 */
export function breakOff(response: ServerResponse): void {
  // Node cannot reset a connection with TLS.
  if (response.req.httpVersionMinor === 0) attempt(() => response.socket?.resetAndDestroy());
  response.destroy();
}

/** Sends the headers immediately. `flushHeaders` would encode non-ASCII bytes a second time. */
export function sendHeaders(message: OutgoingMessage): void {
  message.write('', 'latin1');
}
