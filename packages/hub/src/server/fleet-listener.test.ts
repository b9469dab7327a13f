import { Agent, request as httpsRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { connect } from 'node:tls';
import { encodeBase64url } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { unauthenticatedBody } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { heartbeatBody as bareHeartbeat, createTestHost, joinNew, type TestHost } from '../host.fixture.ts';
import { createTestTls } from '../http/fleet-tls.fixture.ts';
import { createTestHub, operator, type TestHub } from '../hub.fixture.ts';
import { addHost } from '../operations/join/add-host.ts';
import { importToken, OLD_TOKEN } from '../operations/rotate/rotation.fixture.ts';
import { createFleetListener } from './fleet-listener.ts';

const tls = createTestTls();

let hub: TestHub;
let host: TestHost;
let app: FastifyInstance;
let port: number;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
  app = createFleetListener(hub, tls, async () => [], '1.2.3');
  await app.listen({ host: '127.0.0.1', port: 0 });
  port = (app.server.address() as AddressInfo).port;
});
afterEach(() => app.close());

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

interface Asked {
  readonly method?: string;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
  readonly agent?: Agent | false;
}

function ask({
  method = 'POST',
  path = '/v1/heartbeat',
  headers = {},
  body = '',
  agent = false,
}: Asked): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const request = httpsRequest(
      { host: '127.0.0.1', port, method, path, headers, agent, rejectUnauthorized: false },
      (response) => {
        const parts: Buffer[] = [];
        response.on('data', (part: Buffer) => parts.push(part));
        response.on('end', () =>
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            body: Buffer.concat(parts).toString(),
          }),
        );
      },
    );
    request.on('error', reject);
    request.end(body);
  });
}

const json = { 'content-type': 'application/json' };
const credentials = () => ({ ...json, authorization: `Bearer ${host.bearer()}`, 'x-rollcall-host': 'agent-7' });

function heartbeatBody(changes: Readonly<Record<string, unknown>> = {}): string {
  host.seq += 1;
  return JSON.stringify({
    instance: host.instance,
    seq: host.seq,
    held: { master: { epoch: 1, revision: host.assignment?.revision } },
    refused: [],
    agent: { version: '1.0.0' },
    startup: 'restored',
    sentAt: new Date(hub.wall.now()).toISOString(),
    ...changes,
  });
}

const heartbeat = (
  body: string | Buffer = heartbeatBody(),
  headers: Readonly<Record<string, string>> = credentials(),
) => ask({ headers, body });
const whoAmI = (headers: Readonly<Record<string, string>>) => ask({ method: 'GET', path: '/v1/whoami', headers });
const codeOf = ({ body }: Answer) => (JSON.parse(body) as { code?: string }).code;
const results = () => Object.fromEntries(hub.counts.read('heartbeats'));

