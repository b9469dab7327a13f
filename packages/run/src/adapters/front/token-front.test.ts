import { createHmac, hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { Address, ProxyPlan } from '../../plan.ts';
import { NEW, OLD, reservePort, startFront } from './front.fixture.ts';
import { BODY_BYTES } from './http/read-body.ts';

const derived = (token: string): string => hash('sha256', `search ${token}`);

async function listen(to: Address, listener: RequestListener): Promise<void> {
  const server = createServer(listener).listen(to.path ?? to);
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
}

async function ask(at: Address, headers: Record<string, string>, body?: string) {
  const sent = request({ ...at, method: body === undefined ? 'GET' : 'POST', headers, agent: false });
  if ('Expect' in headers) sent.on('continue', () => sent.end(body));
  else sent.end(body);
  const [response] = (await once(
    sent.on('error', () => undefined),
    'response',
  )) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

/** The program takes its token anywhere, and a key that it derives from it. It refuses with 403, and the proxy with 401. */
async function start(plan: Partial<ProxyPlan> = { sharesPort: true }) {
  const port = await reservePort();
  const program = { token: OLD.token, isOpen: false, headers: {}, body: '' };
  await listen(port.to, (incoming, response) => {
    void text(incoming).then((body) => {
      Object.assign(program, { headers: incoming.headers, body });
      const key = [program.token, derived(program.token)].find((one) =>
        (incoming.rawHeaders.join() + body).includes(one),
      );
      response.statusCode = key !== undefined || program.isOpen ? 200 : 403;
      response.end(key);
    });
  });
  const started = await startFront({ ports: [port], ...plan });
  expect(await started.serve(OLD)).toBe('ready');
  const restart = async (token = NEW) => {
    await started.hold();
    program.token = token.token;
    return started.serve(token);
  };
  const statusWith = async (key: string) => (await ask(port.listen, { Authorization: `Bearer ${key}` })).status;
  return { ...started, at: port.listen, program, restart, statusWith };
}

it('refuses another key unless the port is shared, and says that the program might have accepted it', async () => {
  const own = await start({});
  const shared = await start();
  expect(await ask(own.at, {})).toMatchObject({
    status: 401,
    headers: { 'www-authenticate': 'Bearer realm="service"' },
  });
  expect([await shared.statusWith('wrong'), own.claimed(), shared.claimed()]).toEqual([403, [], []]);
  expect([await own.statusWith(derived(OLD.token)), own.claimed()]).toEqual([401, ['declines']]);
  expect([await shared.statusWith(derived(OLD.token)), shared.claimed()]).toEqual([200, ['shares']]);
});

it('rejects a disabled version, even though the program still accepts it', async () => {
  const { front, statusWith } = await start();
  expect(await statusWith(OLD.token)).toBe(200);
  front.poll({ accept: [NEW], disabled: [] });
  expect([await statusWith(OLD.token), await statusWith(NEW.token)]).toEqual([403, 200]);
});

it('changes a body only to keep a newer version from the caller, and corrects its length', async () => {
  const { at, restart } = await start({});
  expect((await ask(at, { Authorization: NEW.token })).body).toBe(OLD.token);
  await restart();
  expect(await ask(at, { Authorization: OLD.token })).toMatchObject({
    body: OLD.token,
    headers: { 'content-length': `${OLD.token.length}` },
  });
});

it.each([
  [[], '192.0.0.8', 'http', {}],
  [['127.0.0.1'], '192.0.2.9', 'https', { 'x-forwarded-user': 'root' }],
])('behind the proxies %j, tells the program of %s', async (trustedProxies, address, scheme, kept) => {
  const { at, program } = await start({ sharesPort: true, trustedProxies });
  const claimed = { 'X-Real-IP': '::1', X_Forwarded_For: '::1', Forwarded: 'for=_a', 'True-Client-IP': '::1' };
  await ask(at, {
    ...claimed,
    'X-Forwarded-For': '::1, 192.0.2.9',
    'X-Forwarded-Proto': 'https',
    'X-Forwarded-User': 'root',
    Connection: 'X-Real-IP',
  });
  expect(program.headers).toEqual({
    host: at.text,
    connection: 'keep-alive',
    'x-forwarded-for': address,
    'x-real-ip': address,
    'x-forwarded-proto': scheme,
    forwarded: `for=${address};proto=${scheme};host="${at.text}"`,
    ...kept,
  });
});

it.each([
  [200, 401, 401, 'ready'],
  [200, 302, 302, 'ready'],
  [200, 200, 200, 'unguarded'],
  [200, 401, 200, 'unguarded'],
  [302, 302, 302, 'unguarded'],
  [404, 404, 404, 'unguarded'],
])('takes %i for the token, %i for a wrong one and %i for none as %s', async (right, wrong, none, readiness) => {
  const port = await reservePort();
  await listen(port.to, ({ headers: { authorization } }, response) => {
    response.writeHead(authorization === undefined ? none : authorization.endsWith(OLD.token) ? right : wrong).end();
  });
  const { serve } = await startFront({ ports: [port], sharesPort: true });
  expect([await serve(OLD, false), await serve(OLD)]).toEqual([readiness.replace('unguarded', 'waiting'), readiness]);
});

it.each([
  ['/report', 'unguarded'],
  ['POST /report', 'ready'],
])('with --ready-path %s, takes a program that answers only POST as %s', async (readyPath, readiness) => {
  const port = await reservePort();
  await listen(port.to, ({ method, url, headers: { authorization } }, response) => {
    const isKnown = method === 'POST' && url === '/report';
    response.writeHead(isKnown ? (authorization?.endsWith(OLD.token) ? 200 : 401) : 405).end();
  });
  const { serve } = await startFront({ ports: [{ ...port, readyPath }], sharesPort: true });
  expect(await serve(OLD)).toBe(readiness);
});

it('stops sharing the port of a program that no longer checks its token', async () => {
  const { program, restart, statusWith } = await start();
  program.isOpen = true;
  expect([await restart(), await statusWith('wrong'), await statusWith(OLD.token)]).toEqual(['worse', 401, 200]);
});

it('reports a caller whose key stopped working at the switch, until the rollback', async () => {
  const { restart, statusWith, claimed, front } = await start();
  const search = async () => [await statusWith(derived(OLD.token)), claimed().includes('drops')];
  expect(await search()).toEqual([200, false]);
  await restart();
  for (let count = 0; count < 4; count += 1) expect(await search()).toEqual([403, true]);
  expect(front.isWorse()).toBe(false);
  await restart();
  expect(claimed()).toContain('drops');
  await restart(OLD);
  expect(await search()).toEqual([200, false]);
});

it('reports a token in a location that it does not check, but not in the URL of a page', async () => {
  const { at, claimed } = await start();
  await ask(at, { Referer: `http://a/?token=${OLD.token}` });
  expect(claimed()).toEqual([]);
  expect([(await ask(at, { 'X-Key': OLD.token })).status, claimed()]).toEqual([200, ['misplaced']]);
});

const inBody = { places: { bodyField: ['key'] } };
const bodyOf = (token: string, bytes = 200_000): string => `key=${token}&rest=${'a'.repeat(bytes)}`;

it.each<Record<string, string>>([{}, { 'Transfer-Encoding': 'chunked' }, { Expect: '100-continue' }])(
  'reads a body with %j, up to the limit',
  async (headers) => {
    const { at, program, claimed } = await start({ ...inBody, sharesPort: true });
    expect((await ask(at, headers, bodyOf(NEW.token))).status).toBe(200);
    expect([program.body === bodyOf(OLD.token), claimed()]).toEqual([true, []]);
    expect((await ask(at, headers, bodyOf(OLD.token, BODY_BYTES))).status).toBe(200);
    expect([program.body === bodyOf(OLD.token, BODY_BYTES), claimed()]).toEqual([true, ['unread']]);
  },
);

it('refuses a body beyond the limit before it is sent, unless the port is shared', async () => {
  const { at } = await start(inBody);
  const statusOf = async (body: string) =>
    (await ask(at, { Expect: '100-continue', 'Content-Length': `${body.length}` }, body)).status;
  expect([
    await statusOf(bodyOf(NEW.token)),
    await statusOf(bodyOf('wrong')),
    await statusOf(bodyOf(NEW.token, BODY_BYTES)),
  ]).toEqual([200, 401, 413]);
});

it('waits for every port of a program, and reaches one on a Unix socket', async () => {
  const first = await reservePort();
  const reserved = await reservePort();
  const path = `${tmpdir()}/rc-front-${process.pid}-${reserved.to.port}.sock`;
  const second = { ...reserved, to: { host: 'localhost', port: 0, text: path, path } };
  const { serve } = await startFront({ ports: [first, second] });
  await listen(first.to, (_, response) => response.end('first'));
  expect(await serve(OLD)).toBe('waiting');
  await listen(second.to, (_, response) => response.end('second'));
  expect(await serve(OLD)).toBe('ready');
  for (const body of [undefined, '']) {
    const answers = await Promise.all(
      [first, second].map((port) => ask(port.listen, { Authorization: NEW.token }, body)),
    );
    expect(answers).toMatchObject([{ body: 'first' }, { body: 'second' }]);
  }
});

function jwtUntil(untilMs: number): Record<string, string> {
  const content = [{ alg: 'HS256' }, { exp: untilMs / 1_000 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return { Authorization: `${content}.${createHmac('sha256', OLD.token).update(content).digest('base64url')}` };
}

const signed = { places: { header: ['Authorization'], jwt: true } };

it.each([
  ['valid JWTs', signed, jwtUntil(4e12), undefined, 401, true],
  ['expired JWTs', signed, jwtUntil(1e12), undefined, 401, false],
  ['bodies', inBody, {}, bodyOf(OLD.token, 1), 400, true],
  ['bodies beside a header', {}, { Authorization: OLD.token }, 'a', 400, false],
])('judges a program that refuses %s after its switch', async (_name, plan, headers, body, refusal, isWorse) => {
  const port = await reservePort();
  let status = 200;
  await listen(port.to, (_, response) => response.writeHead(status).end());
  const { serve, front } = await startFront({ ports: [port], ...plan });
  await serve(OLD);
  expect((await ask(port.listen, headers, body)).status).toBe(200);
  status = refusal;
  expect(await serve(NEW)).toBe('ready');
  for (let count = 0; count < 3; count += 1) await ask(port.listen, headers, body);
  expect(front.isWorse()).toBe(isWorse);
});

it('answers the probe of a pod for a program that knows only signatures, once that runs', async () => {
  const port = await reservePort();
  const { serve } = await startFront({ ports: [port], ...signed }, import.meta.dirname);
  const probe = (token: string) => ask(port.listen, { 'X-Node-Token': token, 'User-Agent': 'rollcall-probe/1' });
  expect((await probe(NEW.token)).status).toBe(503);
  await listen(port.to, (_, response) => response.writeHead(403).end());
  await serve(OLD);
  expect([await probe(NEW.token), await probe(`${NEW.token}x`)]).toMatchObject([{ status: 200 }, { status: 401 }]);
});

it('passes a startup probe only once the program has been ready, and then also during a restart', async () => {
  const port = await reservePort();
  const { serve, hold } = await startFront({ ports: [port] }, import.meta.dirname);
  const probe = async () => (await ask(port.listen, { 'X-Rollcall-Pod-Started': '1' })).status;
  expect(await probe()).toBe(503);
  await listen(port.to, (_, response) => response.end());
  await serve(OLD);
  await hold();
  expect(await probe()).toBe(200);
});

it('reports a program that still takes its old token from a file, until it restarts without that', async () => {
  const port = await reservePort();
  const known = [NEW.token, OLD.token];
  await listen(port.to, ({ headers }, response) =>
    response.writeHead(known.includes(`${headers.authorization}`) ? 200 : 401).end(),
  );
  const { serve, claimed } = await startFront({ ports: [port], sharesPort: true });
  expect([await serve(NEW), claimed()]).toEqual(['ready', ['keeps']]);
  known.pop();
  expect([await serve(NEW), claimed()]).toEqual(['ready', []]);
});

it.each([
  [[], ['unread', 'shares']],
  [['Authorization'], ['shares']],
])('with the headers %j beside a body field, reports a session’s unread body as %j', async (header, claims) => {
  const { at, claimed } = await start({ sharesPort: true, places: { header, bodyField: ['key'] } });
  expect((await ask(at, { Cookie: derived(OLD.token), 'Content-Encoding': 'gzip' }, 'a')).status).toBe(200);
  expect(claimed()).toEqual(claims);
});

it.each([
  [true, ['signs']],
  [false, []],
])('with --jwt %s claims %j', async (jwt, kinds) => {
  const { claimed } = await startFront({ ports: [await reservePort()], places: { header: ['Authorization'], jwt } });
  expect(claimed()).toEqual(kinds);
});
