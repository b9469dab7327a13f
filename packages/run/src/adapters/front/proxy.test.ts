import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { ProxyPlan, Token } from '../../plan.ts';
import { isListening } from './backend.ts';
import type { Target } from './call.ts';
import { TokenProxy } from './proxy.ts';

const both = {
  accept: [
    { version: 2, token: 'new' },
    { version: 1, token: 'old' },
  ],
  disabled: [],
};
const WAIT = { timeout: 20_000 };
const head = (line: string, ...headers: string[]): string =>
  [`${line} HTTP/1.1`, 'Host: api.example', ...headers, '', ''].join('\r\n');
const valid = (line: string, ...headers: string[]): string => head(line, 'X-Node-Token: new', ...headers);

/** A proxy in front of a program that has the token `old`. Responses below /wait stay open. */
async function start(settings: Partial<ProxyPlan> = {}) {
  const seen: { url: unknown; headers: string[]; body: string; trailers: string[] }[] = [];
  const waiting: ServerResponse[] = [];
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { url, rawHeaders } = request;
    if (url === '/early') return void response.writeHead(413).end('done');
    if (url === '/crash') return void response.destroy();
    const headers = rawHeaders.flatMap((name, at) =>
      at % 2 === 1 || /^connection$/i.test(name) ? [] : `${name.toLowerCase()}: ${rawHeaders[at + 1]}`,
    );
    seen.push({ url, headers, body: await text(request), trailers: request.rawTrailers });
    if (url === '/login' || (url === '/checked' && request.headers['x-node-token'] !== 'old'))
      return void response.writeHead(401).end('refused');
    if (url?.startsWith('/wait')) return void waiting.push(response);
    response.writeHead(200, 'Fine', ['Set-Cookie', 'a', 'Set-Cookie', 'b', 'Trailer', 'sum']).addTrailers({ sum: '7' });
    response.end('done');
  };
  const program = createServer((request, response) => void answer(request, response).catch(() => undefined));
  program.on('upgrade', (request, socket) => {
    if (request.url === '/no') return void socket.end('HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n');
    socket.write(
      `HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n${String(request.headers['x-node-token'])}`,
    );
    socket.on('error', () => undefined).pipe(socket);
  });
  // Both use the number of a port that stays reserved, each at its own address.
  const reserved = createServer().listen(0, '127.0.0.1');
  await once(reserved, 'listening');
  const { port } = reserved.address() as AddressInfo;
  const listen = { host: '127.0.9.1', port };
  const to = { host: '127.0.9.2', port, text: `127.0.9.2:${port}` };
  const proxy = new TokenProxy({
    ports: [{ listen, to: undefined, readyPath: '/' }],
    places: { header: ['X-Node-Token'] },
    exemptPaths: ['/healthz'],
    trustedProxies: [],
    holdLimit: 9,
    holdTimeoutMs: 60_000,
    ...settings,
  });
  await proxy.listen();
  await once(program.listen(to), 'listening');
  proxy.update(both);
  const serve = (token: string, readyStatus = 200, previous?: Token, at = to): Target => {
    const target = {
      to: at,
      token,
      version: token === 'old' ? 1 : 3,
      previous,
      answers: { readyStatus, routes: new Map(), hasPassed: false },
    };
    proxy.serve(target);
    return target;
  };
  const first = serve('old');
  const stop = async (drainMs: number): Promise<void> => {
    await proxy.drain(() => drainMs);
    proxy.disconnect(first);
  };
  onTestFinished(async () => {
    program.close().closeAllConnections();
    reserved.close();
    await proxy.close(true);
  });
  const send = (bytes: string, address = listen) => {
    let received = '';
    const socket = connect(address)
      .on('error', () => undefined)
      .on('data', (part) => {
        received += part.toString();
      });
    socket.write(bytes);
    onTestFinished(() => void socket.destroy());
    return { socket, gets: (expected: string | RegExp) => expect.poll(() => received, WAIT).toMatch(expected) };
  };
  return { proxy, serve, stop, first, seen, waiting, send, to, listen, program };
}

