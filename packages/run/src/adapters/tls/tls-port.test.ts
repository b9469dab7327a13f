/** Callers ask a server that terminates TLS itself, directly and through its front. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { connect as connectHttp2, createSecureServer, type Http2ServerRequest } from 'node:http2';
import { createServer, type ServerOptions } from 'node:https';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConnectionOptions, createSecureContext, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import type { Address } from '../../plan.ts';
import { NEW, OLD, WAIT } from '../front/front.fixture.ts';
import { FRESH_MS } from './server-answers.ts';
import { connectTo, createPair, listenAt, type Pair, startTlsFront } from './tls.fixture.ts';

const OBSOLETE = { minVersion: 'TLSv1', ciphers: 'DEFAULT:@SECLEVEL=0' } as const;

/** Accepts only the new version, and answers with what it sees of the caller's handshake. */
function answer(request: IncomingMessage | Http2ServerRequest, response: Pick<ServerResponse, 'statusCode' | 'end'>) {
  const socket = request.socket as TLSSocket;
  response.statusCode = request.headers.authorization === NEW.token ? 200 : 401;
  const scheme = request.headers[':scheme'];
  response.end(JSON.stringify([socket.servername, socket.getProtocol(), socket.getCipher().name, scheme]));
}

async function start(options: ServerOptions = createPair()) {
  const front = await startTlsFront(options.key as string);
  const server = createServer(options, answer);
  const stop = await listenAt(server, front.to);
  expect(await front.serve(NEW)).toBe('ready');
  return { ...front, server, stop };
}

async function post(socket: Socket, token: string, close = 'close'): Promise<string> {
  socket.write(
    `POST / HTTP/1.1\r\nHost: a\r\nAuthorization: ${token}\r\nConnection: ${close}\r\nContent-Length: 1\r\n\r\nx`,
  );
  const reply = close === 'close' ? await text(socket) : String((await once(socket, 'data'))[0]);
  return reply.replace(/^HTTP\/1.1 (\d+).*?\r\n\r\n/s, '$1 ');
}

/** Resolves to everything that a caller learns from the handshake and one request, or to `refused`. */
async function call(to: Address, token: string, options: ConnectionOptions = {}) {
  const socket = connectTo(to, options);
  let staple: string | undefined;
  socket.on('OCSPResponse', (response) => {
    staple = response?.toString();
  });
  if (!(await once(socket, 'secureConnect').catch(() => false))) return 'refused';
  const own = socket.getPeerX509Certificate();
  return {
    terms: [socket.getProtocol(), socket.getCipher().name, socket.getEphemeralKeyInfo(), socket.alpnProtocol, staple],
    chain: [own?.fingerprint256, own?.issuerCertificate?.fingerprint256],
    reply: await post(socket, token),
  };
}

const servedWith = ({ cert }: Pair, status = 200) => ({
  chain: [new X509Certificate(cert).fingerprint256, undefined],
  reply: expect.stringMatching(`^${status} `),
});

it.each<[string, ServerOptions, ConnectionOptions]>([
  ['default settings', {}, { ALPNProtocols: ['h2', 'http/1.1'] }],
  ['a caller without a server name', {}, { servername: '' }],
  ['a server with only TLS 1.2', { maxVersion: 'TLSv1.2' }, {}],
  ['a caller with only TLS 1.2', {}, { maxVersion: 'TLSv1.2' }],
  ['one cipher of TLS 1.3', { ciphers: 'TLS_CHACHA20_POLY1305_SHA256' }, {}],
  ['one key exchange group', { ecdhCurve: 'secp384r1' }, {}],
  ['one group with TLS 1.2', { ecdhCurve: 'secp384r1', maxVersion: 'TLSv1.2' }, {}],
  ['an obsolete version that the server allows', OBSOLETE, { ...OBSOLETE, maxVersion: 'TLSv1.1' }],
])("gives a caller with the old version the server's own handshake, for %s", async (_what, own, options) => {
  const { to, listen } = await start({ ...createPair('ec', createPair()), ...own });
  const direct = await call(to, NEW.token, options);
  expect(direct).toMatchObject({
    chain: [expect.any(String), expect.any(String)],
    reply: expect.stringMatching(/^200/),
  });
  expect(await call(listen, OLD.token, options)).toEqual(direct);
});

