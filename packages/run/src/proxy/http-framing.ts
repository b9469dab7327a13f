/**
 * Finds where HTTP/1 messages begin and end in one direction of a connection (RFC 9112), for `http-exchanges.ts`. It
 * decodes only the few headers in `Head`, and skips bodies without storing them.
 */

/** What the reader has extracted from a message's first line and headers. */
export interface Head {
  /** The match of the first line against the reader's pattern. */
  readonly start: RegExpExecArray;
  /** The body length that the headers declare, or `undefined` if they declare none. */
  length: number | 'chunked' | undefined;
  /** The values of `Connection`, in lower case. */
  connection: string;
  expectsContinue: boolean;
  isEventStream: boolean;
}

export interface MessageEvents {
  /** Called after the first line, before the headers are read. */
  onStart?(head: Head): void;
  /**
   * Called after the headers. Returns the body's length, which is infinite if the body lasts until the connection
   * closes.
   */
  onHead(head: Head): number | 'chunked';
  onEnd?(): void;
}

const LF = 0x0a;
/** The size limit for a message head, and for the lines between two chunks. */
const MAX_TEXT_BYTES = 262_144;
const FIELD = /^(content-length|transfer-encoding|connection|expect|content-type)([ \t]*):(.*)$/is;
/**
 * The first bytes of the header lines that are worth decoding: those that can match `FIELD`, the empty line, and lines
 * that begin with whitespace, which continue the previous line.
 */
const FIELD_INITIALS = new Set(Buffer.from('cCtTeE \t\r\n'));
const CHUNK_SIZE = /^([\da-f]{1,12})[ \t]*(?:;|$)/i;

/** An incremental reader for a sequence of requests or responses, whose first lines must match `firstLine`. */
export class MessageReader {
  /**
   * Set if the bytes are not HTTP/1, or if two parsers could disagree about them. The caller must then stop reading.
   */
  isLost = false;
  readonly #firstLine: RegExp;
  readonly #events: MessageEvents;
  #part: 'start' | 'fields' | 'body' | 'size' | 'chunk' | 'chunk-end' | 'trailer' = 'start';
  #head: Head | undefined;
  #line = '';
  #textBytes = 0;
  #bodyBytes = 0;

  constructor(firstLine: RegExp, events: MessageEvents) {
    this.#firstLine = firstLine;
    this.#events = events;
  }

  get isBetweenMessages(): boolean {
    return this.#part === 'start' && this.#line === '';
  }

  /** Reads at most one line or one piece of a body, beginning at `at`, and returns the offset after it. */
  read(bytes: Buffer, at: number): number {
    if (this.#part === 'body' || this.#part === 'chunk') return this.#skipBody(bytes, at);
    const found = bytes.indexOf(LF, at);
    const end = found < 0 ? bytes.length : found + 1;
    this.#textBytes += end - at;
    if (this.#textBytes > MAX_TEXT_BYTES) this.isLost = true;
    else if (found < 0) this.#line += bytes.toString('latin1', at);
    else if (this.#part !== 'fields' || this.#line !== '' || FIELD_INITIALS.has(bytes[at] as number)) {
      const line = this.#line + bytes.toString('latin1', at, found);
      this.#line = '';
      this.isLost = !this.#parseLine(line.endsWith('\r') ? line.slice(0, -1) : line);
    }
    return end;
  }

  #skipBody(bytes: Buffer, at: number): number {
    const count = Math.min(this.#bodyBytes, bytes.length - at);
    this.#bodyBytes -= count;
    this.#textBytes = 0;
    if (this.#bodyBytes > 0) return at + count;
    if (this.#part === 'chunk') this.#part = 'chunk-end';
    else this.#end();
    return at + count;
  }

  /** Processes one line, and returns whether it is valid at this position in the message. */
  #parseLine(line: string): boolean {
    switch (this.#part) {
      case 'start':
        // Some callers send an empty line after a body.
        return line === '' || this.#begin(line);
      case 'fields':
        if (line !== '') return parseField(this.#head as Head, line);
        this.#beginBody(this.#events.onHead(this.#head as Head));
        return true;
      case 'size':
        this.#bodyBytes = Number.parseInt(CHUNK_SIZE.exec(line)?.[1] ?? '', 16);
        this.#part = this.#bodyBytes === 0 ? 'trailer' : 'chunk';
        return !Number.isNaN(this.#bodyBytes);
      case 'chunk-end':
        this.#part = 'size';
        return line === '';
      default:
        if (line === '') this.#end();
        return true;
    }
  }

  #begin(line: string): boolean {
    const start = this.#firstLine.exec(line);
    if (start === null) return false;
    this.#head = { start, length: undefined, connection: '', expectsContinue: false, isEventStream: false };
    this.#part = 'fields';
    this.#events.onStart?.(this.#head);
    return true;
  }

  #beginBody(length: number | 'chunked'): void {
    if (length === 0) this.#end();
    else if (length === 'chunked') this.#part = 'size';
    else [this.#part, this.#bodyBytes] = ['body', length];
  }

  #end(): void {
    this.#part = 'start';
    this.#head = undefined;
    this.#textBytes = 0;
    this.#events.onEnd?.();
  }
}

/** Records a header line in `head`, and returns whether the length of the body is still unambiguous. */
function parseField(head: Head, line: string): boolean {
  const field = FIELD.exec(line);
  if (field === null) return !/^\s/.test(line);
  const [, name = '', gap, text = ''] = field;
  const value = text.trim().toLowerCase();
  const earlier = head.length;
  switch (name.toLowerCase()) {
    case 'content-length':
      head.length = Number(value);
      return gap === '' && /^\d{1,15}$/.test(value) && (earlier ?? head.length) === head.length;
    case 'transfer-encoding':
      head.length = 'chunked';
      return gap === '' && value === 'chunked' && earlier === undefined;
    case 'connection':
      head.connection += `,${value}`;
      break;
    case 'expect':
      head.expectsContinue = true;
      break;
    default:
      head.isEventStream = value.startsWith('text/event-stream');
  }
  return true;
}
