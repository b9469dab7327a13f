/**
 * Tries every route of a running hub and agent without a credential, with a wrong one, and with another host's.
 * The routes come from the protocol's tables. The hub's own every-route.test.ts shows that its routers have no others.
 */
import { existsSync, statSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken, joinKey, joinProof } from '@rollcall/core/keys';
import { answerChallenge, type ChallengeSubject, keyProofSubject } from '@rollcall/core/seal';
import {
  agentRoutes,
  type CertificateAnswer,
  type ChallengeAnswer,
  isOpenToSessions,
  type OperatorToken,
  operatorRoles,
  type Route,
  type RouteAuth,
  routes,
} from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { createCertificateRequest, encodeCertificatePem } from '@rollcall/x509';
import { beforeAll, describe, expect, it } from 'vitest';
import { exchange } from '../harness/exchange.ts';
import { freePort, readToken } from '../harness/fleet.ts';
import { succeed } from '../harness/operations.ts';
import { createRawHost, joinRawHost, type RawHost, random, randomMaster, toPublished } from '../harness/raw-host.ts';
import { openSession } from '../harness/session.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { type Attempt, exceptions, tryRoute } from './try-route.ts';

const SHARED_TOKEN = 'the-shared-token-of-a-service';
const ports = {
  operator: await freePort(),
  dashboard: await freePort(),
  metrics: await freePort(),
  agent: await freePort(),
  check: await freePort(),
};
const master = randomMaster();
const fleet = useFleet({
  master,
  hubFlags: [
    '--heartbeat',
    '200ms',
    '--operators',
    `127.0.0.1:${ports.operator}`,
    '--dashboard',
    `127.0.0.1:${ports.dashboard}`,
    '--metrics',
    `127.0.0.1:${ports.metrics}`,
  ],
});

const table: readonly Route[] = [...Object.values(routes), ...Object.values(agentRoutes)];
/** Saves a thousand handshakes with the operator listener. */
const pool = new Agent({ keepAlive: true });
const tried = new Set<Route>();
const operators: Record<string, Attempt> = {};
/** Everything with which a stranger or the host `other` could pose as `web-1`. */
const intruders: Record<string, Attempt> = {};
let victim: RawHost;
let other: RawHost;

const bearer = (token: string, host = 'web-1') => ({
  headers: { authorization: `Bearer ${token}`, 'x-rollcall-host': host },
});
const derived = (purpose: string, host: string) =>
  encodeToken(purpose === 'command' ? 'rcc' : 'rcb', deriveHostKey(master, purpose, host, 1));
const socket = (name: string) => ({ protocol: 'http:', socketPath: join(fleet().dir, name) });
const agentSocket = () => socket('state-web-1/agent.sock');
/** The body is malformed, so that a request that passes authentication changes nothing. */
const asked = ({ method, path }: Route): Attempt => ({
  method,
  path: path.replace(':host', 'web-1').replaceAll(/:[a-z]+/g, 'x'),
  body: '{',
});
const post = ({ method, path }: Route, body: object) =>
  exchange({ port: fleet().port }, { method, path, body: JSON.stringify(body) }, fleet().recorder);

function routesFor(...auths: readonly RouteAuth[]): Route[] {
  const found = table.filter(({ auth }) => auths.includes(auth));
  for (const route of found) tried.add(route);
  return found;
}

async function expectOpen(attempt: Attempt): Promise<void> {
  const answers = attempt.path === routes.ready.path ? [200, 503] : [200];
  for (const credential of Object.values(intruders))
    expect(answers).toContain(await tryRoute({ ...attempt, ...credential }));
}

async function prove(host: string, { hostKey }: RawHost, subject: ChallengeSubject) {
  const { challenge } = (
    await post(routes.challenge, { host, purpose: subject.purpose, suite: 'x-wing' })
  ).json<ChallengeAnswer>();
  const { id, answer } = answerChallenge(challenge, { host, hostKeys: [hostKey], subject });
  return { host, id: encodeBase64url(id), answer: encodeBase64url(answer) };
}

async function certificateBody(
  host: RawHost,
  key = generateP256KeyPair().privateKey,
  use: 'client' | 'caller' = 'client',
) {
  const csr = createCertificateRequest(key, host.id);
  const proof = await prove(host.id, host, { purpose: 'certificate', csr, csrUse: use });
  return { ...proof, csr: encodeBase64url(csr), use, sentAt: new Date().toISOString() };
}

