/**
 * Parses one HTTP/1 response (RFC 9112) that a program sends to its front (the proxy that forwards its requests), and
 * removes the framing from the body. Like browsers and curl, it accepts header lines that end without CR, and an
 * unrequested `100 Continue`. It rejects a response whose length is ambiguous.
 */
import { FIELD_NAME, FIELD_VALUE } from './headers.ts';

/** Receives the parts of a response. Each list of fields alternates names and values. */
export interface ResponseListener {
  /** Called for each 1xx response except 100, which is skipped, and 101, which is rejected as malformed. */
  onInterim(status: number, fields: string[]): void;
  onHead(status: number, reason: string, fields: string[]): void;
  /** Called with each piece of the body. `chunk` is a view of the bytes that were passed to `read`, not a copy. */
  onData(chunk: Buffer): void;
}

type Part = 'status' | 'fields' | 'body' | 'until-close' | 'size' | 'chunk' | 'chunk-end' | 'trailers' | 'complete';

const LF = 0x0a;
const CR = 0x0d;
const PROTOCOL = 'HTTP/';
const STATUS_LINE = /^HTTP\/(1\.[01]|0\.9|2\.0) ([1-9]\d\d)(?: ([^\r]*))?$/;
const CHUNK_SIZE = /^0*([\da-f]{1,13})[ \t]*(?:;[^\r]*)?$/i;
/**
 * A connection is not reused if the server announces an idle timeout of at most this many seconds, because the server
 * could close it just as the next request is sent.
 */
const SHORT_IDLE_SECONDS = 2;

/** An incremental parser for the response to one request. */
export class ResponseReader {
  /** Whether the connection can carry another request after the complete response. */
  isReusable = false;
  readonly #listener: ResponseListener;
  readonly #isForHead: boolean;
  readonly #maxTextBytes: number;
  #part: Part = 'status';
  #isStopped = false;
  #statusLine: readonly string[] = [];
  #fields: string[] = [];
  /** The beginning of a line whose end has not arrived. */
  #line = '';
  #textBytes = 0;
  /** The number of bytes that remain in the body, or in the current chunk. */
  #missingBytes = 0;

  /** `method` is the request's method. `maxTextBytes` limits the size of each head, and of the lines between chunks. */
  constructor(method: string, maxTextBytes: number, listener: ResponseListener) {
    this.#isForHead = method === 'HEAD';
    this.#maxTextBytes = maxTextBytes;
    this.#listener = listener;
  }

  get isComplete(): boolean {
    return this.#part === 'complete';
  }

  /** The response's trailers. Valid only once the response is complete. */
  get trailers(): string[] {
    return this.#fields;
  }

