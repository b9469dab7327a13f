import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { createServer as createTlsServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import type { Address, ProxyPlan } from '../../plan.ts';
import { RECENT_TRAFFIC_MS, TEST_INTERVAL_MS } from '../../proxy/protocol-mismatch.ts';
import { tryHandshake } from '../system/try-handshake.ts';
import { NEW, OLD, reservePort, startFront, WAIT } from './front.fixture.ts';
import { createCertificate } from './http/http.fixture.ts';
import { ProtocolWatch } from './protocol-watch.ts';

/** `tls` answers plain HTTP with 400, as nginx does. `both` serves it. `other` closes every connection. */
type Protocol = 'http' | 'tls' | 'both' | 'other';

/** Starts a server whose protocol can change. In HTTP, it closes the connection of a caller without the token. */
async function startServer(to: Address, protocol: Protocol) {
  const state = { protocol, handshakes: 0, plainText: '' };
  const { cert, key } = createCertificate();
  const tls = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) });
  const http = createHttpServer(({ headers, socket }, response) => {
    if (state.protocol === 'http' && !headers.authorization?.includes(OLD.token)) socket.destroy();
    else response.writeHead(state.protocol === 'tls' ? 400 : 200, { Connection: 'close' }).end();
  });
  const route = (socket: Socket, begun: Buffer): void => {
    const isHello = begun[0] === 22;
    if (isHello) state.handshakes += 1;
    else state.plainText += begun.toString();
    socket.pause().unshift(begun);
    if (state.protocol === 'other') socket.destroy();
    else if (isHello && state.protocol !== 'http') tls.emit('connection', socket);
    else http.emit('connection', socket.resume());
  };
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', (begun: Buffer) => route(socket, begun));
  });
  await once(server.listen(to), 'listening');
  onTestFinished(() => void server.close());
  return state;
}

async function startWatch(protocol: Protocol) {
  const { to } = await reservePort();
  const server = await startServer(to, protocol);
  let nowMs = 0;
  const lastReady = () => ({ to, ways: [{ headers: { Authorization: OLD.token } }] });
  const watch = new ProtocolWatch({ readyPath: '/', terminatesTls: false, lastReady }, () => nowMs);
  const mismatchAfter = async (ms: number) => {
    nowMs += ms;
    await watch.testIfDue();
    return watch.mismatch;
  };
  return { server, mismatchAfter, receiveUnparsed: () => watch.recordUnparsed(to) };
}

async function startBehindFront(protocol: Protocol, plan: Partial<ProxyPlan> = {}) {
  const port = await reservePort();
  const server = await startServer(port.to, protocol);
  const { front, ...started } = await startFront({ ports: [port], ...plan });
  const claimed = (): string[] => {
    front.poll({ accept: [NEW, OLD], disabled: [] });
    return started.claimed();
  };
  return { ...started, server, claimed, at: port.listen };
}

it('reports nothing for a scanner at a plain server, and limits the tests that the scanner causes', async () => {
  const { server, mismatchAfter, receiveUnparsed } = await startWatch('http');
  expect([await mismatchAfter(TEST_INTERVAL_MS), server.handshakes]).toEqual([undefined, 0]);
  for (let sent = 0; sent < 5; sent += 1) {
    receiveUnparsed();
    expect([await mismatchAfter(1), server.handshakes]).toEqual([undefined, 1]);
  }
  // The traffic since that test still gets one of its own, so a scanner cannot hide a change.
  server.protocol = 'tls';
  expect(await mismatchAfter(TEST_INTERVAL_MS)).toBe('tls');
});

it.each([
  ['tls', 'tls'],
  ['other', 'not_http'],
] as const)('reports the protocol %s without further traffic, until it is HTTP again', async (protocol, mismatch) => {
  const { server, mismatchAfter, receiveUnparsed } = await startWatch(protocol);
  receiveUnparsed();
  expect([await mismatchAfter(0), await mismatchAfter(2 * RECENT_TRAFFIC_MS)]).toEqual([mismatch, mismatch]);
  server.protocol = 'http';
  expect(await mismatchAfter(TEST_INTERVAL_MS)).toBeUndefined();
});

it('sends no token to a TLS port', async () => {
  const { server, mismatchAfter, receiveUnparsed } = await startWatch('tls');
  receiveUnparsed();
  expect(await mismatchAfter(0)).toBe('tls');
  expect([server.plainText.startsWith('GET /'), server.plainText.includes(OLD.token)]).toEqual([true, false]);
});

it('reports a server with both protocols only for a minute after one handshake', async () => {
  const { mismatchAfter, receiveUnparsed } = await startWatch('both');
  receiveUnparsed();
  expect([await mismatchAfter(0), await mismatchAfter(RECENT_TRAFFIC_MS)]).toEqual(['tls', undefined]);
});

it('reports a server that turns on TLS behind its front, until it restarts without TLS', async () => {
  const { server, serve, hold, claimed, at } = await startBehindFront('http');
  expect([await serve(OLD), claimed(), server.handshakes]).toEqual(['ready', [], 0]);
  server.protocol = 'tls';
  expect(await tryHandshake(at)).toBe('other');
  await expect.poll(claimed, WAIT).toEqual(['tls']);
  await hold();
  server.protocol = 'http';
  expect([await serve(OLD), claimed()]).toEqual(['ready', []]);
});

it('reports a server that stops answering HTTP behind its front, until that change is undone', async () => {
  const { server, serve, hold, claimed, at } = await startBehindFront('http');
  await serve(OLD);
  server.protocol = 'other';
  const answer = await text(connect(at).end('PROXY TCP4 192.0.2.2 192.0.2.1 4000 80\r\n'));
  expect(answer).toMatch(/^HTTP\/1.1 400 /);
  await expect.poll(claimed, WAIT).toEqual(['not_http']);
  await hold();
  server.protocol = 'http';
  expect([await serve(OLD), claimed()]).toEqual(['ready', []]);
});

it.each([false, true])('reports a TLS server at its start (the front has a certificate: %s)', async (hasTls) => {
  const plan = { tls: hasTls ? createCertificate() : undefined };
  const secure = await startBehindFront('tls', plan);
  const plain = await startBehindFront('http', plan);
  await Promise.all([secure.serve(OLD), plain.serve(OLD)]);
  expect([secure.claimed(), plain.claimed()]).toEqual([['tls'], []]);
});

it('reports a TLS server that never becomes ready, because it closes plain connections', async () => {
  const port = await reservePort();
  const { cert, key } = createCertificate();
  const server = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) }).listen(port.to);
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const { front, serve, claimed } = await startFront({ ports: [port] });
  expect(await serve(OLD)).toBe('waiting');
  front.poll(undefined);
  await expect.poll(claimed, WAIT).toEqual(['tls']);
});