async function jwtBody(host: RawHost) {
  await post(routes.issueCertificate, await certificateBody(host, undefined, 'caller'));
  const asked = { use: 'caller', audience: 'billing' } as const;
  return { ...(await prove(host.id, host, { purpose: 'jwt', ...asked })), ...asked };
}

async function keyProofBody(host: RawHost) {
  const attempt = random(16);
  const proof = await prove(host.id, host, keyProofSubject({ counter: 0, attempt }, undefined));
  return { ...proof, counter: 0, attempt: encodeBase64url(attempt) };
}

/** Proves the join token of a new host, always in the name of `new-victim`. */
async function joinBody({ id }: RawHost) {
  const { root, secret } = readToken(await fleet().addHost(`new-${id}`));
  const { id: host, hostKey } = createRawHost(fleet(), 'new-victim', root);
  const instance = random(16);
  const proof = joinProof(joinKey(secret), { host, hostPublicKey: hostKey.public.bytes, instance });
  return { host, hostKey: toPublished(hostKey), instance: encodeBase64url(instance), proof: encodeBase64url(proof) };
}

async function clientCertificate(host: RawHost): Promise<Attempt> {
  const { privateKey } = generateP256KeyPair();
  const { certificate } = (
    await post(routes.issueCertificate, await certificateBody(host, privateKey))
  ).json<CertificateAnswer>();
  const cert = certificate.map((der) => encodeCertificatePem(Buffer.from(der, 'base64url'))).join('');
  return { cert, key: privateKey.export({ format: 'pem', type: 'pkcs8' }) };
}

beforeAll(async () => {
  const at = fleet();
  const service = {
    socket: join(at.dir, 'service.sock'),
    listen: `127.0.0.1:${ports.check}`,
    probe_url: 'http://127.0.0.1:1/',
  };
  const config = {
    join: at.write('web-1.token', await at.addHost('web-1')),
    token_files: [{ name: 'api', path: join(at.dir, 'api'), secret: 'api', ...service }],
    daemon_api: [{ socket: join(at.dir, 'daemon.sock') }],
    workload_api: [{ socket: join(at.dir, 'workload.sock'), identity: '/service/api' }],
  };
  at.startAgent(
    'web-1',
    '--config',
    at.write('web-1.yaml', JSON.stringify(config)),
    '--listen',
    `127.0.0.1:${ports.agent}`,
  );
  await succeed(at, 'secret', 'import', 'api', '--file', at.write('shared', SHARED_TOKEN), '--used-by', 'web-1');
  for (const role of operatorRoles)
    operators[role] = bearer((await at.ask<OperatorToken>('POST', '/v1/operators', { name: role, role })).token);
  victim = await joinRawHost(at, 'victim');
  other = await joinRawHost(at, 'other');
  const certificate = await clientCertificate(other);
  const issued = await at.addHost('script', { token: true });
  for (const own of [bearer(other.bearer(), 'other'), bearer(issued, 'script'), certificate]) {
    expect(await tryRoute({ port: at.port, ...asked(routes.whoAmI), ...own })).toBe(200);
  }
  Object.assign(intruders, {
    nothing: {},
    'a wrong bearer': bearer(encodeToken('rcb', random(32))),
    'a wrong operator token': bearer(encodeToken('rco', random(32))),
    'a wrong shared token': { headers: { 'x-node-token': `${SHARED_TOKEN}x` } },
    'another host’s bearer': bearer(other.bearer()),
    'another host’s command bearer': bearer(derived('command', 'other')),
    'another host’s issued token': bearer(issued),
    'another host’s certificate': { ...certificate, headers: { 'x-rollcall-host': 'web-1' } },
  });
  await at.waitUntil(
    'the agent listens',
    async () => (await at.agentStatus('web-1')).listener?.open === true && existsSync(join(at.dir, 'workload.sock')),
  );
  const check = { protocol: 'http:', port: ports.check, path: '/v1/check', headers: { 'x-node-token': SHARED_TOKEN } };
  await at.waitUntil('the agent checks tokens', async () => (await tryRoute(check)) === 200);
});

