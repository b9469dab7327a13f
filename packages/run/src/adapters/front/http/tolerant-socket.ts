/**
 * undici fails on two things that browsers and curl accept: header lines that end without CR, and a `100 Continue` that
 * nobody asked for. This socket repairs the head of each response before undici reads it.
 */
import { Socket, type SocketConstructorOpts } from 'node:net';

const [LF, CR, DIGIT_ONE] = [10, 13, 49];
const STATUS_AT = 'HTTP/1.1 '.length;

export class TolerantSocket extends Socket {
  /** Set this for each request. */
  expectsHead = false;
  readonly #headBytes: number;
  #begun: Buffer | undefined;

  constructor(headBytes: number, options?: SocketConstructorOpts) {
    super(options);
    this.#headBytes = headBytes;
  }

  override push(chunk: Buffer | null): boolean {
    if (chunk === null || !this.expectsHead) return super.push(chunk);
    const bytes = this.#begun === undefined ? chunk : Buffer.concat([this.#begun, chunk]);
    const head = findHead(bytes);
    this.#begun = head === undefined && bytes.length <= this.#headBytes && mayBeHttp(bytes) ? bytes : undefined;
    if (this.#begun !== undefined) return true;
    this.expectsHead = head !== undefined && bytes[STATUS_AT] === DIGIT_ONE;
    if (head === undefined || !(head.lacksCr || this.expectsHead)) return super.push(bytes);
    const text = bytes.toString('latin1', 0, head.end).replaceAll(/\r?\n/g, '\r\n');
    // undici would not wait for the final response.
    const repaired = this.expectsHead ? text.replaceAll(/^(?:proxy-)?connection: *close\r\n/gim, '') : text;
    if (!text.startsWith('100', STATUS_AT)) super.push(Buffer.from(repaired, 'latin1'));
    return head.end === bytes.length || this.push(bytes.subarray(head.end));
  }
}

function mayBeHttp(bytes: Buffer): boolean {
  return 'HTTP/'.startsWith(bytes.toString('latin1', 0, 5));
}

function findHead(bytes: Buffer): { end: number; lacksCr: boolean } | undefined {
  let [lineStart, lacksCr] = [0, false];
  for (let at = 0; at < bytes.length; at += 1) {
    if (bytes[at] !== LF) continue;
    const hasCr = bytes[at - 1] === CR;
    lacksCr ||= !hasCr;
    if (at - lineStart === Number(hasCr)) return { end: at + 1, lacksCr };
    lineStart = at + 1;
  }
  return undefined;
}
