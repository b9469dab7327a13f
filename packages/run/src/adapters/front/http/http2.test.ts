/** Messages of HTTP/2, and the ways in which their streams end. */
import { hash } from 'node:crypto';
import { type EventEmitter, on, once } from 'node:events';
import {
  type ClientHttp2Stream,
  connect,
  constants,
  createServer,
  type Http2Stream,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { ProxyPlan } from '../../../plan.ts';
import { NEW, OLD, WAIT } from '../front.fixture.ts';
import { compare, createCertificate, type Route, standBefore } from './http.fixture.ts';

const POST = { ':method': 'POST' };
const GRPC = { ...POST, 'content-type': 'application/grpc', te: 'trailers' };
const LARGE = 'x'.repeat(1_000_000);
const BODY_FIELD = { places: { header: ['Authorization'], bodyField: ['key'] } };
const ignore = (): void => undefined;

/** Unlike `once`, it outlasts an error. */
const event = (emitter: EventEmitter, name: string) => new Promise((resolve) => emitter.once(name, resolve));

/** The peer has read what was sent before. A single ping may overtake that. */
async function settle({ session }: Pick<Http2Stream, 'session'>): Promise<void> {
  if (session?.connecting) await once(session, 'connect');
  for (let count = 0; count < 2; count += 1) await new Promise((resolve) => session?.ping(resolve));
}

/** All that arrives until the stream closes. */
async function read(stream: Http2Stream) {
  const heads: Record<string, unknown>[] = [];
  let body = '';
  for (const name of ['headers', 'response', 'trailers'])
    stream.on(name, (fields: object) =>
      heads.push(Object.fromEntries(Object.entries(fields).filter(([key]) => key !== 'date'))),
    );
  stream.setEncoding('latin1').on('data', (chunk: string) => {
    body += chunk;
  });
  if (!stream.destroyed) await event(stream, 'close');
  return { heads, body: body.length > 99 ? hash('sha1', body) : body, isReset: stream.rstCode !== 0 };
}

function answer(
  stream: ServerHttp2Stream,
  headers: OutgoingHttpHeaders = {},
  body = 'ok',
  trailers?: OutgoingHttpHeaders,
): void {
  stream.respond(headers, { waitForTrailers: trailers !== undefined, endStream: body === '' });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers ?? {}));
  if (stream.writable) stream.end(body);
}

/** A HEADERS frame that ends the stream, for a field that Node would not send. */
function frameOf({ id = 0 }: Http2Stream, name: string, value: string): Buffer {
  const block = [0, name.length, ...Buffer.from(name), value.length, ...Buffer.from(value)];
  return Buffer.from([0, 0, block.length, 1, 5, 0, 0, 0, id, ...block]);
}

async function start(plan: Partial<ProxyPlan> = {}, settings: Settings = {}) {
  const daemon = createServer({ settings }).on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', ignore);
    if (headers[':path'] === '/ready') answer(stream);
    else daemon.emit('asked', stream, Object.fromEntries(Object.entries(headers)));
  });
  const asked = on(daemon, 'asked');
  const started = await standBefore(daemon, plan);
  const dial = ({ to, token }: Route) => {
    const socket = connectTcp(to);
    const session = connect('http://api.test', { createConnection: () => socket }).on('error', ignore);
    onTestFinished(() => session.destroy());
    const open = (headers: OutgoingHttpHeaders = {}, waitForTrailers = false) =>
      session.request({ authorization: token, ...headers }, { waitForTrailers }).on('error', ignore);
    return { socket, session, open };
  };
  const next = async () => (await asked.next()).value as [ServerHttp2Stream, OutgoingHttpHeaders];
  const begin = async (route: Route, headers?: OutgoingHttpHeaders) => {
    const dialed = dial(route);
    const caller = dialed.open(headers);
    return { ...dialed, caller, served: (await next())[0] };
  };
  /** Never resolves while a call is running. */
  const untilIdle = () => started.front.drain(() => Number.POSITIVE_INFINITY);
  return { ...started, dial, next, begin, untilIdle };
}