describe('a heartbeat', () => {
  it('gets the time, the next heartbeat, the pin, deliveries and statements', async () => {
    const { status, headers, body } = await heartbeat();
    expect([status, headers['content-type']]).toEqual([200, 'application/json; charset=utf-8']);
    expect(Object.keys(JSON.parse(body) as object)).toEqual([
      'time',
      'nextHeartbeatMs',
      'pin',
      'turns',
      'deliveries',
      'certify',
      'statements',
    ]);
    expect(results()).toEqual({ ok: 1 });
  });

  it('can have unknown fields', async () => {
    expect((await heartbeat(heartbeatBody({ capacity: { cpu: 4 }, later: [1, { deep: true }] }))).status).toBe(200);
  });

  it('can arrive in parts, and several can use one connection', async () => {
    const whole = heartbeatBody();
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    const answers: string[] = [];
    socket.on('data', (chunk) => answers.push(chunk.toString()));
    const head = Object.entries({ host: 'hub', ...credentials(), 'content-length': String(whole.length) })
      .map(([name, value]) => `${name}: ${value}\r\n`)
      .join('');
    for (const part of ['POST /v1/heartbeat HTTP/1.1\r\n', head, '\r\n', whole.slice(0, 50), whole.slice(50)]) {
      socket.write(part);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    await expect.poll(() => answers.join('')).toContain('"statements"');
    const next = heartbeatBody();
    socket.write(`POST /v1/heartbeat HTTP/1.1\r\n${head}\r\n${next}`);
    await expect.poll(() => answers.join('').split('HTTP/1.1 200 OK')).toHaveLength(3);
    socket.destroy();
  });

  it.each<[string, number, string, () => Promise<Answer>]>([
    ['invalid JSON', 400, 'malformed_json', () => heartbeat('{')],
    ['an empty body', 400, 'malformed_json', () => heartbeat('')],
    ['a duplicate key', 400, 'malformed_json', () => heartbeat(`${heartbeatBody().slice(0, -1)},"seq":1}`)],
    [
      'invalid UTF-8',
      400,
      'malformed_json',
      () => heartbeat(Buffer.concat([Buffer.from(heartbeatBody()), Buffer.of(0xff)])),
    ],
    ['a string instead of a number', 400, 'malformed_request', () => heartbeat(heartbeatBody({ seq: '1' }))],
    ['a missing field', 400, 'malformed_request', () => heartbeat(heartbeatBody({ held: undefined }))],
    ['an instance that is too short', 400, 'malformed_request', () => heartbeat(heartbeatBody({ instance: 'short' }))],
    [
      'another content type',
      415,
      'unsupported_media_type',
      () => heartbeat(heartbeatBody(), { ...credentials(), 'content-type': 'text/plain' }),
    ],
    [
      'no content type',
      415,
      'unsupported_media_type',
      () => heartbeat(heartbeatBody(), { authorization: credentials().authorization, 'x-rollcall-host': 'agent-7' }),
    ],
    [
      'a body that is too large',
      413,
      'too_large',
      () => heartbeat(heartbeatBody({ pad: 'x'.repeat(limits.largeHeartbeatBytes) })),
    ],
    [
      'a chunked body that is too large',
      413,
      'too_large',
      () =>
        heartbeat(heartbeatBody({ pad: 'x'.repeat(limits.heartbeatBodyBytes) }), {
          ...credentials(),
          'transfer-encoding': 'chunked',
        }),
    ],
    ['another host', 403, 'host_mismatch', () => heartbeat(heartbeatBody({ host: 'agent-8' }))],
  ])('with %s gets %i %s, without echoing the input', async (_what, status, code, act) => {
    const answer = await act();
    expect([answer.status, codeOf(answer), answer.headers['content-type']]).toEqual([
      status,
      code,
      'application/problem+json; charset=utf-8',
    ]);
    expect(answer.body).not.toMatch(/short|xxx|agent-8/);
    expect(results()).toEqual({ [code]: 1 });
    expect((await heartbeat()).status).toBe(200);
  });

  it('with an invalid field gets the path of that field', async () => {
    const { body } = await heartbeat(heartbeatBody({ held: { master: { epoch: -1, revision: 1 } } }));
    expect(JSON.parse(body)).toMatchObject({ code: 'malformed_request', details: { at: '/held/master/epoch' } });
  });

  it('of the maximum size is accepted', async () => {
    const empty = heartbeatBody({ pad: '' });
    const full = empty.replace('"pad":""', `"pad":"${'x'.repeat(limits.largeHeartbeatBytes - empty.length)}"`);
    expect(Buffer.byteLength(full)).toBe(limits.largeHeartbeatBytes);
    expect((await heartbeat(full)).status).toBe(200);
  });

  it('with only a shared token is accepted from any number of unregistered hosts', async () => {
    await importToken(hub);
    const hosts = Array.from({ length: 2 * limits.heartbeatInstancesPerHost }, (_, at) => ({
      headers: { ...json, 'x-node-token': OLD_TOKEN, 'x-rollcall-host': `unlisted-${at}` },
      instance: encodeBase64url(new Uint8Array(16).fill(at)),
    }));
    for (let round = 0; round < 2; round += 1) {
      const answers = await Promise.all(
        hosts.map(({ headers, instance }) => heartbeat(heartbeatBody({ instance }), headers)),
      );
      expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([200]));
    }
    // Control: a host that sends too many is rejected, and only that host.
    const [faulty, other] = hosts;
    const flood = await Promise.all(
      Array.from({ length: 2 * limits.heartbeatsBurst }, () =>
        heartbeat(heartbeatBody({ instance: faulty?.instance }), faulty?.headers),
      ),
    );
    expect(flood.map(({ status }) => status)).toContain(429);
    expect((await heartbeat(heartbeatBody({ instance: other?.instance }), other?.headers)).status).toBe(200);
  });
});

