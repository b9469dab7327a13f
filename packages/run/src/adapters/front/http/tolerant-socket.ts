/**
 * undici fails on two things that browsers and curl accept: header lines that end without CR, and a `100 Continue` that
 * nobody asked for. This socket repairs the head of each response before undici reads it.
 */
import type { Socket } from 'node:net';

const [LF, CR, DIGIT_ONE] = [10, 13, 49];
const STATUS_AT = 'HTTP/1.1 '.length;

export interface TolerantSocket extends Socket {
  /** Set this for each request. */
  expectsHead: boolean;
}

/** Changes a socket that has not received data yet. It is no subclass, because only `tls.connect` creates a TLS client. */
export function makeTolerant(plain: Socket, headBytes: number): TolerantSocket {
  const socket = Object.assign(plain, { expectsHead: false });
  const push = socket.push.bind(socket);
  let begun: Buffer | undefined;
  socket.push = (chunk: Buffer | null): boolean => {
    if (chunk === null || !socket.expectsHead) return push(chunk);
    const bytes = begun === undefined ? chunk : Buffer.concat([begun, chunk]);
    const head = findHead(bytes);
    begun = head === undefined && bytes.length <= headBytes && mayBeHttp(bytes) ? bytes : undefined;
    if (begun !== undefined) return true;
    socket.expectsHead = head !== undefined && bytes[STATUS_AT] === DIGIT_ONE;
    if (head === undefined || !(head.lacksCr || socket.expectsHead)) return push(bytes);
    const text = bytes.toString('latin1', 0, head.end).replaceAll(/\r?\n/g, '\r\n');
    // undici would not wait for the final response.
    const repaired = socket.expectsHead ? text.replaceAll(/^(?:proxy-)?connection: *close\r\n/gim, '') : text;
    if (!text.startsWith('100', STATUS_AT)) push(Buffer.from(repaired, 'latin1'));
    return head.end === bytes.length || socket.push(bytes.subarray(head.end));
  };
  return socket;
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