it.each<[string, OutgoingHttpHeaders, string | undefined, (stream: ServerHttp2Stream) => void]>([
  [
    'repeated headers',
    { ':path': '//a/../%zz?|', cookie: ['b', 'a'], empty: '', name: '\xe4' },
    undefined,
    (stream) => answer(stream, { 'set-cookie': ['b', 'a'], name: '\xe4' }),
  ],
  ['Host', { host: 'other.test' }, undefined, answer],
  ['HEAD', { ':method': 'HEAD' }, undefined, (stream) => answer(stream, { 'content-length': 9 })],
  ['204', {}, undefined, (stream) => answer(stream, { ':status': 204 })],
  ['304', {}, undefined, (stream) => answer(stream, { ':status': 304, 'content-length': 9 })],
  [
    'a range',
    { range: 'bytes=1-2' },
    undefined,
    (stream) => answer(stream, { ':status': 206, 'content-range': 'bytes 1-2/9', 'content-length': 2 }),
  ],
  [
    '100 and 103',
    POST,
    'a',
    (stream) => {
      for (const status of [100, 103]) stream.additionalHeaders({ ':status': status, link: '</a.css>' });
      answer(stream);
    },
  ],
  ['empty bodies', POST, '', (stream) => answer(stream, {}, '')],
  [
    'large bodies and trailers',
    { ...POST, te: 'trailers' },
    LARGE,
    (stream) => answer(stream, {}, LARGE, { sum: ['1', '2'] }),
  ],
  ['an answer before the upload is read', POST, LARGE, answer],
  ['an error page for gRPC', GRPC, 'a', (stream) => answer(stream, { ':status': 404 })],
])('passes %s as they are', async (_, headers, body, respond) => {
  const started = await start();
  const result = await compare(started, async (route) => {
    const caller = started.dial(route).open(headers, body === LARGE);
    const got = read(caller.on('wantTrailers', () => caller.sendTrailers({ sum: 3 })).end(body));
    const [served, fields] = await started.next();
    const seen = read(served);
    respond(served);
    return { fields, seen: await seen, got: await got };
  });
  expect(result).toMatchObject({ seen: { isReset: false }, got: { isReset: false } });
  await started.untilIdle();
});

it.each(['GET', 'HEAD', 'POST'])('refuses %s with a wrong token', async (method) => {
  const { dial, proxied } = await start();
  for (const [authorization, status] of [
    ['wrong', 401],
    [OLD.token, 200],
  ] as const) {
    const { heads } = await read(dial(proxied[0]).open({ ':method': method, ':path': '/ready', authorization }));
    expect(heads).toMatchObject([{ ':status': status }]);
  }
});

type Ending = (stream: Http2Stream, socket: Socket) => unknown;
const BREAKS: [string, Ending][] = [
  ['a reset', (stream) => stream.destroy(new Error('broken'))],
  ['a reset without an error', (stream) => stream.destroy()],
  ['the end of the session', (stream) => stream.session?.destroy()],
  ['a lost connection', (_, socket) => socket.resetAndDestroy()],
];
const ENDINGS: [string, Ending][] = [...BREAKS, ['its end', (stream) => stream.end()]];

it.each(ENDINGS)('tells the daemon whether an upload is whole after %s', async (name, end) => {
  const { begin, proxied, untilIdle } = await start();
  for (const isAnswered of [false, true])
    for (const headers of [POST, GRPC]) {
      const { caller, served, socket } = await begin(proxied[1], headers);
      const seen = read(served);
      caller.resume().write('part');
      await once(served, 'data');
      if (isAnswered) {
        answer(served, {}, 'ok', { 'grpc-status': 0 });
        await once(caller, 'trailers');
      } else served.on('end', () => served.closed || answer(served));
      end(caller, socket);
      expect(await seen, `${isAnswered}`).toMatchObject({ body: 'part', isReset: name !== 'its end' });
    }
  await untilIdle();
});