describe('a failed authentication', () => {
  it('gets the same status, headers and bytes on every route, whatever was wrong', async () => {
    await addHost(hub, { host: 'invited' }, operator);
    const stranger = createTestHost('unknown-host');
    const { token = '' } = await addHost(hub, { host: 'token' }, operator);
    const joinBody = JSON.stringify(Object.assign(createTestHost('token').joinBody(token), { proof: 'A'.repeat(43) }));
    const answers = await Promise.all([
      ask({ headers: json, body: heartbeatBody() }),
      heartbeat(heartbeatBody(), { ...credentials(), authorization: 'Bearer rcb_wrong' }),
      heartbeat(heartbeatBody(), { ...credentials(), 'x-rollcall-host': stranger.id }),
      heartbeat(heartbeatBody(), { ...credentials(), 'x-rollcall-host': 'invited' }),
      // Authentication comes first, so the answer reveals nothing about the body.
      heartbeat('{', { ...credentials(), authorization: 'Bearer rcb_wrong' }),
      heartbeat(heartbeatBody({ pad: 'x'.repeat(100_000) }), { ...credentials(), authorization: 'Bearer rcb_wrong' }),
      whoAmI({ ...credentials(), authorization: 'Bearer rcb_wrong' }),
      ask({ path: '/v1/join', headers: json, body: joinBody }),
      ask({ path: '/v1/join', headers: json, body: joinBody.replace('"token"', '"unknown-host"') }),
    ]);
    for (const { status, headers, body } of answers) {
      const { date: _date, ...rest } = headers;
      expect([status, body]).toEqual([401, unauthenticatedBody]);
      expect(rest).toEqual({
        'content-type': 'application/json; charset=utf-8',
        'content-length': String(unauthenticatedBody.length),
        connection: 'close',
      });
    }
    expect([(await heartbeat()).status, (await whoAmI(credentials())).status]).toEqual([200, 200]);
    expect(results()).toEqual({ refused: 6, ok: 1 });
  });

  it('is a 503 while the hub cannot read its database', async () => {
    // The first heartbeat without a host key needs a transaction. Later ones need only the cache.
    expect((await heartbeat()).status).toBe(200);
    hub.tamper('alter table changes rename to away');
    const answer = await heartbeat(heartbeatBody(), { ...credentials(), authorization: 'Bearer rcb_wrong' });
    expect([answer.status, codeOf(answer), answer.headers['retry-after']]).toEqual([503, 'unavailable', '1']);
    expect((await heartbeat()).status).toBe(200);
  });
});

describe('the listener', () => {
  it('serves the other routes in the table', async () => {
    expect((await ask({ method: 'GET' })).status).toBe(404);
    expect((await ask({ path: '/v1/heartbeat/' })).status).toBe(404);
    expect(await ask({ method: 'GET', path: '/version' })).toMatchObject({ status: 200, body: '{"version":"1.2.3"}' });
  });

  it('accepts only TLS 1.3', async () => {
    const version = (maxVersion: 'TLSv1.2' | 'TLSv1.3') =>
      new Promise((resolve) => {
        const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, maxVersion }, () => {
          resolve(socket.getProtocol());
          socket.destroy();
        });
        socket.on('error', () => resolve('refused'));
      });
    expect(await version('TLSv1.2')).toBe('refused');
    expect(await version('TLSv1.3')).toBe('TLSv1.3');
  });

  it('limits the duration of a request, and keeps connections open between heartbeats', () => {
    const { requestTimeout, headersTimeout, keepAliveTimeout, maxConnections } = app.server;
    expect({ requestTimeout, headersTimeout, keepAliveTimeout, maxConnections }).toEqual({
      requestTimeout: limits.requestTimeoutMs,
      headersTimeout: limits.headersTimeoutMs,
      keepAliveTimeout: limits.keepAliveMs,
      maxConnections: limits.connections,
    });
    expect(limits.keepAliveMs).toBeGreaterThan(limits.heartbeatMaxMs);
  });

  it('answers bytes that are not HTTP with 400, and headers that are too large with 431', async () => {
    const send = (text: string) =>
      new Promise<string>((resolve) => {
        const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => socket.write(text));
        let answer = '';
        socket.on('data', (chunk) => {
          answer += chunk.toString();
        });
        socket.on('close', () => resolve(answer));
        socket.on('error', () => undefined);
      });
    expect(await send('\x16\x03 nonsense\r\n\r\n')).toMatch(/^HTTP\/1\.1 400 Bad Request\r\n/);
    expect(await send(`POST /v1/heartbeat HTTP/1.1\r\nx: ${'y'.repeat(limits.headerBytes)}\r\n\r\n`)).toMatch(
      /^HTTP\/1\.1 431 /,
    );
  });

  it('answers an unknown `Expect` header with 417 on every route, before it checks credentials', async () => {
    const body = 'GET /healthz HTTP/1.1\r\nHost: smuggled\r\n\r\n';
    const expecting = (path: string, headers: Readonly<Record<string, string>>, expectation: string) =>
      talk([`POST ${path} HTTP/1.1`, ...linesOf(headers), expectation, `Content-Length: ${body.length}`], body);
    const before = [...hub.counts.read('auth')];
    const answers = new Set<string>();
    for (const path of ['/v1/heartbeat', '/v1/whoami', '/v1/join', '/v1/nothing', '/healthz']) {
      for (const headers of [json, credentials(), { ...credentials(), authorization: 'Bearer rcb_wrong' }]) {
        answers.add(await expecting(path, headers, 'Expect: tea'));
      }
    }
    expect(answers.size).toBe(1);
    expect([...answers][0]).toMatch(/^HTTP\/1\.1 417 Expectation Failed\r\n[^{]*$/);
    expect([...answers][0]?.split('HTTP/1.1')).toHaveLength(2);
    expect([...hub.counts.read('auth')]).toEqual(before);
    // Control: with a known expectation, the hub checks the credentials.
    expect(await expecting('/v1/heartbeat', json, 'Expect: 100-continue')).toMatch(
      /100 Continue\r\n\r\nHTTP\/1\.1 401 /,
    );
  });

  it('can be closed while a host keeps its connection open', async () => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    const closed = new Promise((resolve) => socket.once('close', resolve));
    const body = heartbeatBody();
    const head = Object.entries({ host: 'hub', ...credentials(), 'content-length': String(body.length) })
      .map(([name, value]) => `${name}: ${value}\r\n`)
      .join('');
    socket.write(`POST /v1/heartbeat HTTP/1.1\r\n${head}\r\n${body}`);
    await new Promise((resolve) => socket.once('data', resolve));
    await app.close();
    await closed;
  });
});

