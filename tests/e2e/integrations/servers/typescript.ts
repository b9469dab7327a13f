/** A service that uses integrations/typescript/rollcall.ts, with the server that the first argument names. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createRequire, flushCompileCache } from 'node:module';
import type { AddressInfo } from 'node:net';
import { Rollcall } from '../../../../integrations/typescript/rollcall.ts';

const [kind = '', directory = ''] = process.argv.slice(2);
const rollcall = new Rollcall(directory);

function answer(request: IncomingMessage, response: ServerResponse): void {
  if (request.url === '/crowd')
    for (let at = 0; at < 11_000; at += 1) rollcall.check(rollcall.tokenToSend(), { userAgent: String(at) });
  if (request.url === '/events') response.write('data: open\n\n');
  else response.end(request.url === '/send' ? rollcall.tokenToSend() : `version ${request.tokenVersion}`);
}

async function listen(): Promise<Server> {
  if (kind === 'express') {
    const { default: express } = await import('express');
    return express().use(rollcall.middleware).use(answer).listen(0, '127.0.0.1');
  }
  if (kind === 'fastify') {
    // The hub's copy of Fastify, without loading the hub.
    const requireFromHub = createRequire(new URL('../../../../packages/hub/', import.meta.url));
    const fastify: typeof import('@rollcall/hub/parts').fastify = requireFromHub('fastify');
    const app = fastify();
    app.addHook('onRequest', (request, reply, done) => rollcall.middleware(request.raw, reply.raw, done));
    app.get('/*', (request, reply) => {
      reply.hijack();
      answer(request.raw, reply.raw);
    });
    await app.listen({ port: 0, host: '127.0.0.1' });
    return app.server;
  }
  const server = createServer((request, response) => {
    rollcall.middleware(request, response, () => answer(request, response));
  });
  return server.listen(0, '127.0.0.1');
}

const server = await listen();
server.on('upgrade', (request, socket) =>
  rollcall.upgrade(request, socket, () => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    socket.on('error', () => undefined).pipe(socket);
  }),
);
if (!server.listening) await new Promise((resolve) => server.once('listening', resolve));
// Node saves the cache only at a normal exit, and tests kill this process.
flushCompileCache();
console.log((server.address() as AddressInfo).port);