it.each(ENDINGS)('tells the caller whether a response is whole after %s', async (name, end) => {
  const { begin, proxied, sockets, untilIdle } = await start();
  for (const route of proxied) {
    const { caller, served } = await begin(route);
    const got = read(caller);
    served.write('half');
    await once(caller, 'data');
    end(served, sockets.at(-1) as Socket);
    expect(await got).toMatchObject({ body: 'half', isReset: name !== 'its end' });
  }
  await untilIdle();
});

it.each(BREAKS)('releases a call whose caller disconnects by %s', async (_, end) => {
  const { dial, begin, next, proxied, serve, untilIdle } = await start(BODY_FIELD);
  const requests = [{}, { ':method': 'HEAD' }, GRPC];
  for (const headers of requests) {
    const { caller, served, socket } = await begin(proxied[0], headers);
    if (caller.writable) caller.write(LARGE);
    await settle(caller);
    end(caller, socket);
    await read(served);
  }
  await untilIdle();
  const staying = dial(proxied[0]);
  for (const headers of [...requests, { ...POST, 'content-type': 'application/json' }]) {
    const { open, socket } = dial(proxied[0]);
    const held = open(headers);
    if (held.writable) held.write('{}');
    await settle(held);
    end(held, socket);
  }
  const got = read(staying.open({ ':path': '/staying' }));
  await settle(staying);
  await serve(NEW);
  const [served, headers] = await next();
  expect(headers[':path']).toBe('/staying');
  answer(served);
  expect((await got).body).toBe('ok');
  await untilIdle();
});

it.each(['', 'too large'])('stops an upload that the daemon has refused with %j', async (body) => {
  const started = await start();
  const got = await compare(started, async (route) => {
    const { caller, served } = await started.begin(route, POST);
    caller.write(LARGE);
    answer(served, { ':status': 413 }, body);
    return read(caller);
  });
  expect(got).toEqual({ heads: [{ ':status': 413 }], body, isReset: false });
  await started.untilIdle();
});

it('finishes a request after GOAWAY, and connects again for the next', async () => {
  const { begin, proxied } = await start();
  const { caller, served, open } = await begin(proxied[1]);
  served.session?.goaway();
  served.write('o');
  const got = read(caller);
  await once(caller, 'data');
  expect((await read(open({ ':path': '/ready' }))).body).toBe('ok');
  served.end('k');
  expect(await got).toMatchObject({ body: 'ok', isReset: false });
});

it('tells the caller of a request that GOAWAY has left out', async () => {
  const started = await start();
  const code = await compare(started, async (route) => {
    const { served, open, session } = await started.begin(route);
    const second = open(POST).end('a');
    await started.next();
    served.session?.goaway(0, served.id);
    await read(second);
    session.destroy();
    return second.rstCode;
  });
  expect(code).toBe(constants.NGHTTP2_REFUSED_STREAM);
});

it.each(['', 'a'])('sends held requests with the body %j within the daemon’s limit of streams', async (body) => {
  const { dial, next, proxied, hold, serve } = await start({}, { maxConcurrentStreams: 2 });
  await hold();
  const dialed = dial(proxied[1]);
  const held = Array.from({ length: 6 }, () => dialed.open(POST));
  await settle(dialed);
  const got = held.map((caller) => read(caller.end(body)));
  await settle(dialed);
  await serve(NEW);
  for (const [at, one] of got.entries()) {
    const [served] = await next();
    // Those that wait for a stream still belong to this process.
    if (at === 1) await hold();
    expect((await read(served.end('ok'))).body).toBe(body);
    expect((await one).body).toBe('ok');
  }
});

