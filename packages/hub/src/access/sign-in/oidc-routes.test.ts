/** Signs in through a real OpenID provider on loopback. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import type { DashboardConfig } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import Provider from 'oidc-provider';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { OIDC_BURST } from '../../http/anonymous-limit.ts';
import { auditOf, codeOf, createTestHub, type TestHub } from '../../hub.fixture.ts';
import { cookieOf, createTestDashboard, redeem } from '../../server/dashboard.fixture.ts';
import { loadDashboard } from '../../server/load-dashboard.ts';

const CLIENT_SECRET = 'the-client-secret-of-the-dashboard';
const groupsOf: Readonly<Record<string, string[]>> = { ada: ['dev', 'sre'], bob: ['dev'], eve: ['sales'] };
const dir = mkdtempSync(join(tmpdir(), 'rc-oidc-'));
const server = createServer();
let issuer: string;
let isDown: boolean;
let hub: TestHub;
let app: FastifyInstance;

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const key = generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' });
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'rollcall',
        client_secret: CLIENT_SECRET,
        token_endpoint_auth_method: 'client_secret_post',
        redirect_uris: ['http://localhost:7446/v1/oidc/callback'],
      },
    ],
    jwks: { keys: [key] },
    pkce: { required: () => true },
    claims: { email: ['email', 'email_verified'], profile: ['groups'] },
    ttl: { AccessToken: 60, Grant: 60, IdToken: 60, Interaction: 60, Session: 60 },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.org`, email_verified: true, groups: groupsOf[sub] }),
    }),
  });
  const handle = provider.callback();
  server.on('request', (request, response) => void (isDown ? response.destroy() : handle(request, response)));
});
afterAll(() => {
  server.close().closeAllConnections();
  rmSync(dir, { recursive: true });
});
beforeEach(async () => {
  isDown = false;
  hub = await createTestHub();
  app = await createDashboard(hub);
});

async function createDashboard(
  of: TestHub,
  secret = CLIENT_SECRET,
  mode = 0o600,
  more: DashboardConfig = {},
): Promise<FastifyInstance> {
  of.dashboardUrl = 'http://localhost:7446';
  const oidcClientSecretFile = join(mkdtempSync(join(dir, 'secret-')), 'secret');
  writeFileSync(oidcClientSecretFile, `${secret}\n`, { mode });
  const oidcRoles = [
    ['sre', 'operator'],
    ['dev', 'viewer'],
  ] as const;
  const config: DashboardConfig = { oidcIssuer: issuer, oidcClientId: 'rollcall', oidcClientSecretFile, oidcRoles };
  return createTestDashboard(of, await loadDashboard({ ...config, ...more }, of.log));
}

const visit = (url: string, cookie = '', to = app) => to.inject({ url, headers: { host: 'localhost:7446', cookie } });

/** Submits the provider's forms, and returns the browser's request to the callback. `change` edits the first request. */
async function authorize(login: string, change: Readonly<Record<string, string>> = {}) {
  const started = await visit('/v1/oidc/start');
  let url = new URL(started.headers.location ?? '');
  for (const [name, value] of Object.entries(change)) url.searchParams.set(name, value);
  const cookies = new Map<string, string>();
  const prompts = ['login', 'consent'];
  for (let hops = 0; url.origin === issuer && hops < 10; hops += 1) {
    const form = url.pathname.startsWith('/interaction/')
      ? { method: 'POST', body: new URLSearchParams({ prompt: prompts.shift() ?? '', login }) }
      : {};
    const response = await fetch(url, {
      ...form,
      redirect: 'manual',
      headers: { cookie: [...cookies.values()].join('; ') },
    });
    for (const line of response.headers.getSetCookie()) cookies.set(line.split('=')[0] ?? '', line.split(';')[0] ?? '');
    url = new URL(response.headers.get('location') ?? expect.unreachable(await response.text()), url);
  }
  return { url: `${url.pathname}${url.search}`, cookie: cookieOf(started) };
}

async function finish({ url, cookie }: { url: string; cookie: string }, to = app): Promise<string> {
  return (await visit(url, cookie, to)).headers.location ?? '';
}

const SIGNED_IN = /^\/#sign-in=[\w-]{43}$/;
const FAILED = '/#sign-in-error=oidc_failed';

