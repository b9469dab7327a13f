/** Callers that close their sending side, and callers that have gone. Both send a FIN. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NEW, OLD, WAIT } from '../front.fixture.ts';
import { createCertificate, standBefore } from './http.fixture.ts';

const request = (line: string, rest = '\r\n', token = OLD.token): string =>
  `${line}\r\nHost: a\r\nAuthorization: ${token}\r\n${rest}`;
const GET = request('GET / HTTP/1.1');
const LARGE = 'x'.repeat(1_000_000);
const CHUNKED = request('POST / HTTP/1.1', 'Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n');
const REQUESTS: [string, string, number][] = [
  ['no body', GET, 0],
  ['HTTP/1.0', request('GET / HTTP/1.0'), 0],
  ['a body', request('POST / HTTP/1.1', 'Content-Length: 2\r\n\r\nab'), 2],
  ['chunks', CHUNKED, 2],
  ['an upgrade that the program declines', request('GET / HTTP/1.1', 'Connection: Upgrade\r\nUpgrade: a\r\n\r\n'), 0],
];

describe.each([false, true])('with TLS: %s', (hasTls) => {
  /** The program answers when the test ends a response of `asked`. */
  async function start(allowsHalfOpen = false) {
    const asked: { response: ServerResponse; bytes: number }[] = [];
    const daemon = createServer((got, response) => {
      if (got.url === '/ready') response.end();
      else
        void text(got).then(
          ({ length }) => asked.push({ response, bytes: length }),
          () => undefined,
        );
    });
    Object.assign(daemon, { httpAllowHalfOpen: allowsHalfOpen });
    const started = await standBefore(daemon, hasTls ? { tls: createCertificate() } : {});
    const open = async (): Promise<{ socket: Socket; tcp: Socket; got: () => string }> => {
      const { to } = started.proxied[0];
      const tcp = connect(to);
      const socket = hasTls ? connectTls({ socket: tcp, rejectUnauthorized: false }) : tcp;
      onTestFinished(() => void socket.destroy());
      let got = '';
      socket.on('data', (chunk) => {
        got += String(chunk);
      });
      await once(socket, hasTls ? 'secureConnect' : 'connect');
      return { socket, tcp, got: () => got };
    };
    const next = () => vi.waitUntil(() => asked.shift(), WAIT);
    /** Never resolves while a call is running. */
    const untilIdle = () => started.front.drain(() => Number.POSITIVE_INFINITY);
    return { ...started, asked, open, next, untilIdle };
  }

  describe.each([false, true])('a caller that closes its sending side (held: %s)', (isHeld) => {
    it.each<[string, string, number]>([
      ...REQUESTS,
      ['a large body', request('POST / HTTP/1.1', `Content-Length: ${LARGE.length}\r\n\r\n${LARGE}`), LARGE.length],
    ])('gets its answer to %s', async (_name, sent, length) => {
      const { open, next, hold, serve } = await start();
      const { socket, got } = await open();
      if (isHeld) await hold();
      socket.end(sent);
      // The FIN behind a large body is read only with that body.
      if (isHeld && length < LARGE.length) await vi.waitUntil(got, WAIT);
      if (isHeld) await serve(NEW);
      const { response, bytes } = await next();
      await vi.waitUntil(got, WAIT);
      response.end('ok');
      await once(socket, 'close');
      expect([bytes, got()]).toEqual([length, expect.stringMatching(/^HTTP\/1\.1 200 OK\r\n.*\r\n\r\nok$/s)]);
    });
  });

  it('answers pipelined requests, with their interim responses and refusals', async () => {
    const { open, next } = await start();
    const { socket, got } = await open();
    socket.end(GET + request('GET / HTTP/1.1', '\r\n', 'wrong') + GET);
    await vi.waitUntil(() => got().length > 1, WAIT);
    const { response } = await next();
    response.writeProcessing();
    response.end('\n');
    (await next()).response.end('\n');
    await once(socket, 'close');
    expect(got()).toMatch(/^HTTP\/1\.1 102 .*\nHTTP\/1\.1 200 .*\nHTTP\/1\.1 401 .*}HTTP\/1\.1 200 /s);
  });

  it.each(REQUESTS)('ends the long poll of a caller that has gone after %s', async (_name, sent) => {
    const { open, next, untilIdle } = await start();
    const { socket } = await open();
    socket.write(sent);
    const { response } = await next();
    socket.destroy();
    await Promise.all([once(response, 'close'), untilIdle()]);
    expect(response.writableEnded).toBe(false);
  });

  it('ends the long poll of a caller that goes some time after its FIN', async () => {
    const { open, next, untilIdle } = await start();
    const { socket, got } = await open();
    socket.end(GET);
    const { response } = await next();
    await vi.waitUntil(got, WAIT);
    socket.destroy();
    await Promise.all([once(response, 'close'), untilIdle()]);
    expect(response.writableEnded).toBe(false);
  });

  describe.each([GET, CHUNKED])('a FIN in the middle of the response to %j', (sent) => {
    async function begin(allowsHalfOpen: boolean) {
      const started = await start(allowsHalfOpen);
      const { socket, tcp, got } = await started.open();
      socket.write(sent);
      const { response } = await started.next();
      response.write('first');
      await vi.waitUntil(() => got().includes('first'), WAIT);
      return { ...started, socket, tcp, got, response };
    }

    it('ends a quiet stream', async () => {
      const { socket, response, untilIdle } = await begin(false);
      socket.destroy();
      await Promise.all([once(response, 'close'), untilIdle()]);
      expect(response.writableEnded).toBe(false);
    });

    it('ends a quiet stream that ignores it, once a reset follows', async () => {
      const { socket, tcp, response, untilIdle } = await begin(true);
      socket.end();
      await once(response.socket as Socket, 'end');
      tcp.resetAndDestroy();
      await untilIdle();
      expect(response.writableEnded).toBe(false);
    });

    it('leaves the rest to a program that goes on', async () => {
      const { socket, response, got } = await begin(true);
      socket.end();
      await once(response.socket as Socket, 'end');
      response.end('last');
      await once(socket, 'close');
      expect(got()).toMatch(/\r\n\r\n5\r\nfirst\r\n4\r\nlast\r\n0\r\n\r\n$/);
    });
  });

  it('gives the program no truncated body for a whole one', async () => {
    const { open, asked, untilIdle } = await start();
    const { socket } = await open();
    socket.end(CHUNKED.slice(0, -5));
    await once(socket, 'close');
    await untilIdle();
    expect(asked).toEqual([]);
  });
});
