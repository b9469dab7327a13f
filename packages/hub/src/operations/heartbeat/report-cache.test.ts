import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { REPORT_HEADER } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { heartbeatBody, joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { createFleetListener } from '../../server/fleet-listener.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { importToken } from '../rotate/rotation.fixture.ts';
import { CACHED_BYTES_PER_SECRET, CACHED_REPORT_BYTES } from './report-cache.ts';

const tls = createTestTls();
const DIGEST = 'a'.repeat(43);
const connect = () => new Agent({ keepAlive: true, maxSockets: 1, rejectUnauthorized: false });
const unchanged = (seq = 101, digest = DIGEST) => `${digest} ${seq} ${new Date(hub.clock.now() + 7).toISOString()}`;
const report = (changes = {}) =>
  JSON.stringify({ ...heartbeatBody(hub), seq: 100, leaseHolder: 'A'.repeat(22), ...changes });

let hub: TestHub;
let host: TestHost;
let port: number;
let connection: Agent;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
  const app = createFleetListener(hub, tls, async () => [], '1.2.3');
  await app.listen({ host: '127.0.0.1', port: 0 });
  port = (app.server.address() as AddressInfo).port;
  connection = connect();
  expect(await send(DIGEST, { body: report() })).toMatchObject({ status: 200, confirmed: DIGEST });
  return () => {
    app.server.closeAllConnections();
    return app.close();
  };
});

async function send(header: string, { body = '', agent = connection, from = host } = {}) {
  const credentials = { authorization: `Bearer ${from.bearer()}`, 'x-rollcall-host': from.id };
  const headers = { ...credentials, 'content-type': 'application/json', [REPORT_HEADER]: header };
  const sent = request({ host: '127.0.0.1', port, method: 'POST', path: '/v1/heartbeat', agent, headers }).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode, confirmed: response.headers[REPORT_HEADER], text: await text(response) };
}

it('a heartbeat without a body renews liveness and lease, unless it is a replay', async () => {
  await hub.wall.advance(1_000);
  expect((await send(unchanged())).text).toContain('"lease"');
  expect(hub.registry.get(host.id)).toMatchObject({ lastSeenAt: hub.clock.now(), skewMs: 7 });
  expect((await send(unchanged())).text).not.toContain('"lease"');
});

it.each<[string, number, () => ReturnType<typeof send>]>([
  ['another digest', 412, () => send(unchanged(101, 'b'.repeat(43)))],
  ['another connection', 412, () => send(unchanged(), { agent: connect() })],
  ['another host', 412, async () => send(unchanged(), { from: await joinNew(hub, 'agent-8') })],
  ['a negative sequence number', 400, () => send(unchanged(-1))],
  ['a body as well', 400, () => send(unchanged(), { body: report() })],
])('%s gets %i', async (_, status, act) => {
  expect((await act()).status).toBe(status);
  expect((await send(unchanged())).status).toBe(200);
});

it('a cached report does not authenticate', async () => {
  await suspendHost(hub, host.id, operator);
  expect((await send(unchanged())).status).toBe(401);
});

it.each([
  [false, 200, DIGEST],
  [true, 401, undefined],
])(
  'a host that is suspended during its body (%s) gets %i, and a refusal confirms nothing',
  async (suspends, ...expected) => {
    const credentials = { authorization: `Bearer ${host.bearer()}`, 'x-rollcall-host': host.id };
    const headers = {
      ...credentials,
      'content-type': 'application/json',
      expect: '100-continue',
      [REPORT_HEADER]: DIGEST,
    };
    const sent = request({
      host: '127.0.0.1',
      port,
      method: 'POST',
      path: '/v1/heartbeat',
      agent: connection,
      headers,
    });
    await once(sent, 'continue');
    if (suspends) await suspendHost(hub, host.id, operator);
    const [response] = (await once(sent.end(report({ seq: 101 })), 'response')) as [IncomingMessage];
    expect([response.statusCode, response.headers[REPORT_HEADER]]).toEqual(expected);
  },
);

it('a host gets one cached report of a limited size', async () => {
  const agent = connect();
  const body = report({ pad: 'x'.repeat(CACHED_REPORT_BYTES) });
  expect(await send(DIGEST, { agent, body })).toMatchObject({ status: 200, confirmed: undefined });
  await send(DIGEST, { agent, body: report() });
  expect([(await send(unchanged())).status, (await send(unchanged(), { agent })).status]).toEqual([412, 200]);
});

it('each assigned secret adds room for the report', async () => {
  const padded = (bytes: number): string => report().padEnd(CACHED_REPORT_BYTES + bytes);
  expect((await send(DIGEST, { body: padded(1) })).confirmed).toBeUndefined();
  await importToken(hub);
  expect((await send(DIGEST, { body: padded(CACHED_BYTES_PER_SECRET) })).confirmed).toBe(DIGEST);
  expect((await send(DIGEST, { body: padded(CACHED_BYTES_PER_SECRET + 1) })).confirmed).toBeUndefined();
});