it.each<[string, ServerOptions, ConnectionOptions]>([
  ['TLS 1.2', { minVersion: 'TLSv1.3' }, { maxVersion: 'TLSv1.2' }],
  ['TLS 1.1', {}, { ...OBSOLETE, maxVersion: 'TLSv1.1' }],
  ['a cipher', { ciphers: 'TLS_AES_256_GCM_SHA384' }, { ciphers: 'TLS_AES_128_GCM_SHA256' }],
  ['a group', { ecdhCurve: 'secp384r1', minVersion: 'TLSv1.3' }, { ecdhCurve: 'X25519' }],
  ['HTTP/2', {}, { ALPNProtocols: ['h2'] }],
])('refuses %s if the server does, and reports no problem', async (_what, own, options) => {
  const pair = createPair();
  const { to, listen, claimed } = await start({ ...pair, ...own });
  expect([await call(to, NEW.token, options), await call(listen, NEW.token, options)]).toEqual(['refused', 'refused']);
  expect(await call(listen, OLD.token)).toMatchObject(servedWith(pair));
  expect(claimed()).toEqual([]);
});

it("passes on the server's stapled OCSP response", async () => {
  const { listen, server } = await start(createPair('rsa'));
  server.on('OCSPRequest', (_certificate, _issuer, respond) => respond(null, Buffer.from('stapled')));
  expect(await call(listen, OLD.token, { requestOCSP: true })).toMatchObject({
    terms: expect.arrayContaining(['stapled']),
  });
});

it.each([true, false])(
  'negotiates HTTP/2 and keeps its scheme, with HTTP/1 at the same port: %s',
  async (allowHTTP1) => {
    const pair = createPair();
    const { to, listen, serve } = await startTlsFront(pair.key);
    await listenAt(createSecureServer({ ...pair, allowHTTP1 }, answer as never), to);
    expect(await serve(NEW)).toBe('ready');
    const socket = connectTo(listen, { ALPNProtocols: ['h2', 'http/1.1'] });
    const session = connectHttp2('https://api.test', { createConnection: () => socket });
    onTestFinished(() => session.destroy());
    const stream = session.request({ authorization: OLD.token });
    expect((await once(stream, 'response'))[0]).toMatchObject({ ':status': 200 });
    expect([socket.alpnProtocol, await text(stream)]).toEqual(['h2', expect.stringMatching(/"api.test".*"https"/)]);
  },
);

it('changes its certificate when the server does, whatever the key file contains before and afterwards', async () => {
  const first = createPair();
  const renewed = createPair('rsa');
  const { listen, server, keyFile, claimed } = await start(first);
  const open = connectTo(listen);
  const expectWithBrokenFiles = async (pair: Pair): Promise<void> => {
    for (const content of ['', renewed.key.slice(0, 300), createPair().key]) {
      writeFileSync(keyFile, content);
      // Another name is another offer, so the front asks the server again.
      expect(await call(listen, OLD.token, { servername: `n${content.length}.test` })).toMatchObject(servedWith(pair));
    }
  };
  expect(await post(open, OLD.token, 'keep-alive')).toMatch(/^200/);
  await expectWithBrokenFiles(first);
  writeFileSync(keyFile, renewed.key);
  await sleep(FRESH_MS);
  expect(await call(listen, OLD.token)).toMatchObject(servedWith(first));

  server.setSecureContext(renewed);
  // The front's own connection for this caller has expired, so its next request meets the new key first.
  expect(await post(open, OLD.token)).toMatch(/^200/);
  await sleep(FRESH_MS);
  await expectWithBrokenFiles(renewed);
  rmSync(keyFile);
  expect(await call(listen, OLD.token)).toMatchObject(servedWith(renewed));
  expect(claimed()).toEqual([]);
});

it('holds known and unknown offers while the server restarts', async () => {
  const pair = createPair();
  const { to, listen, hold, serve, stop } = await start(pair);
  await call(listen, OLD.token);
  await hold().then(stop);
  await sleep(FRESH_MS);
  const known = connectTo(listen);
  await once(known, 'secureConnect');
  const calls = Promise.all([post(known, OLD.token), call(listen, OLD.token, { maxVersion: 'TLSv1.2' })]);
  await sleep(300);
  await listenAt(createServer(pair, answer), to);
  await serve(NEW);
  expect(await calls).toMatchObject([expect.stringMatching(/^200/), servedWith(pair)]);
});

