import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { it } from 'vitest';
import { askPort } from './ask-port.ts';

const host = '127.0.9.3';
const withHost = (request: string, yes: string, no: string): string => (request.includes('Host:') ? yes : no);
const replying = (reply: (request: string) => string) => (socket: Socket) =>
  socket.on('data', (request: Buffer) => socket.end(reply(request.toString())));

it.concurrent.for<[string, (socket: Socket) => unknown, object]>([
  ['a greeting', (socket) => socket.write('+OK 1\r\n'), { kind: 'bytes', mark: '+OK' }],
  ['a closed connection', (socket) => socket.end(), { kind: 'closed' }],
  ['HTTP, with Host', replying((text) => `HTTP/1.1 ${withHost(text, '403', '400')} X\r\n`), { status: 403 }],
  ['another protocol, without Host', replying((text) => withHost(text, '-ATTACK', '-ERR')), { mark: '-ERR' }],
])('reads %s, from the address that it calls', async ([, serve, answer], { expect, onTestFinished }) => {
  const callers = new Set<unknown>();
  const server = createServer((socket) => {
    callers.add(socket.remoteAddress);
    serve(socket.on('error', () => undefined).resume());
  }).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  expect(await askPort({ host, port: (server.address() as AddressInfo).port, path: '/' })).toMatchObject(answer);
  expect([...callers]).toEqual([host]);
});