it.each([true, false])('replaces a field of the body (with a length: %s)', async (hasLength) => {
  const started = await start({ places: { bodyField: ['key'] } });
  const send = (route: Route): ClientHttp2Stream => {
    const body = JSON.stringify({ text: `ä${LARGE}`, key: route.token });
    const length = hasLength ? Buffer.byteLength(body) : undefined;
    const headers = { ...POST, authorization: undefined, 'content-type': 'application/json', 'content-length': length };
    return started.dial(route).open(headers).end(body);
  };
  await compare(started, async (route) => {
    const got = read(send(route));
    const [served, fields] = await started.next();
    const seen = await read(served.on('end', () => answer(served, {}, NEW.token)));
    expect((await got).body).toBe(route.token);
    return { fields, seen };
  });
  expect((await read(send({ ...started.proxied[0], token: 'wrong' }))).heads).toMatchObject([{ ':status': 401 }]);
});

it('makes the daemon wait for a slow reader, and serves the other streams', async () => {
  const started = await start();
  const got = await compare(started, async (route) => {
    const { caller, served, open } = await started.begin(route);
    served.end(LARGE);
    for (let count = 0; count < 20; count += 1) expect((await read(open({ ':path': '/ready' }))).body).toBe('ok');
    expect(served.writableFinished).toBe(false);
    return read(caller);
  });
  expect(got).toMatchObject({ body: hash('sha1', LARGE), isReset: false });
});

it.each(['reads on', 'loses its version'])('outlasts the daemon for a slow reader that %s', async (then) => {
  const { begin, proxied, sockets, front, untilIdle } = await start();
  const { caller, served } = await begin(proxied[0]);
  const body = LARGE.slice(0, 250_000);
  const { session } = served;
  await read(served.end(body));
  await settle({ session });
  sockets.at(-1)?.destroy();
  await settle(caller);
  if (then === 'reads on') expect(await read(caller)).toMatchObject({ body: hash('sha1', body), isReset: false });
  else
    await expect
      .poll(() => {
        front.poll({ accept: [OLD], disabled: [] });
        return caller.rstCode;
      }, WAIT)
      .toBeGreaterThan(0);
  await untilIdle();
});

it.each([
  ['599', 599],
  ['799', 502],
])('answers the status %s with %i', async (sent, status) => {
  const { begin, proxied, sockets } = await start();
  const { caller, served } = await begin(proxied[0]);
  await settle(served);
  sockets.at(-1)?.write(frameOf(served, ':status', sent));
  expect((await read(caller)).heads).toMatchObject([{ ':status': status }]);
});

it.each([
  ['sum', [{ sum: '1' }]],
  ['http2-settings', []],
])('passes the trailer %s as %j', async (name, heads) => {
  const { begin, proxied, sockets } = await start();
  const { caller, served, socket } = await begin(proxied[0], POST);
  const seen = read(served);
  const got = read(caller);
  served.respond();
  await once(caller, 'response');
  socket.write(frameOf(caller, name, '1'));
  await once(served, 'end');
  sockets.at(-1)?.write(frameOf(served, name, '1'));
  await once(caller, 'end');
  for (const stream of [caller, served]) stream.destroy();
  expect([(await seen).heads, (await got).heads.slice(1)]).toEqual([heads, heads]);
});

it.each([
  [true, 'http'],
  [false, 'https'],
])('gives the daemon a scheme that fits its transport only after ending TLS (%s: %s)', async (hasTls, scheme) => {
  const { proxied, next } = await start(hasTls ? { tls: createCertificate() } : {});
  const [{ to, token }] = proxied;
  const session = connect(`${hasTls ? 'https' : 'http'}://${to.text}`, { rejectUnauthorized: false }).on(
    'error',
    ignore,
  );
  onTestFinished(() => session.destroy());
  session.request({ ':scheme': 'https', authorization: token }).on('error', ignore);
  expect((await next())[1]).toMatchObject({ ':scheme': scheme });
});
