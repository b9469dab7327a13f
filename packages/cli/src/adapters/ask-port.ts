/** Calls a port of this host as another host would, and reads the beginning of the answer. */
import { connect, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { connect as connectTls } from 'node:tls';
import { type Answer, type Question, readAnswer } from '../connect/prove/evaluate-move.ts';

/** A server that speaks first gets no request. */
const GREETING_MS = 300;
const ANSWER_MS = 3_000;
/** For the rest of a first line that arrives in pieces. */
const REST_MS = 100;
const ENOUGH_BYTES = 16;

/** IPv4 comes first. Loopback and link-local addresses are left out. */
export function ownAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((list = []) => list)
    .filter(({ internal, address }) => !internal && !/^(?:fe80:|169\.254\.)/.test(address))
    .map(({ address }) => address)
    .sort((a, b) => Number(isIPv6(a)) - Number(isIPv6(b)));
}

export async function askPort(question: Question): Promise<Answer> {
  const { host, port, path, headers = {} } = question;
  // Redis takes the header `Host` for an attack, so only a server that has answered in HTTP gets it.
  const bare = await exchange(question, `GET ${path} HTTP/1.0\r\n\r\n`);
  if (bare.kind !== 'http') return bare;
  const fields = `Host: ${isIPv6(host) ? `[${host}]` : host}:${port}\r\nUser-Agent: rollcall\r\nConnection: close`;
  const more = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return exchange(question, `GET ${path} HTTP/1.1\r\n${fields}\r\n${more.join('')}\r\n`);
}

function isOwn(host: string): boolean {
  return /^(?:127\.|::1$)/.test(host) || ownAddresses().includes(host);
}

function exchange({ host, port, isTls }: Question, request: string): Promise<Answer> {
  const address = { host, port, ...(isOwn(host) && { localAddress: host }) };
  const socket = isTls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address);
  let bytes = Buffer.alloc(0);
  let ending: 'silent' | 'closed' = 'silent';
  const timers: NodeJS.Timeout[] = [];
  const stopAfter = (ms: number): void => {
    const stop = (): void => {
      ending = 'silent';
      socket.destroy();
    };
    timers.push(setTimeout(stop, ms));
  };
  stopAfter(ANSWER_MS);
  socket.once('connect', () => {
    ending = 'closed';
    timers.push(setTimeout(() => bytes.length === 0 && socket.write(request), GREETING_MS));
  });
  socket.on('data', (part: Buffer) => {
    bytes = Buffer.concat([bytes, part]);
    if (bytes.length >= ENOUGH_BYTES) socket.destroy();
    else stopAfter(REST_MS);
  });
  socket.on('error', () => undefined);
  return new Promise((resolve) => {
    socket.once('close', () => {
      for (const timer of timers) clearTimeout(timer);
      resolve(bytes.length > 0 ? readAnswer(bytes) : { kind: ending });
    });
  });
}