it.each([
  ['ada', 'operator'],
  ['bob', 'viewer'],
])('%s gets the role %s, even if another replica finishes the sign-in', async (login, role) => {
  const location = await finish(await authorize(login), await createDashboard(await hub.replica('b')));
  const name = `oidc:${login}@example.org`;
  expect((await redeem(app, location.replace('/#sign-in=', ''))).json()).toMatchObject({ name, role });
  expect((await listAudit(hub.db, 0, 100)).slice(-2)).toMatchObject([
    { action: 'session.link_created', actor: { id: name, authMethod: 'oidc' }, details: { subject: login } },
    { action: 'session.signed_in', actor: { id: name, verified: true } },
  ]);
});

it('a user without a mapped group is refused, and the audit log says so', async () => {
  expect(await finish(await authorize('eve'))).toBe('/#sign-in-error=oidc_no_role');
  expect((await auditOf(hub)).at(-1)).toBe('session.signed_in oidc:eve@example.org refused');
});

it('the callback works only in the browser that began the sign-in, and only once', async () => {
  const own = await authorize('ada');
  const other = await authorize('ada');
  for (const cookie of ['', other.cookie, `${own.cookie.slice(0, -8)}AAAAAAAA`]) {
    expect(await finish({ ...own, cookie })).toBe(FAILED);
  }
  expect(await finish(own)).toMatch(SIGNED_IN);
  expect(await finish(own)).toBe(FAILED);
});

it.each([
  ['state', 'another'],
  ['nonce', 'another'],
  ['code_challenge', 'A'.repeat(43)],
])('a response for another %s is refused', async (name, value) => {
  expect(await finish(await authorize('ada', { [name]: value }))).toBe(FAILED);
  expect(await finish(await authorize('ada'))).toMatch(SIGNED_IN);
});

it.each(['localhost:9999', '[::1]:7446'])('a local account cannot have the code sent to %s', async (host) => {
  expect((await app.inject({ url: '/v1/oidc/start', headers: { host } })).headers.location).toBe(FAILED);
  expect((await visit('/v1/oidc/start')).headers.location).toContain(issuer);
});

it.each([
  ['a trusted proxy leaves other browsers alone', '10.0.0.5', '192.0.2.1', 303],
  ['a trusted proxy cannot hide behind a forged address', '10.0.0.5', '192.0.2.1, 192.0.2.66', 429],
  ['any other address cannot hide behind the header', '10.0.0.6', '192.0.2.1', 429],
])('a flood through %s', async (_what, remoteAddress, next, status) => {
  app = await createDashboard(hub, CLIENT_SECRET, 0o600, { dashboardTrustedProxies: ['10.0.0.5'] });
  const start = async (from: string) => {
    const headers = { host: 'localhost:7446', 'x-forwarded-for': from };
    return (await app.inject({ url: '/v1/oidc/start', remoteAddress, headers })).statusCode;
  };
  for (let at = 0; at < OIDC_BURST / 2; at += 1) expect(await start('192.0.2.66')).toBe(303);
  expect([await start('192.0.2.66'), await start(next)]).toEqual([429, status]);
});

it('an attempt expires', async () => {
  const attempt = await authorize('ada');
  await hub.wall.advance(limits.oidcAttemptMs);
  expect(await finish(attempt)).toBe(FAILED);
});

it('sign-in works again after the provider was down', async () => {
  isDown = true;
  expect((await visit('/v1/oidc/start')).headers.location).toBe(FAILED);
  isDown = false;
  expect(await finish(await authorize('ada'))).toMatch(SIGNED_IN);
});

it('a wrong client secret is logged with its reason, but not its value', async () => {
  expect(await finish(await authorize('ada'), await createDashboard(hub, `${CLIENT_SECRET}-2`))).toBe(FAILED);
  expect(hub.logged.at(-1)).toContain('invalid_client');
  expect(hub.logged.join()).not.toContain(CLIENT_SECRET);
});

it('a client secret that others can read is refused', async () => {
  expect(await codeOf(createDashboard(hub, CLIENT_SECRET, 0o640))).toBe('file_loose_mode');
});

it('is offered only if it is configured', async () => {
  const without = createTestDashboard(hub);
  expect([(await app.inject('/v1/sign-in')).json(), (await without.inject('/v1/sign-in')).json()]).toEqual([
    { oidc: true },
    { oidc: false },
  ]);
  expect((await without.inject('/v1/oidc/start')).statusCode).toBe(404);
});
