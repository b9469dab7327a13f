import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { FastifyInstance, LightMyRequestResponse } from 'fastify';
import { beforeEach, expect, it } from 'vitest';
import { joinNew } from '../host.fixture.ts';
import { createTestTls } from '../http/fleet-tls.fixture.ts';
import { createTestHub, operator, type TestHub } from '../hub.fixture.ts';
import type { HubStatus } from '../monitoring/health/hub-status.ts';
import { addOperator } from '../operations/manage-access/manage-operators.ts';
import { importToken, OLD_TOKEN } from '../operations/rotate/rotation.fixture.ts';
import { createCode, createTestDashboard, type Headers, openSession } from './dashboard.fixture.ts';
import { createOperatorTcp } from './operator-listener.ts';

const secret = 'fleet';
const POLICY = '/v1/secrets/fleet/policy';
const value = encodeBase64url(utf8('a-value-that-the-sender-knows'));

let hub: TestHub;
let app: FastifyInstance;
let session: Headers;
beforeEach(async () => {
  hub = await createTestHub();
  const hosts = [await joinNew(hub, 'a'), await joinNew(hub, 'b')];
  await importToken(hub);
  for (const host of hosts) await host.heartbeat(hub);
  app = createTestDashboard(hub);
  session = await openSession(app, await createCode(hub, 'admin'));
});

function post(url: string, payload: object): Promise<LightMyRequestResponse> {
  return app.inject({ method: 'POST', url, payload, headers: session });
}

async function expectRefused(url: string, bodies: readonly object[]): Promise<void> {
  for (const body of bodies)
    expect([body, (await post(url, body)).json()]).toMatchObject([body, { code: 'session_not_allowed' }]);
}

it('a session starts only a planned rotation, and neither supplies nor receives a value', async () => {
  const options = [
    { value },
    { issuer: 'a' },
    { command: ['true'] },
    { reason: 'leak' },
    { deadline: '2030-01-01T00:00:00Z' },
    { exclude: ['a'] },
    { overwrite: true },
    { auto: 'all' },
    { batch: 2 },
    { secret: 'master' },
    { secret: 'authority' },
    { secret: 'auth-method:host-token' },
  ];
  await expectRefused(
    '/v1/rotations',
    options.map((option) => ({ secret, ...option })),
  );
  await expectRefused('/v1/%72otations?x', [{ secret, overwrite: true }]);
  await expectRefused('/v1/secrets/fleet/versions', [{ value }]);
  await expectRefused('/v1/secrets/fleet/issuer', [{ host: 'a' }]);
  const started = await post('/v1/rotations', { secret, auto: 'to_disable' });
  expect(started.json()).toMatchObject({ rotation: { from: 1, to: 2, reason: 'planned' } });
  for (const text of [OLD_TOKEN, encodeBase64url(utf8(OLD_TOKEN))]) expect(started.body).not.toContain(text);
});

it('a session chooses only how long a rehearsal watches', async () => {
  await expectRefused('/v1/rehearsals', [{ secret, value }, { secret, phaseTimeoutMs: 1 }, { secret: 'master' }]);
  expect((await post('/v1/rehearsals', { secret, observeMs: 600_000 })).json()).toMatchObject({
    rotation: { reason: 'rehearsal' },
  });
});

it('a session changes the owner and the times of a policy, and only a token changes its proof', async () => {
  const weaker = [
    { set: { unattended: true } },
    { set: { quietWindow: '1s' } },
    { set: { every: '1d', auto: 'all' } },
    { unset: ['quietWindow'] },
  ];
  await expectRefused(POLICY, [...weaker, { set: { command: 'true' } }, { value }]);
  await expectRefused('/v1/secrets/%6daster/policy', [{ set: { every: '1d' } }]);
  const set = { owner: 'payments', every: '30d', allowedHours: ['Sat'], timeZone: 'UTC' };
  expect((await post(POLICY, { set, unset: ['schedule'] })).json<{ policy: object }>().policy).toEqual(set);

  const tcp = createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);
  const headers = { authorization: `Bearer ${(await addOperator(hub, 'eve', 'operator', operator)).token}` };
  for (const payload of weaker)
    expect((await tcp.inject({ method: 'POST', url: POLICY, payload, headers })).statusCode).toBe(200);
});