  /**
   * Parses the next bytes, and keeps no reference to them. Throws an error with a code `HPE_…` if they are malformed.
   */
  read(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.isComplete && !this.#isStopped) {
      const isInBody = this.#part === 'body' || this.#part === 'chunk' || this.#part === 'until-close';
      at = isInBody ? this.#readBody(bytes, at) : this.#readLine(bytes, at);
    }
    // Extra bytes after the response must not be mistaken for the response to the next request.
    if (at < bytes.length) this.isReusable = false;
  }

  /** Records that the server has closed the connection cleanly. This completes only a body of unspecified length. */
  readEnd(): void {
    if (this.#part === 'until-close') this.#part = 'complete';
  }

  /** Prevents any further call of the listener. The listener itself may call this. */
  stop(): void {
    this.#isStopped = true;
  }

  #readBody(bytes: Buffer, at: number): number {
    const count = Math.min(this.#missingBytes, bytes.length - at);
    this.#missingBytes -= count;
    this.#textBytes = 0;
    if (this.#missingBytes === 0) this.#part = this.#part === 'chunk' ? 'chunk-end' : 'complete';
    this.#listener.onData(count === bytes.length ? bytes : bytes.subarray(at, at + count));
    return at + count;
  }

  #readLine(bytes: Buffer, at: number): number {
    const found = bytes.indexOf(LF, at);
    const end = found < 0 ? bytes.length : found + 1;
    this.#textBytes += end - at;
    if (this.#textBytes > this.#maxTextBytes) throw malformed('HPE_HEADER_OVERFLOW');
    const text = this.#line + bytes.toString('latin1', at, found < 0 ? end : found);
    this.#line = found < 0 ? text : '';
    const hasCr = text.charCodeAt(text.length - 1) === CR;
    const line = hasCr ? text.slice(0, -1) : text;
    if (found >= 0) this.#parseLine(line, hasCr);
    // Fail early, because a server that speaks another protocol may never send a line break.
    else if (this.#part === 'status' && !PROTOCOL.startsWith(line.slice(0, PROTOCOL.length)))
      throw malformed('HPE_INVALID_CONSTANT');
    return end;
  }

  #parseLine(line: string, hasCr: boolean): void {
    switch (this.#part) {
      case 'status':
        if (line !== '') this.#parseStatusLine(line);
        break;
      case 'size':
        this.#missingBytes = Number.parseInt(CHUNK_SIZE.exec(line)?.[1] ?? '', 16);
        if (!hasCr || Number.isNaN(this.#missingBytes)) throw malformed('HPE_INVALID_CHUNK_SIZE');
        this.#part = this.#missingBytes === 0 ? 'trailers' : 'chunk';
        break;
      case 'chunk-end':
        if (!hasCr || line !== '') throw malformed('HPE_INVALID_CHUNK_SIZE');
        this.#part = 'size';
        break;
      default:
        if (line !== '') addField(this.#fields, line);
        else if (this.#part === 'fields') this.#endHead();
        else this.#part = 'complete';
    }
  }

  #parseStatusLine(line: string): void {
    const parts = STATUS_LINE.exec(line);
    if (parts === null) throw malformed(line.startsWith(PROTOCOL) ? 'HPE_INVALID_STATUS' : 'HPE_INVALID_CONSTANT');
    this.#statusLine = parts;
    this.#part = 'fields';
  }

  #endHead(): void {
    const fields = withoutEmptyCodings(this.#fields);
    const version = this.#statusLine[1];
    const status = Number(this.#statusLine[2]);
    this.#fields = [];
    this.#textBytes = 0;
    if (status === 101) throw malformed('HPE_INVALID_STATUS');
    if (status < 200) {
      this.#part = 'status';
      if (status !== 100) this.#listener.onInterim(status, fields);
      return;
    }
    const { length, keepsAlive } = readFraming(fields, version === '1.1');
    if (this.#isForHead || status === 204 || status === 304) {
      this.#part = 'complete';
      // Such a response has no body, but some servers send one anyway, so reuse the connection only if none can follow.
      this.isReusable = keepsAlive && !this.#isForHead && (length ?? 0) === 0;
    } else {
      this.#missingBytes = typeof length === 'number' ? length : Number.POSITIVE_INFINITY;
      if (typeof length === 'number') this.#part = length === 0 ? 'complete' : 'body';
      else this.#part = length === 'chunked' ? 'size' : 'until-close';
      this.isReusable = keepsAlive && this.#part !== 'until-close';
    }
    this.#listener.onHead(status, this.#statusLine[3] ?? '', fields);
  }
}

/** Drops each empty `Transfer-Encoding`, which lists no coding, and so must not affect the framing. */
function withoutEmptyCodings(fields: string[]): string[] {
  if (!fields.includes('')) return fields;
  const isEmptyCoding = (nameAt: number): boolean =>
    fields[nameAt + 1] === '' && fields[nameAt]?.toLowerCase() === 'transfer-encoding';
  return fields.filter((_, at) => !isEmptyCoding(at - (at % 2)));
}

/**
 * Parses a header line, and appends it to `fields`. A line that begins with whitespace continues the previous value.
 */
function addField(fields: string[], line: string): void {
  const isFolded = isSpace(line, 0) && fields.length > 0;
  const colon = isFolded ? -1 : line.indexOf(':');
  const name = line.slice(0, Math.max(0, colon));
  const value = trimSpaces(line, colon + 1);
  if (!FIELD_VALUE.test(value) || !(isFolded || FIELD_NAME.test(name))) throw malformed('HPE_INVALID_HEADER_TOKEN');
  if (isFolded) fields.push(trimSpaces(`${fields.pop()} ${value}`, 0));
  else fields.push(name, value);
}

/**
 * Returns the text from `from` on, without surrounding spaces and tabs. `String.trim` would also remove control
 * characters, and the byte 0xa0 of a UTF-8 sequence.
 */
function trimSpaces(text: string, from: number): string {
  let start = from;
  let end = text.length;
  while (isSpace(text, start)) start += 1;
  while (end > start && isSpace(text, end - 1)) end -= 1;
  return text.slice(start, end);
}

function isSpace(text: string, at: number): boolean {
  return text[at] === ' ' || text[at] === '\t';
}

interface Framing {
  /** How the end of the body is found, or `undefined` if the headers do not say. */
  readonly length: number | 'chunked' | 'until-close' | undefined;
  readonly keepsAlive: boolean;
}

function readFraming(fields: readonly string[], isHttp11: boolean): Framing {
  let length: number | undefined;
  let coding: string | undefined;
  let connection = '';
  let idleSeconds = Number.POSITIVE_INFINITY;
  for (let at = 0; at < fields.length; at += 2) {
    const name = (fields[at] as string).toLowerCase();
    const value = fields[at + 1] as string;
    if (name === 'content-length') {
      if (length !== undefined || !/^0*\d{1,15}$/.test(value)) throw malformed('HPE_INVALID_CONTENT_LENGTH');
      length = Number(value);
    } else if (name === 'transfer-encoding') coding = value;
    else if (name === 'connection' || name === 'proxy-connection') connection += `,${value}`;
    else if (name === 'keep-alive') idleSeconds = Number(/timeout=(\d+)/i.exec(value)?.[1] ?? idleSeconds);
  }
  const staysOpen = isHttp11 || (coding === undefined && /\bkeep-alive\b/i.test(connection));
  const keepsAlive = staysOpen && !/\bclose\b/i.test(connection) && idleSeconds > SHORT_IDLE_SECONDS;
  if (coding === undefined) return { length, keepsAlive };
  if (length !== undefined) throw malformed('HPE_INVALID_TRANSFER_ENCODING');
  return { length: /(?:^|,)[ \t]*chunked$/i.test(coding) ? 'chunked' : 'until-close', keepsAlive };
}

/** Returns the error for a malformed response. The codes are those of Node's own parser. */
function malformed(code: string): Error {
  return Object.assign(new Error('the response is malformed'), { code });
}
