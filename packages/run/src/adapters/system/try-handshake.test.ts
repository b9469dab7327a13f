import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import type { Address } from '../../plan.ts';
import { createCertificate } from '../front/http/http.fixture.ts';
import { tryHandshake } from './try-handshake.ts';

async function listen(server: Server): Promise<Address> {
  server.on('connection', (socket: Socket) => socket.on('error', () => undefined));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, text: 'server' };
}

it.each<[string, TlsOptions]>([
  ['has a self-signed certificate', {}],
  ['requires a client certificate', { requestCert: true, rejectUnauthorized: true, maxVersion: 'TLSv1.2' }],
  ['has no certificate for a caller without a server name', { cert: undefined, key: undefined }],
  ['supports only TLS 1.0', { minVersion: 'TLSv1', maxVersion: 'TLSv1' }],
])('recognizes a TLS server that %s', async (_what, options) => {
  const { cert, key } = createCertificate();
  const server = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key), ...options });
  expect(await tryHandshake(await listen(server))).toBe('tls');
});

it('recognizes an alert that arrives in pieces', async () => {
  const server = createServer((socket) => {
    socket.resume().write(Buffer.from('1503', 'hex'));
    setTimeout(() => socket.end(Buffer.from('0300020270', 'hex')), 20);
  });
  expect(await tryHandshake(await listen(server))).toBe('tls');
});

it.each<[string, () => Server]>([
  ['answers 400 in plain HTTP', () => createHttpServer()],
  ['echoes its input', () => createServer((socket) => socket.pipe(socket))],
  ['closes the connection', () => createServer((socket) => socket.destroy())],
])('finds no TLS at a server that %s', async (_what, create) => {
  expect(await tryHandshake(await listen(create()))).toBe('other');
});

it('has no result for a silent server or a closed port', async () => {
  const server = createServer((socket) => socket.resume());
  const to = await listen(server);
  expect(await tryHandshake(to, 100)).toBe('silent');
  server.close();
  expect(await tryHandshake(to)).toBe('silent');
});
