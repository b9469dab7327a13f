import { limits } from '@rollcall/core/limits';
import { type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { beforeEach, expect, it } from 'vitest';
import { addWebPool, joinWith } from '../../fleet/pools/pool.fixture.ts';
import { createSharedReads } from '../../fleet/registry/shared-reads.ts';
import { joinNew } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import type { HubStatus } from '../../monitoring/health/hub-status.ts';
import { addOperator, rotateOperatorToken } from '../../operations/manage-access/manage-operators.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { issuePoolToken } from '../../operations/manage-pools/issue-pool-token.ts';
import { addPool } from '../../operations/manage-pools/manage-pools.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { scheduleRehearsals, scheduleRotations } from '../../operations/schedule/schedules.ts';
import { createTestDashboard, type Headers, openSession } from '../../server/dashboard.fixture.ts';
import { createOperatorTcp } from '../../server/operator-listener.ts';

let hub: TestHub;
let app: FastifyInstance;
let headers: Headers;
const scope = { pools: ['web'], secrets: ['api'] };
beforeEach(async () => {
  hub = await createTestHub();
  hub.dashboardUrl = 'http://localhost';
  // As in a large fleet, where readers share responses.
  Object.assign(hub, { reads: createSharedReads({ clock: hub.clock, registry: { size: limits.sharedReadHosts } }) });
  await joinWith(hub, await addWebPool(hub), 'web-1');
  await joinNew(hub, 'other');
  await addPool(hub, 'other', { addHosts: ['other'] }, operator);
  await createSecret(hub, { name: 'api', usedBy: ['pool:web'] }, operator);
  await createSecret(hub, { name: 'other', usedBy: ['pool:other'] }, operator);
  await rotateSecret(hub, { secret: 'other' });
  await addOperator(hub, 'team', 'operator', operator, scope);
  headers = { authorization: `Bearer ${(await rotateOperatorToken(hub, 'team', operator)).token}` };
  app = createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);
});

async function call(method: Route['method'], url: string, payload?: object): Promise<string> {
  await hub.wall.advance(1_000);
  const answer = await app.inject({ method, url, headers, ...(payload && { payload }) });
  return answer.statusCode === 200 ? 'done' : answer.json<{ code: string }>().code;
}

async function useSession(): Promise<void> {
  const link = await app.inject({ method: 'POST', url: routes.createSignInLink.path, headers, payload: {} });
  app = createTestDashboard(hub);
  headers = await openSession(app, link.json<{ url: string }>().url.split('=')[1] ?? '');
}

const lists = [
  '/v1/setup',
  '/v1/hosts',
  '/v1/fleet',
  '/v1/pools',
  '/v1/secrets',
  '/v1/secret-summaries',
  '/v1/rotations',
  '/v1/schedules',
];

it.each(['token', 'session'])('a limited %s reaches no route for another host, pool or secret', async (kind) => {
  if (kind === 'session') await useSession();
  const general: readonly Route[] = [
    routes.hubStatus,
    routes.openApi,
    routes.changes,
    routes.createSignInLink,
    routes.previewChange,
    routes.planSetup,
    routes.applySetup,
  ];
  const body = {
    secret: 'other',
    reason: 'planned',
    version: 1,
    code: 'x',
    user: 'x',
    exclude: ['other'],
    host: 'other',
    place: '/a',
    dependents: ['other/a'],
    until: '2027-01-01T00:00:00Z',
    forMs: 1_000,
    cron: '0 9 * * *',
  };
  const reached: string[] = [];
  for (const route of Object.values<Route>(routes).filter(
    (one) => one.listener === 'operator' && !general.includes(one),
  )) {
    const code = await call(
      route.method,
      route.path.replace(/:\w+/g, 'other'),
      route.method === 'GET' ? undefined : body,
    );
    if (!['out_of_scope', 'role_too_low', 'session_not_allowed'].includes(code)) reached.push(`${route.path} ${code}`);
  }
  expect(reached.sort()).toEqual(lists.map((path) => `${path} done`).sort());
  expect([await call('GET', '/v1/hosts/web-1'), await call('POST', '/v1/hosts/web-1/evict', {})]).toEqual([
    'done',
    'done',
  ]);
});

