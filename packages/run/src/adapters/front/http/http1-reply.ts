/** Writes the program's response to a caller of HTTP/1. */
import { type OutgoingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { BodyFilter, TokenEcho } from '../../../places/token-echo.ts';
import { connectionHeaders, pairsOf } from '../../../proxy/headers.ts';

export class Reply {
  isStream = false;
  readonly #response: ServerResponse;
  readonly #echo: TokenEcho | undefined;
  #filter: BodyFilter | undefined;
  #length = Number.NaN;
  #hasWritten = false;
  /** A head that waits for the first chunk, because the echo may change the length. */
  #writeHead: ((length: number | undefined) => void) | undefined;

  constructor(response: ServerResponse, echo: TokenEcho | undefined) {
    this.#response = response;
    this.#echo = echo;
  }

  /** For a status below 200. A pipelined response has no socket yet, and does without. */
  inform(status: number, raw: readonly string[], message: string = STATUS_CODES[status] ?? ''): void {
    const { req, socket } = this.#response;
    const lines = pairsOf(raw).map(([name, value]) => `${name}: ${value}\r\n`);
    if (req.httpVersionMinor > 0 || status === 101)
      socket?.write(this.#restore(`HTTP/1.1 ${status} ${message}\r\n${lines.join('')}\r\n`), 'latin1');
  }

  begin(status: number, message: string | undefined, raw: readonly string[]): void {
    const response = this.#response;
    const hasBody = response.req.method !== 'HEAD' && status !== 204 && status !== 304;
    this.#filter = hasBody ? this.#echo?.filterFor(raw) : undefined;
    const keepsLength = this.#filter?.keepsLength !== false;
    const [headers, reason] = [this.#readHeaders(raw, keepsLength), message && this.#restore(message)];
    response.sendDate = false;
    if (keepsLength || Number.isNaN(this.#length)) response.writeHead(status, reason, headers);
    else
      this.#writeHead = (length) =>
        response.writeHead(
          status,
          reason,
          length === undefined ? headers : [...headers, 'Content-Length', `${length}`],
        );
    // A stream may send nothing for a long time.
    if (Number.isNaN(this.#length)) queueMicrotask(() => this.#hasWritten || sendHeaders(response));
  }

  /** Returns false if the next chunk should wait for the response's `drain`. */
  write(chunk: Buffer): boolean {
    const [response, filter] = [this.#response, this.#filter];
    const free = filter === undefined ? chunk : filter.push(chunk);
    if (free === undefined) response.destroy();
    // Most responses arrive whole, and then need only one write.
    else if (chunk.length === this.#length)
      this.#finish(filter === undefined ? free : Buffer.concat([free, filter.end()]));
    else {
      if (!this.#hasWritten) this.#writeHead?.(undefined);
      this.#hasWritten = true;
      return response.write(free);
    }
    return true;
  }

  end(trailers: readonly string[]): void {
    if (this.#response.writableEnded) return;
    this.#response.addTrailers(pairsOf(trailers.map((text) => this.#restore(text))));
    this.#finish(this.#filter?.end());
  }

  #finish(last: Buffer | undefined): void {
    if (!this.#hasWritten) this.#writeHead?.(last?.length);
    this.#hasWritten = true;
    this.#response.end(last);
  }

  #readHeaders(raw: readonly string[], keepsLength: boolean): string[] {
    const [headers, dropped]: [string[], ReadonlySet<string>] = [[], connectionHeaders(raw)];
    const hasChunks = this.#response.req.httpVersionMinor > 0;
    for (let at = 0; at < raw.length; at += 2) {
      const [name, value] = [(raw[at] as string).toLowerCase(), this.#restore(raw[at + 1] as string)];
      if (name === 'content-length') this.#length = Number(value);
      else if (name === 'content-type') this.isStream = value.startsWith('text/event-stream');
      if (dropped.has(name) || (!keepsLength && name === 'content-length')) continue;
      if (!hasChunks && (name === 'transfer-encoding' || name === 'trailer')) continue;
      // After a Content-Length, Node would recode the file name.
      headers[name === 'content-disposition' ? 'unshift' : 'push'](raw[at] as string, value);
    }
    return headers;
  }

  #restore(text: string): string {
    return this.#echo?.restore(text) ?? text;
  }
}

/** `flushHeaders` would encode bytes beyond ASCII a second time. */
export function sendHeaders(message: OutgoingMessage): void {
  message.write('', 'latin1');
}