it.each(['http/1.1', 'h2'])('sends no byte of %s to a server with another key', async (protocol) => {
  const pair = createPair();
  const { to, listen, serve, claimed } = await startTlsFront(pair.key);
  const stop = await listenAt(createSecureServer({ ...pair, allowHTTP1: true }, answer as never), to);
  await serve(NEW);
  const sockets = [1, 2, 3].map(() => connectTo(listen, { ALPNProtocols: [protocol] }));
  await Promise.all(sockets.map((socket) => once(socket, 'secureConnect')));
  const send = async (socket: TLSSocket, extra = {}): Promise<number> => {
    if (protocol === 'h2') {
      const session = connectHttp2('https://api.test', { createConnection: () => socket });
      return (await once(session.request({ authorization: OLD.token }), 'response'))[0][':status'];
    }
    const framing = 'chunked' in extra ? 'Transfer-Encoding: chunked\r\n\r\n0' : 'Content-Length: 0';
    socket.write(`POST / HTTP/1.1\r\nHost: a\r\nAuthorization: ${OLD.token}\r\n${framing}\r\n\r\n`);
    return Number(String((await once(socket, 'data'))[0]).slice(9, 12));
  };
  const [control, plain, chunked] = sockets as [TLSSocket, TLSSocket, TLSSocket];
  expect(await send(control)).toBe(200);
  await stop();

  const received: Buffer[] = [];
  const other = createServer({ ...createPair(), ALPNProtocols: ['h2', 'http/1.1'] });
  other.removeAllListeners('secureConnection');
  other.on('secureConnection', (socket) =>
    socket.on('data', (chunk: Buffer) => received.push(chunk)).on('error', String),
  );
  await listenAt(other, to);
  expect(
    [
      await send(chunked, { chunked: true }),
      protocol === 'h2' ? await send(plain) : (await post(plain, OLD.token)).slice(0, 3),
    ].map(Number),
  ).toEqual([502, 502]);
  expect(await serve(NEW)).toBe('waiting');
  await expect.poll(claimed, WAIT).toEqual(['tls']);
  expect(received).toEqual([]);
});

it('passes through and reports a name with another key, or refuses it if no caller may bypass the front', async () => {
  const pair = createPair();
  const other = createPair();
  const contexts = new Map([['other.test', createSecureContext(other)]]);
  const SNICallback: ServerOptions['SNICallback'] = (name, done) => done(null, contexts.get(name));
  const { listen, claimed, bypass } = await start({ ...pair, SNICallback });
  expect(await call(listen, OLD.token, { servername: 'unknown.test' })).toMatchObject(servedWith(pair));
  expect(claimed()).toEqual([]);

  const asOther = { servername: 'other.test' };
  expect(await call(listen, NEW.token, asOther)).toMatchObject(servedWith(other));
  expect(await call(listen, OLD.token, asOther)).toMatchObject(servedWith(other, 401));
  expect(claimed()).toEqual(['tls']);
  const open = connectTo(listen, asOther).resume();
  await once(open, 'secureConnect');
  bypass.isAllowed = false;
  // The close is a reset if the front has not read the end of the handshake yet.
  await new Promise((resolve) => open.on('error', () => undefined).once('close', resolve));
  expect(await call(listen, NEW.token, asOther)).toBe('refused');
  expect(await call(listen, OLD.token)).toMatchObject(servedWith(pair));
  contexts.clear();
  await expect.poll(claimed, WAIT).toEqual([]);
});

it.each<[string, ServerOptions]>([
  ['requires one', { rejectUnauthorized: true }],
  ['requires one with TLS 1.2', { rejectUnauthorized: true, maxVersion: 'TLSv1.2' }],
  ['only asks for one', { rejectUnauthorized: false }],
])('lets a client certificate reach a server that later %s, and reports that', async (_what, own) => {
  const pair = createPair();
  const client = createPair();
  const { to, listen, stop, claimed } = await start(pair);
  expect(claimed()).toEqual([]);
  await stop();
  const server = createServer({ ...pair, ...own, requestCert: true, ca: client.cert }, (request, response) =>
    response.end(String((request.socket as TLSSocket).authorized)),
  );
  await listenAt(server, to);
  await expect.poll(claimed, WAIT).toEqual(['tls']);
  expect(await call(listen, NEW.token, client)).toMatchObject({ reply: '200 true' });
});

it('passes an ACME challenge to the server, and nothing else with that protocol', async () => {
  const pair = createPair();
  const challenge = createPair();
  const { listen, claimed, bypass } = await start({
    ...pair,
    ALPNProtocols: ['acme-tls/1', 'http/1.1', 'h2'],
    SNICallback: (name, done) => done(null, createSecureContext(name === 'new.test' ? challenge : pair)),
  });
  await expect.poll(claimed, WAIT).toEqual([]);
  bypass.isAllowed = false;
  const offer = (...ALPNProtocols: string[]) => call(listen, NEW.token, { servername: 'new.test', ALPNProtocols });
  expect(await offer('acme-tls/1')).toMatchObject(servedWith(challenge));
  expect(await offer('acme-tls/1', 'http/1.1')).toBe('refused');
  expect(claimed()).toEqual([]);
});

it('checks plain HTTP at the TLS port like any request, and reports no problem', async () => {
  const { listen, claimed } = await start();
  expect(await post(connect(listen), 'wrong')).toMatch(/^401/);
  // This server closes such a connection.
  expect(await post(connect(listen), OLD.token)).toMatch(/^502/);
  expect(claimed()).not.toContain('tls');
});
