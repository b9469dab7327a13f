/** A daemon that resets its connection while the front is still writing to it. `http1.test.ts` covers plain HTTP. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Address } from '../../../plan.ts';
import { NEW, reservePort, startFront, WAIT } from '../front.fixture.ts';
import { createCertificate, standBefore } from './http.fixture.ts';

const LARGE = 'x'.repeat(1_000_000);

function send(to: Address, line: string, headers: string[], body = ''): Socket {
  const socket = connect(to).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.write([line, 'Host: a', `Authorization: ${NEW.token}`, ...headers, '', body].join('\r\n'));
  return socket;
}

it.each([
  ['Transfer-Encoding: chunked', '1e8480\r\n'],
  ['Content-Length: 2000000', ''],
])('passes on the early response of an HTTPS daemon to an upload with %s', async (framing, first) => {
  const paths = createCertificate();
  const cert = readFileSync(paths.cert);
  const key = readFileSync(paths.key);
  let tcp: Socket | undefined;
  const daemon = createHttpsServer({ cert, key }, ({ socket, url }, response) => {
    if (url === '/ready') return void response.end();
    // The front then has more of the body to send before it reads the response.
    caller.write(LARGE);
    socket.write('HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\nConnection: close\r\n\r\nno');
    tcp?.resetAndDestroy();
  });
  daemon.on('connection', (socket: Socket) => (tcp = socket));
  const port = await reservePort('/ready');
  await once(daemon.listen(port.to), 'listening');
  onTestFinished(() => void daemon.close());
  const dial = () => connectTls({ host: port.to.host, port: port.to.port, ca: cert, servername: 'api.test' });
  const { serve } = await startFront({
    ports: [{ ...port, to: { ...port.to, tls: { name: 'api.test', connect: dial } } }],
  });
  expect(await serve(NEW)).toBe('ready');

  const caller = send(port.listen, 'PUT / HTTP/1.1', [framing, 'Connection: close'], first + LARGE);
  let received = '';
  caller.on('data', (chunk) => (received += String(chunk)));
  await new Promise((resolve) => caller.once('close', resolve));
  expect(received).toMatch(/^HTTP\/1.1 413 .*no$/s);
});

it('closes its socket of a tunnel that the daemon resets, although neither side has read its data', async () => {
  const daemon = createServer((_request, response) => response.end());
  const { proxied } = await standBefore(daemon);
  const dialed = vi.spyOn(Socket.prototype, 'connect');
  onTestFinished(() => dialed.mockRestore());
  const caller = send(proxied[0].to, 'GET / HTTP/1.1', ['Connection: Upgrade', 'Upgrade: websocket']);
  const [, atDaemon] = (await once(daemon, 'upgrade')) as [unknown, Socket];
  const atFront = (dialed.mock.contexts as Socket[]).find(({ localPort }) => localPort === atDaemon.remotePort);
  atDaemon.write('HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n');
  await once(caller, 'readable');

  // This is more than the kernel buffers, so the front stops reading, and has a write pending.
  for (const socket of [atDaemon, caller]) socket.write(LARGE.repeat(32));
  await vi.waitUntil(() => atFront?.isPaused() && atFront.writableNeedDrain, WAIT);
  caller.resetAndDestroy();
  await vi.waitUntil(() => atFront?.writableEnded, WAIT);
  atDaemon.resetAndDestroy();
  await expect.poll(() => atFront?.destroyed, WAIT).toBe(true);
});