describe('the hub', () => {
  it.each(routesFor('host'))('$method $path needs the credential of the named host', async (route) => {
    const attempt = { port: fleet().port, ...asked(route) };
    // These two identify their own host, so the hub answers `host_mismatch`.
    const mismatches = ['another host’s issued token: 403', 'another host’s certificate: 403'];
    expect(await exceptions(401, attempt, { ...intruders, ...operators })).toEqual(mismatches);
    expect([200, 400]).toContain(await tryRoute({ ...attempt, ...bearer(derived('heartbeat', 'web-1')) }));
  });

  it.each(routesFor(...operatorRoles))('$method $path needs the role $auth', async (route) => {
    const attempt = { port: ports.operator, agent: pool, ...asked(route) };
    const lower = Object.entries(operators).slice(0, Object.keys(operators).indexOf(route.auth));
    expect(
      await exceptions(401, attempt, { ...intruders, 'the host itself': bearer(derived('heartbeat', 'web-1')) }),
    ).toEqual([]);
    expect(await exceptions(403, attempt, Object.fromEntries(lower))).toEqual([]);
    expect(route.method === 'GET' ? [200, 404] : [400]).toContain(
      await tryRoute({ ...attempt, ...operators[route.auth] }),
    );
  });

  const proofs = new Map<Route, (host: RawHost) => Promise<{ host: string }>>([
    [routes.join, joinBody],
    [routes.issueCertificate, certificateBody],
    [routes.proveKey, keyProofBody],
    [routes.issueJwt, jwtBody],
  ]);

  // A JWT names no registered host. jwt-join.main.test.ts has its refusals.
  it.each(
    routesFor('self-proving').filter(
      (route) => route !== routes.challenge && route !== routes.signIn && route !== routes.joinByJwt,
    ),
  )('$method $path needs the proof of the named host', async (route) => {
    const bodyOf = proofs.get(route) ?? expect.unreachable('add this route to `proofs`');
    const own = await bodyOf(victim);
    const field = 'proof' in own ? 'proof' : 'answer';
    expect((await post(route, { ...own, [field]: undefined })).status).toBe(400);
    expect((await post(route, { ...own, [field]: encodeBase64url(random(32)) })).status).toBe(401);
    expect((await post(route, { ...(await bodyOf(other)), host: own.host })).status).toBe(401);
    expect((await post(route, own)).status).toBe(200);
  });

  it('gives anyone a challenge, which only the named host can open', async () => {
    const subject = keyProofSubject({ counter: 0, attempt: random(16) }, undefined);
    await expect(prove('victim', other, subject)).rejects.toMatchObject({ code: 'challenge_unopenable' });
    await prove('victim', victim, subject);
  });

  it.each(routesFor('open', 'public').filter(({ listener }) => listener !== 'dashboard'))(
    '$method $path ignores credentials',
    async (route) => {
      const to = route.listener === 'metrics' ? { protocol: 'http:', port: ports.metrics } : { port: fleet().port };
      const body = JSON.stringify({ nonce: encodeBase64url(random(16)) });
      await expectOpen({ ...to, ...asked(route), body });
    },
  );
});

