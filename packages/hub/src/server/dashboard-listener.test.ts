import { copyFileSync, rmSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { gunzipSync } from 'node:zlib';
import { limits } from '@rollcall/core/limits';
import { isOpenToSessions, type Route, routes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { beforeEach, describe, expect, it } from 'vitest';
import { endSessions } from '../access/sign-in/sign-in.ts';
import { listAudit } from '../audit/audit.ts';
import { createSharedReads } from '../fleet/registry/shared-reads.ts';
import { createHostKey, joinNew } from '../host.fixture.ts';
import { createTestTls } from '../http/fleet-tls.fixture.ts';
import { codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../hub.fixture.ts';
import type { HubStatus } from '../monitoring/health/hub-status.ts';
import { addOperator, removeOperator, rotateOperatorToken } from '../operations/manage-access/manage-operators.ts';
import { rejectPin } from '../operations/pin-keys/decide-pin.ts';
import { acceptRestore } from '../operations/restore/accept-restore.ts';
import { EVENT_KEEP_ALIVE_MS } from '../operations/show-fleet/event-route.ts';
import { showPin } from '../operations/show-fleet/show-pins.ts';
import { createCode, createTestDashboard, type Headers, openSession, redeem, statusOf } from './dashboard.fixture.ts';
import { createOperatorTcp } from './operator-listener.ts';

let hub: TestHub;
let app: FastifyInstance;
beforeEach(async () => {
  hub = await createTestHub();
  hub.dashboardUrl = 'http://localhost';
  app = createTestDashboard(hub);
});

const signIn = async (role?: Parameters<typeof createCode>[1]) => openSession(app, await createCode(hub, role));
const post = (url: string, headers: Headers) => app.inject({ method: 'POST', url, headers });
const createTcp = () => createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);

function askForLink(tcp: FastifyInstance, token: string, payload: object = {}) {
  const headers = { authorization: `Bearer ${token}` };
  return tcp.inject({ method: 'POST', url: routes.createSignInLink.path, headers, payload });
}

async function codeFor(token: string): Promise<string> {
  return (await askForLink(createTcp(), token)).json<{ url: string }>().url.replace('http://localhost/#sign-in=', '');
}

describe('the page', () => {
  it('is served with a strict policy, as are errors', async () => {
    const page = await app.inject('/');
    const refusal = await app.inject('/v1/hosts');
    expect([page.body, refusal.statusCode]).toEqual(['<!doctype html>', 401]);
    for (const { headers } of [page, refusal]) {
      expect(headers).toMatchObject({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
      expect(headers['content-security-policy']).toMatch(
        /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
      );
    }
  });

  it('has compressed assets that browsers may keep', async () => {
    const asset = await app.inject({ url: '/assets/main-1a2b.js', headers: { 'accept-encoding': 'gzip, br' } });
    expect(gunzipSync(asset.rawPayload).toString()).toBe('main()');
    expect(asset.headers['cache-control']).toContain('immutable');
  });

  it.each(['/assets/..%2f..%2fpackage.json', '/assets/', '/__proto__', '/v1/heartbeat'])(
    'has no file %s',
    async (url) => {
      expect(await statusOf(app, {}, url)).toBe(404);
    },
  );
});

describe('a link', () => {
  it('works once, even for simultaneous requests to two replicas', async () => {
    const other = createTestDashboard(await hub.replica('b'));
    const code = await createCode(hub);
    const answers = await Promise.all([app, other, app, other].map((to) => redeem(to, code)));
    expect(answers.map(({ statusCode }) => statusCode).sort((a, b) => a - b)).toEqual([200, 401, 401, 401]);
  });

  it('expires', async () => {
    const early = await createCode(hub);
    const late = await createCode(hub);
    await hub.wall.advance(limits.signInLinkMs - 1);
    expect((await redeem(app, early)).statusCode).toBe(200);
    await hub.wall.advance(1);
    expect((await redeem(app, late)).json()).toMatchObject({ code: 'sign_in_refused' });
  });

  it('does not replace the session of another person', async () => {
    const session = await signIn();
    const { token } = await addOperator(hub, 'eve', 'viewer', operator);
    const code = await codeFor(token);
    expect((await redeem(app, code, session)).json()).toMatchObject({ code: 'already_signed_in' });
    expect((await redeem(app, await createCode(hub), session)).statusCode).toBe(200);
    await post('/v1/sign-out', session);
    expect((await redeem(app, code, session)).statusCode).toBe(200);
  });

  it('has at most the role of its creator', async () => {
    const { token } = await addOperator(hub, 'eve', 'operator', operator);
    const tcp = createTcp();
    expect((await askForLink(tcp, token, { role: 'admin' })).json()).toMatchObject({ code: 'role_too_low' });
    expect((await askForLink(tcp, token, { role: 'viewer' })).statusCode).toBe(200);
    expect((await redeem(app, await codeFor(token))).json()).toMatchObject({ name: 'eve', role: 'operator' });
  });

  it('cannot be created in a flood, or without a dashboard', async () => {
    const { token } = await addOperator(hub, 'eve', 'viewer', operator);
    const tcp = createTcp();
    for (let at = 0; at < limits.signInLinksBurst; at += 1) expect((await askForLink(tcp, token)).statusCode).toBe(200);
    expect((await askForLink(tcp, token)).statusCode).toBe(429);
    delete hub.dashboardUrl;
    expect((await askForLink(tcp, token)).json()).toMatchObject({ code: 'dashboard_off' });
  });
});

describe('a session', () => {
  it('needs its cookie and its own CSRF token, also for reading', async () => {
    const own = await signIn();
    const other = await signIn();
    const code = await createCode(hub);
    const { token } = await addOperator(hub, 'eve', 'admin', operator);
    const attempts = [
      own,
      { cookie: own.cookie },
      { 'x-csrf-token': own['x-csrf-token'] },
      { ...own, cookie: other.cookie },
      { cookie: `rollcall-session-80=${code}`, 'x-csrf-token': '' },
      { authorization: `Bearer ${token}` },
    ];
    expect(await Promise.all(attempts.map((each) => statusOf(app, each)))).toEqual([200, 401, 401, 401, 401, 401]);
    expect(await statusOf(createTcp(), own)).toBe(401);
  });

  it('is refused from another origin, and under a foreign name', async () => {
    const session = await signIn();
    expect(await statusOf(app, { ...session, origin: 'http://localhost:80' })).toBe(200);
    expect(await statusOf(app, { ...session, origin: 'http://localhost:81' })).toBe(403);
    const code = await createCode(hub);
    expect((await redeem(app, code, { host: 'rebound.example' })).json()).toMatchObject({ code: 'origin_refused' });
    expect(await statusOf(app, { host: 'rebound.example' }, '/')).toBe(403);
    expect((await redeem(app, code)).statusCode).toBe(200);
  });

  it('has a cookie that scripts cannot read, and that needs TLS behind a declared URL', async () => {
    const cookie = { httpOnly: true, sameSite: 'Strict', path: '/' };
    expect((await redeem(app, await createCode(hub))).cookies).toMatchObject([cookie]);
    const proxied = createTestDashboard(hub, { origin: 'https://r.example' });
    const { cookies } = await redeem(proxied, await createCode(hub), { host: 'r.example' });
    expect(cookies).toMatchObject([{ ...cookie, name: '__Host-rollcall-session', secure: true }]);
  });

  it('acts with its role and under its name', async () => {
    await joinNew(hub, 'web-1');
    expect((await post('/v1/hosts/web-1/suspend', await signIn('viewer'))).statusCode).toBe(403);
    const session = await signIn('operator');
    expect((await post('/v1/hosts/web-1/suspend', session)).statusCode).toBe(200);
    await post('/v1/sign-out', session);
    const records = (await listAudit(hub.db, 0, 100)).slice(-4);
    expect(records.map(({ actor, action }) => `${actor.id} ${actor.authMethod} ${actor.verified} ${action}`)).toEqual([
      'ada unix-socket false session.link_created',
      'ada session false session.signed_in',
      'ada session false host.suspended',
      'ada session false session.signed_out',
    ]);
  });

  it('cannot approve a key that was rejected while its dialog was open', async () => {
    const web = await joinNew(hub, 'web-1');
    const key = createHostKey();
    const headers = await signIn();
    await web.heartbeat(hub, { key });
    const payload = { fingerprint: (await showPin(hub, 'web-1')).pending[0]?.new };
    const approve = () => app.inject({ method: 'POST', url: '/v1/pins/web-1/approve', headers, payload });
    await rejectPin(hub, 'web-1', null, operator);
    expect((await approve()).json()).toMatchObject({ code: 'pin_not_pending' });
    await hub.wall.advance(MINUTE_MS);
    await web.heartbeat(hub, { key });
    expect((await approve()).json()).toMatchObject({ effect: 'pinned' });
  });

  it('of an admin gets no link or token, and makes no change that needs an admin', async () => {
    const session = await signIn('admin');
    const closed = Object.values<Route>(routes).filter(
      (each) => each.listener === 'operator' && !isOpenToSessions(each),
    );
    const { createSignInLink, addOperator: add, addHost, issueHostToken, issueJoinToken, createSecret } = routes;
    expect(closed).toEqual(
      expect.arrayContaining([createSignInLink, add, addHost, issueHostToken, issueJoinToken, createSecret]),
    );
    for (const { method, path } of closed) {
      // The router decodes the path, so the check must not compare the raw URL.
      const url = path.replaceAll(/:[a-z]+/g, 'x').replace('/v1', '/%761');
      expect((await app.inject({ method, url, headers: session })).json()).toMatchObject({
        code: 'session_not_allowed',
      });
    }
    expect(await statusOf(app, session, '/v1/operators')).toBe(200);
  });

  it.each([routes.importHosts, routes.changeParticipants, routes.assignIdentity, routes.decideAuthMethod])(
    'cannot leave access behind with $path',
    async ({ method, path }) => {
      const url = path.replaceAll(/:[a-z]+/g, 'x');
      const { token } = await addOperator(hub, 'eve', 'operator', operator);
      const bySession = await app.inject({ method, url, headers: await signIn() });
      const byToken = await createTcp().inject({ method, url, headers: { authorization: `Bearer ${token}` } });
      expect([bySession.statusCode, byToken.statusCode]).toEqual([403, 400]);
    },
  );

  it.each<[string, (session: Headers) => Promise<unknown>]>([
    ['sign-out', (session) => post('/v1/sign-out', session)],
    ['its lifetime', () => hub.wall.advance(limits.sessionMs)],
    ['operator remove', () => removeOperator(hub, 'eve', operator)],
    ['operator rotate-token', () => rotateOperatorToken(hub, 'eve', operator)],
    ['operator sign-out', () => endSessions(hub, 'eve', operator)],
    ['operator sign-out --all', () => endSessions(hub, '*', operator)],
  ])('ends on every replica after %s', async (_name, end) => {
    const { token } = await addOperator(hub, 'eve', 'viewer', operator);
    const session = await openSession(app, await codeFor(token));
    const apps = [app, createTestDashboard(await hub.replica('b'))];
    const statuses = () => Promise.all(apps.map((each) => statusOf(each, session, '/v1/session')));
    await endSessions(hub, 'someone-else', operator);
    expect(await statuses()).toEqual([200, 200]);
    await end(session);
    expect(await statuses()).toEqual([401, 401]);
  });

  it('loses its event stream when it ends', async () => {
    const headers = await signIn();
    const url = await app.listen({ host: '127.0.0.1', port: 0 });
    const cookie = headers.cookie.replace('-80=', `-${new URL(url).port}=`);
    const stream = await fetch(`${url}/v1/events`, { headers: { ...headers, cookie } });
    expect([stream.status, stream.headers.has('content-security-policy')]).toEqual([200, true]);
    const ended = codeOf(stream.text());
    await post('/v1/sign-out', headers);
    await hub.wall.advance(EVENT_KEEP_ALIVE_MS);
    expect(await ended).toContain('terminated');
    await app.close();
  });

  it('does not return with a restored database, and neither does a used link', async () => {
    const session = await signIn();
    const code = await createCode(hub);
    const restore = async () => {
      await hub.close();
      for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
      copyFileSync(`${hub.file}.backup`, hub.file);
      hub = await hub.restart();
      app = createTestDashboard(hub);
    };
    hub.tamper(`vacuum into '${hub.file}.backup'`);
    await restore();
    const statuses = async () => [await statusOf(app, session), (await redeem(app, code)).statusCode];
    expect(await statuses()).toEqual([200, 200]);
    await post('/v1/sign-out', session);
    await restore();
    expect(await statuses()).toEqual([401, 401]);
    expect(await codeOf(createCode(hub))).toBe('trust_unconfirmed');
    await acceptRestore(hub, operator);
    expect(await statuses()).toEqual([401, 401]);
    expect(await statusOf(app, await signIn())).toBe(200);
  });
});

it('a flood of wrong codes is throttled, writes nothing, and leaves other networks alone', async () => {
  const code = await createCode(hub);
  const audit = await listAudit(hub.db, 0, 100);
  const guess = {
    method: 'POST',
    url: '/v1/sign-in',
    payload: { code: 'A'.repeat(43) },
    remoteAddress: '10.0.0.9',
  } as const;
  const answers = await Promise.all(Array.from({ length: limits.dashboardBurst / 2 + 1 }, () => app.inject(guess)));
  expect(new Set(answers.map(({ statusCode }) => statusCode))).toEqual(new Set([401, 429]));
  expect(await listAudit(hub.db, 0, 100)).toEqual(audit);
  expect((await redeem(app, code)).statusCode).toBe(200);
});

it.each([
  ['192.0.2.1', '192.0.2.1'],
  ['192.0.2.1:40112, 127.0.0.1:80', '192.0.2.1'],
  ['[2001:db8::7]:40112', '2001:db8::7'],
  ['the office', '127.0.0.1'],
])('if a trusted proxy forwards %j, the audit log has %s', async (forwarded, from) => {
  app = createTestDashboard(hub, { trustedProxies: ['127.0.0.1'] });
  await redeem(app, await createCode(hub), { 'x-forwarded-for': forwarded });
  expect((await listAudit(hub.db, 0, 100)).at(-1)).toMatchObject({ action: 'session.signed_in', details: { from } });
});

it('a flood from the same proxy does not stop a session that is in use', async () => {
  const session = await signIn();
  expect(await statusOf(app, session)).toBe(200);
  const flood = await Promise.all(Array.from({ length: limits.dashboardBurst / 2 }, () => statusOf(app, {})));
  expect([flood.includes(429), await statusOf(app, session)]).toEqual([true, 200]);
});

it('a viewer who holds every connection does not lock others out', async () => {
  app = createTestDashboard({ ...hub, connections: { ...hub.connections, dashboard: 10 } });
  const headers = { ...(await signIn('viewer')), host: 'localhost:80' };
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const statuses: unknown[] = [];
  for (let at = 0; at < 12; at += 1) {
    const agent = new Agent({ keepAlive: true });
    const status = new Promise((resolve) => {
      get(`${url}/v1/hosts`, { agent, headers }, (answer) => resolve(answer.resume().statusCode)).on('error', resolve);
    });
    statuses.push(await status);
  }
  await app.close();
  expect(new Set(statuses)).toEqual(new Set([200]));
});

describe('a viewer', () => {
  it('cannot empty the cache of a large fleet by asking for links', async () => {
    const { token } = await addOperator(hub, 'eve', 'viewer', operator);
    hub = { ...hub, reads: createSharedReads({ clock: hub.clock, registry: { size: limits.sharedReadHosts } }) };
    await hub.reads.read('key', async () => 'cached');
    expect((await askForLink(createTcp(), token)).statusCode).toBe(200);
    expect(await hub.reads.read('key', async () => 'computed again')).toBe('cached');
  });

  it('can run only a few searches at a time', async () => {
    const { promise: slow, resolve: finish } = Promise.withResolvers<void>();
    let started = 0;
    const catchUp = () => {
      started += 1;
      if (started > limits.searchesPerOperator) finish();
      return slow;
    };
    const session = await signIn('viewer');
    app = createTestDashboard({ ...hub, registry: { ...hub.registry, catchUp } });
    const search = () => statusOf(app, session, '/v1/fleet');
    const running = Array.from({ length: limits.searchesPerOperator }, search);
    await expect.poll(() => started).toBe(running.length);
    expect(await search()).toBe(429);
    finish();
    expect(new Set([...(await Promise.all(running)), await search()])).toEqual(new Set([200]));
  });
});