it.each([
  valid('GET //a/../%2e%2f?x=%zz&y=+', 'Accept: a', 'Accept: b', 'X-Forwarded-For: 192.0.2.1', 'X-Name: é'),
  valid('OPTIONS *'),
  valid('DELETE /', 'Content-Length: 0'),
  `${valid('GET /', 'Content-Length: 2')}ab`,
  `${valid('PUT /', 'Content-Length: 2')}ab`,
  `${valid('POST /', 'Transfer-Encoding: chunked')}2\r\nab\r\n0\r\nSum: 1\r\n\r\n`,
])('changes only the token of %j', async (request) => {
  const { send, seen, to } = await start();
  const response = /200 Fine\r\nSet-Cookie: a\r\nSet-Cookie: b.*done.*sum: 7/s;
  await send(request.replace('new', 'old'), to).gets(response);
  await send(request).gets(response);
  expect(seen[1]).toEqual(seen[0]);
});

it.each<[ProxyPlan['places'], (token: string) => string]>([
  [{ header: ['Authorization'] }, (token) => head('GET /', `Authorization: bearer ${token}`)],
  [{ basicUser: ['ops'] }, (token) => head('GET /', `Authorization: Basic ${btoa(`ops:${token}`)}`)],
  [{ header: ['Authorization'] }, (token) => head('GET /', `Authorization: token ${token}`)],
  [{ queryParameter: ['key'] }, (token) => head(`GET /?a=%20+&key=${token}&monkey=new`)],
])('replaces a token placed as %j', async (places, request) => {
  const { send, seen, to } = await start({ places });
  await send(request('old'), to).gets('done');
  await send(request('new')).gets('done');
  await send(request('bad')).gets(' 401 ');
  expect(seen).toEqual([seen[0], seen[0]]);
});

it('exempts only the exact path, and passes on no forged header', async () => {
  const { send, seen } = await start();
  for (const path of ['/healthz/', '/healthz/../a', '/Healthz', '/a?/healthz'])
    await send(head(`GET ${path}`)).gets(' 401 ');
  await send(valid('GET /', 'X-Node-Token: old')).gets(' 401 ');
  await send(head('GET /healthz?a', 'X-Rollcall-Host: a', 'X_Rollcall_Host: a', 'X_Node_Token: a')).gets('done');
  expect(seen).toMatchObject([{ headers: ['host: api.example'] }]);
});

it('lets the program answer Expect, answer early, and fail, all on one connection', async () => {
  const { send } = await start();
  const { socket, gets } = send(valid('POST /', 'Expect: 100-continue', 'Content-Length: 2'));
  await gets('100 Continue');
  socket.write('ab');
  await gets('done');
  socket.write(`${valid('POST /early', 'Content-Length: 500001')}a`);
  await gets(' 413 ');
  socket.write('a'.repeat(500_000) + valid('GET /crash'));
  await gets(' 502 ');
  await send('GET / HTTP/1.0\r\nX-Node-Token: new\r\n\r\n').gets(/\r\n\r\ndone$/);
});

it('forwards a WebSocket until its version is disabled, and opens no tunnel for a refused upgrade', async () => {
  const { send, proxy } = await start();
  const upgrade = ['Connection: Upgrade', 'Upgrade: websocket'];
  await send(head('GET /', ...upgrade)).gets(' 401 ');
  await send(valid('GET /no', ...upgrade)).gets(/ 404 .*Connection: close/s);
  await send(valid('GET /', 'Connection: Upgrade', 'Upgrade: h2c')).gets('done');
  const { socket, gets } = send(valid('GET /', ...upgrade));
  await gets(/ 101 .*old$/s);
  socket.write('ping');
  await gets('oldping');
  await expect
    .poll(() => {
      proxy.update({ ...both, accept: both.accept.slice(1) });
      return socket.destroyed;
    }, WAIT)
    .toBe(true);
});

it('ends a WebSocket before it shows the program’s version to a caller with an older one', async () => {
  const { send, serve } = await start();
  serve('new');
  const [same, other] = ['new', 'old'].map((token) =>
    send(head('GET /', `X-Node-Token: ${token}`, 'Connection: Upgrade', 'Upgrade: websocket')),
  );
  await same?.gets(/new$/);
  await expect.poll(() => other?.socket.destroyed, WAIT).toBe(true);
  await other?.gets(/ 101 .*\r\n$/s);
});