it('shows only its part of each list, even right after an admin has read it', async () => {
  const admin = { authorization: `Bearer ${(await addOperator(hub, 'root', 'admin', operator)).token}` };
  for (const schedule of [scheduleRotations, scheduleRehearsals])
    for (const secret of ['api', 'other']) await schedule(hub, { secret, cron: '0 9 * * *' }, operator);
  for (const url of lists) {
    expect((await app.inject({ url, headers: admin })).body).toContain('"other"');
    const { body } = await app.inject({ url, headers });
    expect(body).not.toContain('"other"');
    expect(body).toMatch(/"web"|"api"|"rotations":\[\]/);
  }
  for (const url of ['/v1/hosts?pool=web', '/v1/fleet?pool=web'])
    expect((await app.inject({ url, headers: admin })).json()).toMatchObject({ hosts: [{ id: 'web-1' }] });
  expect(await call('GET', '/v1/hosts?pool=other')).toBe('out_of_scope');
});

it('manages its own secret and pool, but cannot use them to gain others', async () => {
  const attempts: [string, object, string][] = [
    ['/v1/pools/web', { addHosts: ['other'] }, 'out_of_scope'],
    ['/v1/pools/web', { hosts: '*' }, 'out_of_scope'],
    ['/v1/secrets/other/participants', { add: ['pool:web'] }, 'out_of_scope'],
    ['/v1/secrets/api/participants', { add: ['all'] }, 'out_of_scope'],
    ['/v1/hosts/web-1/rejoin', {}, 'out_of_scope'],
    ['/v1/identities/assign', { identity: '/service/db', hosts: ['web-1'] }, 'out_of_scope'],
    ['/v1/rotations', { secret: 'master' }, 'out_of_scope'],
    ['/v1/secrets/api/participants', { add: ['web-1'] }, 'done'],
    ['/v1/secrets/master/policy', { set: { every: '1d' } }, 'out_of_scope'],
    ['/v1/secrets/api/policy', { set: { every: '1d', unattended: true } }, 'done'],
    ['/v1/rotation-schedules/api/delete', {}, 'done'],
    ['/v1/rotations', { secret: 'api' }, 'done'],
    ['/v1/pools/web', { revokeTokens: true }, 'done'],
    ['/v1/pools/web/token', {}, 'done'],
  ];
  for (const [url, payload, code] of attempts)
    expect([url, payload, await call('POST', url, payload)]).toEqual([url, payload, code]);
  await createSecret(hub, { name: 'everywhere', usedBy: ['all'] }, operator);
  expect(await call('POST', '/v1/pools/web/token', {})).toBe('out_of_scope');
});

it('cannot undo a ban, or the eviction of another operator, by removing the host', async () => {
  const { token } = await issuePoolToken(hub, 'web', {}, operator);
  for (const id of ['web-2', 'web-3', 'web-4', 'web-5', 'web-6']) await joinWith(hub, token, id);
  await evictHost(hub, 'web-1', true, operator);
  await evictHost(hub, 'web-2', false, operator);
  await call('POST', '/v1/hosts/web-3/evict', { ban: true });
  await evictHost(hub, 'web-4', true, operator);
  hub.tamper(`update hosts set added_at = 1 where id = 'web-4'`);
  expect(await call('POST', '/v1/hosts/web-4/evict', {})).toBe('out_of_scope');
  for (const id of ['web-1', 'web-2', 'web-3', 'web-4']) {
    expect([id, await call('POST', `/v1/hosts/${id}/remove`)]).toEqual([id, 'out_of_scope']);
    expect(await codeOf(joinWith(hub, token, id))).toBe('unauthenticated');
  }
  expect(await call('POST', '/v1/hosts/web-5/evict', {})).toBe('done');
  for (const id of ['web-5', 'web-6']) {
    expect(await call('POST', `/v1/hosts/${id}/remove`)).toBe('done');
    expect(await codeOf(joinWith(hub, token, id))).toBe('done');
  }
});

it('refuses limits that could not be enforced', async () => {
  expect(await codeOf(addOperator(hub, 'a', 'admin', operator, scope))).toBe('usage');
  expect(await codeOf(addOperator(hub, 'a', 'operator', operator, { pools: [], secrets: ['master'] }))).toBe(
    'secret_unknown',
  );
});