describe('the dashboard', () => {
  const to = { protocol: 'http:', port: ports.dashboard };
  const sessions: Record<string, Attempt> = {};
  const createLink = async (role: string) =>
    (await fleet().ask<{ url: string }>('POST', '/v1/sign-in-links', { role })).url;
  const signIn = async (role: string) => ({ headers: await openSession(await createLink(role)) });
  const strangers: Record<string, Attempt> = { nothing: {} };

  beforeAll(async () => {
    for (const role of operatorRoles) sessions[role] = await signIn(role);
    const { cookie } = (await signIn('admin')).headers;
    Object.assign(strangers, { 'only a cookie': { headers: { cookie } }, 'an operator token': operators['admin'] });
  });

  it.each(routesFor(...operatorRoles))('$method $path needs a session with the role $auth', async (route) => {
    const attempt = { ...to, ...asked(route) };
    const lower = Object.entries(sessions).slice(0, Object.keys(sessions).indexOf(route.auth));
    expect(await exceptions(401, attempt, strangers)).toEqual([]);
    expect(await exceptions(403, attempt, Object.fromEntries(lower))).toEqual([]);
    const served = route.method === 'GET' ? [200, 404] : [400];
    expect(isOpenToSessions(route) ? served : [403]).toContain(await tryRoute({ ...attempt, ...sessions[route.auth] }));
  });

  it.each(routesFor('session'))('$method $path needs a session', async ({ method, path }) => {
    const credentials = { ...intruders, ...strangers, session: await signIn('viewer') };
    expect(await exceptions(401, { ...to, method, path }, credentials)).toEqual(['session: 200']);
  });

  it('POST /v1/sign-in needs the code of an unused link', async () => {
    const code = (await createLink('viewer')).split('=')[1];
    const send = (given?: string) =>
      tryRoute({ ...to, ...asked(routes.signIn), body: JSON.stringify({ code: given }) });
    const statuses = [await send(), await send(encodeBase64url(random(32))), await send(code), await send(code)];
    expect(statuses).toEqual([400, 401, 200, 401]);
  });

  it.each(routesFor('public').filter(({ listener }) => listener === 'dashboard'))(
    '$method $path ignores credentials',
    async (route) => {
      // This hub has no OpenID provider.
      const expected = route === routes.signInMethods ? 200 : 404;
      expect(await exceptions(expected, { ...to, ...asked(route) }, { ...strangers, ...sessions })).toEqual([]);
    },
  );
});

describe('the agent', () => {
  const command = bearer(derived('command', 'web-1'));

  it.each(routesFor('caller'))('$method $path needs a credential for this host', async (route) => {
    const refused = { ...intruders, 'a command for another host': bearer(derived('command', 'other'), 'other') };
    for (const to of [{ port: ports.agent }, agentSocket()]) {
      expect(await exceptions(401, { ...to, ...asked(route) }, { ...refused, command })).toEqual(['command: 200']);
    }
  });

  it.each(routesFor('local'))('$method $path is served on no port and to no service', async (route) => {
    expect(await exceptions(401, { port: ports.agent, ...asked(route) }, { ...intruders, command })).toEqual([
      'command: 404',
    ]);
    for (const to of [socket('service.sock'), { protocol: 'http:', port: ports.check }]) {
      expect(await exceptions(404, { ...to, ...asked(route) }, { ...intruders, command })).toEqual([]);
    }
    // The hub answers 409, because this host is in no ephemeral pool.
    expect(route === routes.agentLeave ? [409] : [200, 400]).toContain(
      await tryRoute({ ...agentSocket(), ...asked(route) }),
    );
  });

  it('serves only the inventory and the lease to a host daemon', async () => {
    await fleet().waitUntil('the socket exists', () =>
      statSync(socket('daemon.sock').socketPath, { throwIfNoEntry: false }),
    );
    const all = Object.fromEntries(table.map((route) => [`${route.method} ${route.path}`, asked(route)]));
    const served = await exceptions(404, { ...socket('daemon.sock'), ...command }, all);
    expect(served.toSorted()).toEqual(['GET /v1/lease: 200', 'PUT /v1/inventory: 400']);
  });

  it.each([routes.health, routes.version, routes.ready])('$method $path ignores credentials', async (route) => {
    await expectOpen({ port: ports.agent, ...asked(route) });
  });

  // The two routes for services have no table: the check accepts any method and subpath.
  it('confirms no intruder to a service, and takes usage reports only on the service’s socket', async () => {
    const loopback = { protocol: 'http:', port: ports.check };
    const token = { headers: { 'x-node-token': SHARED_TOKEN } };
    for (const to of [socket('service.sock'), loopback]) {
      expect(await exceptions(401, { ...to, path: '/v1/check' }, { ...intruders, token })).toEqual(['token: 200']);
    }
    const usage = { method: 'POST', path: '/v1/usage', body: '{' };
    expect(await exceptions(404, { ...loopback, ...usage }, { ...intruders, token })).toEqual([]);
    expect(await tryRoute({ ...socket('service.sock'), ...usage })).toBe(400);
  });
});

it.each(['hub/operator.sock', 'state-web-1/agent.sock', 'service.sock', 'workload.sock', 'daemon.sock'])(
  '%s asks for no credential, so it is closed to other users',
  (name) => {
    expect(statSync(socket(name).socketPath).mode & 0o007).toBe(0);
  },
);

it('no route of the tables is left out', () => {
  expect(table.filter((route) => !tried.has(route))).toEqual([]);
});