it('passes other messages of a WebSocket to a caller with an older version', async () => {
  const { send, serve } = await start({ places: { header: ['X-Key'] } });
  serve('new');
  const { socket, gets } = send(head('GET /', 'X-Key: old', 'Connection: Upgrade', 'Upgrade: websocket'));
  await gets(' 101 ');
  for (const word of ['ping', 'one']) {
    socket.write(word);
    await gets(new RegExp(`${word}$`));
  }
});

it('sends the headers of a stream at once, and ends it when the caller leaves', async () => {
  const { send, waiting } = await start();
  const { socket, gets } = send(valid('GET /wait'));
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  waiting[0]?.flushHeaders();
  await gets(' 200 ');
  socket.destroy();
  await expect.poll(() => waiting[0]?.destroyed, WAIT).toBe(true);
});

it.each(['Content-Length: 2', 'Transfer-Encoding: chunked'])(
  'keeps the bytes of a file name after %s',
  async (framing) => {
    const { send, waiting } = await start();
    const { gets } = send(valid('GET /wait'));
    await expect.poll(() => waiting.length, WAIT).toBe(1);
    const disposition = 'Content-Disposition: attachment; filename="é€"';
    waiting[0]?.socket?.write(`HTTP/1.1 200 OK\r\n${framing}\r\n${disposition}\r\n\r\na`);
    await gets(disposition);
  },
);

it('gives a held request the token of the restarted program, and answers 503 beyond the limit', async () => {
  const { send, serve, stop, seen } = await start({ holdLimit: 1 });
  await stop(1_000);
  const calls = [1, 2].map(() => send(head('GET /', 'X-Node-Token: old')));
  const first = await Promise.race(calls.map(({ socket }, at) => once(socket, 'data').then(() => at)));
  await calls[first]?.gets(' 503 ');
  serve('new');
  await calls[1 - first]?.gets('done');
  expect(seen).toMatchObject([{ headers: ['host: api.example', 'x-node-token: new'] }]);
});

it.each([valid('GET /wait'), `${valid('POST /wait', 'Transfer-Encoding: chunked')}0\r\n\r\n`])(
  'releases more POSTs than the program takes connections, behind long polls like %j',
  async (poll) => {
    const post = `${valid('POST /', 'Content-Length: 2')}ab`;
    const { send, serve, stop, program, seen, waiting } = await start({ holdLimit: 120 });
    program.maxConnections = 50;
    await stop(1_000);
    // The callers keep their connections. The one beyond the limit shows that all others are held.
    const calls = Array.from({ length: 121 }, (_, at) => send(at < 20 ? poll : post));
    await Promise.race(calls.map(({ socket }) => once(socket, 'data')));
    serve('new');
    await expect.poll(() => seen.length, WAIT).toBe(120);
    for (const response of waiting) response.end('done');
    await Promise.all(calls.map(({ gets }) => gets(/done| 503 /)));
  },
);

it('serves the callers of a program that has kept its previous token, and tells that from a login', async () => {
  const { send, serve, seen } = await start();
  const { answers } = serve('new', 404, { version: 1, token: 'old' });
  for (const count of [2, 3]) {
    await send(valid('GET /login')).gets('refused');
    expect([seen.length, answers.hasKeptToken]).toEqual([count, undefined]);
  }
  await Promise.all([1, 2, 3].map(() => send(valid('GET /checked')).gets(/^HTTP\S+ 200 /)));
  expect(answers.hasKeptToken).toBe(true);
  await send(valid('POST /checked')).gets('done');
});

it.each(['', 'Content-Length: 0\r\n'])('returns only the caller’s token in links, with %j', async (header) => {
  const { send, serve, waiting, seen } = await start({ places: { queryParameter: ['key'] } });
  serve('next+1');
  const { gets } = send(`GET /wait?key=old HTTP/1.0\r\nHost: a\r\nAccept-Encoding: gzip\r\n${header}\r\n`);
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  expect(seen[0]?.headers).toContain('accept-encoding: identity');
  waiting[0]?.writeHead(308, { Location: String(seen[0]?.url), 'Content-Length': 22 }).write('next+1, ne');
  await gets(/Location: \/wait\?key=old\r\n.*old, $/s);
  waiting[0]?.end('xt%2B1, next');
  await gets(/^(?!.*Content-Length).*\r\n\r\nold, old, next$/s);
});