function linesOf(headers: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries({ host: 'hub', ...headers, connection: 'close' }).map(([name, value]) => `${name}: ${value}`);
}

/** Everything that the server sends, without the `Date` header. */
function talk(head: readonly string[], body: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () =>
      socket.write(`${head.join('\r\n')}\r\n\r\n${body}`),
    );
    let text = '';
    socket.on('data', (part) => {
      text += part.toString();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(text.replace(/Date: .*\r\n/, '')));
  });
}

it('shuts down although a host was sending a heartbeat', async () => {
  const body = JSON.stringify(bareHeartbeat(hub));
  const head = `POST /v1/heartbeat HTTP/1.1\r\nhost: hub\r\nauthorization: Bearer ${host.bearer()}\r\nx-rollcall-host: ${host.id}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n`;
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  socket.resume().write(head);
  await new Promise((resolve) => app.server.once('request', resolve));
  const closed = app.close();
  await expect.poll(() => app.server.listening).toBe(false);
  socket.write(body);
  try {
    await expect.poll(() => socket.closed, { timeout: 4_000 }).toBe(true);
  } finally {
    socket.destroy();
    await closed;
  }
});

it('serves a host while another one behind the same address tries to hold every connection', async () => {
  const hostile = await joinNew(hub, 'hostile');
  await importToken(hub);
  await app.close();
  // Eight connections for one network.
  app = createFleetListener({ ...hub, connections: { ...hub.connections, hosts: 16 } }, tls, async () => [], '1.2.3');
  await app.listen({ host: '127.0.0.1', port: 0 });
  port = (app.server.address() as AddressInfo).port;
  const hold = async (headers: Readonly<Record<string, string>>) => {
    const agent = new Agent({ keepAlive: true });
    expect((await ask({ method: 'GET', path: '/v1/whoami', headers, agent })).status).toBe(200);
    return agent;
  };
  const first = await hold(credentials());
  for (let index = 0; index < 8; index += 1) {
    await hold({ authorization: `Bearer ${hostile.bearer()}`, 'x-rollcall-host': 'hostile' });
    await hold({ 'x-node-token': OLD_TOKEN, 'x-rollcall-host': `name-${index}` });
  }
  expect((await ask({ headers: credentials(), body: heartbeatBody() })).status).toBe(200);
  // Control: the honest host's connection is the oldest, and is still open.
  expect(Object.values(first.freeSockets).flat()).toHaveLength(1);
});