it('returns only the caller’s token after it has sent a request again', async () => {
  const { send, serve, stop, waiting, seen } = await start({ places: { queryParameter: ['key'] } });
  const { gets } = send(head('GET /wait?key=new'));
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  await stop(10);
  waiting[0]?.destroy();
  serve('next');
  await expect.poll(() => seen[1]?.url, WAIT).toBe('/wait?key=next');
  waiting[1]?.writeHead(308, { Location: '/wait?key=next' }).end();
  await gets('Location: /wait?key=new\r\n');
});

it.each([
  ['GET', 'news'],
  ['POST', ' 502 '],
])('answers a long %s that a switch has cut with %j', async (method, answer) => {
  const { send, serve, stop, waiting } = await start();
  const { gets } = send(valid(`${method} /wait`));
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  await stop(10);
  waiting[0]?.destroy();
  serve('new');
  await expect.poll(() => waiting.length, WAIT).toBe(method === 'GET' ? 2 : 1);
  waiting[1]?.end('news');
  await gets(answer);
});

it('moves an open connection to the next process, while the previous one finishes its request', async () => {
  const { send, proxy, serve, first, waiting, to } = await start();
  const next = createServer(({ headers }, response) => response.end(`next has ${String(headers['x-node-token'])}`));
  const at = { host: '127.0.9.3', port: to.port, text: `127.0.9.3:${to.port}` };
  await once(next.listen(at), 'listening');
  onTestFinished(() => next.close().closeAllConnections());
  const open = send(valid('GET /'));
  const slow = send(valid('POST /wait'));
  await open.gets('done');
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  serve('new', 200, undefined, at);
  const ended = proxy.awaitEnd(first, () => 60_000).then(() => waiting[0]?.writableEnded);
  open.socket.write(valid('GET /'));
  await open.gets('next has new');
  waiting[0]?.end('late');
  await slow.gets('late');
  expect(await ended).toBe(true);
});

it('never reports that it is running after it has reported a stop', async () => {
  const { proxy, to } = await start();
  const socket = join(tmpdir(), `rc-uses-${process.pid}-${to.port}.sock`);
  const reports: string[] = [];
  const agent = createServer((request, response) => {
    void text(request).then((body) => [reports.push(body), response.writeHead(204).end()]);
  });
  await once(agent.listen(socket), 'listening');
  onTestFinished(() => agent.close().closeAllConnections());
  proxy.update({ ...both, socket });
  await proxy.close(true);
  // Other versions make a report due at once.
  proxy.update({ accept: both.accept.slice(1), disabled: [], socket });
  await proxy.close(true);
  expect(reports.map((body) => body.includes('"isStopped":true'))).toEqual([false, true, true]);
});

it('listens as long as a stopping program does, and lets running requests finish', async () => {
  const { send, proxy, waiting, program, listen } = await start();
  const running = send(valid('GET /wait'));
  await expect.poll(() => waiting.length, WAIT).toBe(1);
  const stopped = proxy.followStop();
  await send(valid('GET /')).gets(/Connection: close.*done/s);
  program.close();
  await stopped;
  expect(await isListening({ ...listen, text: '' })).toBe(false);
  waiting[0]?.end('late');
  await running.gets(/Connection: close.*late/s);
});

it.each([
  [head('GET /', 'Authorization: Token token="old"'), 'the header Authorization'],
  [head('GET /', `Authorization: Basic ${btoa('ops:new')}`), 'a Basic password'],
  [head('GET /?key=old'), 'the query'],
  [head('GET /?key=bad', 'X-Key: bad'), undefined],
])('refuses %j, and finds a valid token in %s', async (request, place) => {
  const { send, proxy } = await start();
  await send(request).gets(' 401 ');
  expect(proxy.notices.misplaced?.place).toBe(place);
});
