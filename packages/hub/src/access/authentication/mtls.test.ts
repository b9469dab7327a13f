/** Client certificates at the real fleet listener, over connections that stay open. */
import { Agent, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { encodeBase64url } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { type HeartbeatAnswer, unauthenticatedBody } from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { encodeCertificatePem, issueCertificateAsync, profileOf, verifyCertificateRequest } from '@rollcall/x509';
import type { FastifyInstance } from 'fastify';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { heartbeatBody, joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { setCertificate } from '../../http/server-options.ts';
import { codeOf, createTestHub, DAY_MS, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { signOffline } from '../../keys/authority/sign-offline.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { createHubStatus } from '../../monitoring/health/hub-status.ts';
import { decideAuthMethodRule } from '../../operations/manage-access/decide-auth-method.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';
import { createFleetListener } from '../../server/fleet-listener.ts';

const tls = createTestTls();

let hub: TestHub;
let host: TestHost;
let app: FastifyInstance;
beforeEach(async () => {
  hub = await createTestHub({ settings: { quietWindowMs: HOUR_MS } });
  host = await joinNew(hub, 'web-1');
  app = createFleetListener(hub, tls, async () => [], '1.2.3');
  await app.listen({ host: '127.0.0.1', port: 0 });
});
afterEach(() => app.close());

async function issued(use = 'client') {
  const { privateKey, csr } = newRequest('web-2');
  const leaf = leafOf(await certify(hub, proofBody(hub, host, csr, { use })));
  return { leaf, key: privateKey.export({ format: 'pem', type: 'pkcs8' }), cert: encodeCertificatePem(leaf.der) };
}

const tokenOf = (of: TestHost) => ({ authorization: `Bearer ${of.bearer()}`, 'x-rollcall-host': of.id });
const deny = (method: 'host-token' | 'mtls', scope: { host?: string } = {}) =>
  codeOf(decideAuthMethodRule(hub, method, { isAccepted: false, reason: 'test', ...scope }, operator));

function connect(pair: { readonly key?: string; readonly cert?: string }, keepAlive = true) {
  const agent = new Agent({ ...pair, keepAlive, maxSockets: 1, rejectUnauthorized: false });
  onTestFinished(() => agent.destroy());
  const { port } = app.server.address() as AddressInfo;
  const ask = (headers: Record<string, string> = {}, body?: object, path = '/v1/heartbeat') =>
    new Promise<{ status: unknown; text: string; isKept: boolean; isResumed: boolean }>((resolve, reject) => {
      const route = body === undefined ? { path: '/v1/whoami' } : { path, method: 'POST' };
      const sent = request({ host: '127.0.0.1', port, agent, headers, ...route }, (response) => {
        const isResumed = (response.socket as TLSSocket).isSessionReused();
        const head = { status: response.statusCode, isKept: sent.reusedSocket, isResumed };
        response.toArray().then((parts) => resolve({ ...head, text: parts.join('') }), reject);
      });
      sent.setHeader('content-type', 'application/json').on('error', reject).end(JSON.stringify(body));
    });
  return {
    ask,
    /** The auth method of an accepted request, or the status of a refused one. */
    method: async (headers?: Record<string, string>) => {
      const { status, text } = await ask(headers);
      return status === 200 ? (JSON.parse(text) as { authMethod: string }).authMethod : status;
    },
    heartbeat: async (more: object = {}, headers: Record<string, string> = tokenOf(host)) => {
      host.seq += 1;
      const own = { instance: host.instance, seq: host.seq, hostKey: host.key.public.fingerprint };
      return JSON.parse((await ask(headers, { ...heartbeatBody(hub), ...own, ...more })).text) as HeartbeatAnswer;
    },
  };
}

describe('a client certificate', () => {
  it('has a fixed profile and the configured lifetime, whatever name the request has', async () => {
    hub.settings.certificateLifetimeMs = 2 * HOUR_MS;
    expect((await issued()).leaf).toMatchObject({
      uris: ['spiffe://fleet.example/host/web-1'],
      isCa: false,
      keyUsage: new Set(['digitalSignature']),
      extendedKeyUsage: ['clientAuth'],
      notBeforeMs: hub.clock.now() - 5 * MINUTE_MS,
      notAfterMs: hub.clock.now() + 2 * HOUR_MS,
    });
  });

  it.each<[string, () => Promise<unknown>, string | undefined]>([
    ['its host is suspended', () => suspendHost(hub, 'web-1', operator), 'host_suspended'],
    ['its host is evicted', () => evictHost(hub, 'web-1', false, operator), 'host_evicted'],
    ['its host is removed', () => removeHost(hub, 'web-1', operator), undefined],
    [
      'another machine joins with the name',
      () => removeHost(hub, 'web-1', operator).then(() => joinNew(hub, 'web-1')),
      'certificate_revoked',
    ],
    ['it expires', () => hub.wall.advance(DAY_MS), 'certificate_expired'],
    ['mTLS is denied for its host', () => deny('mtls', { host: 'web-1' }), 'auth_method_denied'],
    ['mTLS is denied for the fleet', () => deny('mtls'), 'auth_method_denied'],
  ])('is refused on an open connection once %s', async (_what, revoke, reason) => {
    const client = connect(await issued());
    expect(await client.method()).toBe('mtls');
    await revoke();
    expect(await client.ask()).toMatchObject({ status: 401, text: unauthenticatedBody, isKept: true });
    expect(hub.registry.get('web-1')?.refusals[0]?.reason).toBe(reason);
  });

  it('cannot authenticate as another host, even with that host’s token', async () => {
    const other = await joinNew(hub, 'web-2');
    const client = connect(await issued());
    expect(await client.method({ 'x-rollcall-host': 'web-2' })).toBe(403);
    expect(await client.method(tokenOf(other))).toBe(401);
    expect(await client.heartbeat({ host: 'web-2' })).toMatchObject({ code: 'host_mismatch' });
    expect(await client.method(tokenOf(host))).toBe('mtls');
  });

  it('must be the recorded one: a listener’s or caller’s does not count, nor does one with a copied serial', async () => {
    const real = await issued();
    await connect(real).heartbeat();
    const { privateKey, csr } = newRequest();
    const forged = await issueCertificateAsync({
      authority: hub.authorities.issuing.authority,
      subjectPublicKey: verifyCertificateRequest(csr).spkiDer,
      commonName: 'web-1',
      ...profileOf('fleet.example', 'web-1', 'client'),
      nowMs: hub.clock.now(),
      lifetimeMs: DAY_MS,
      random: () => Buffer.from(real.leaf.serial.padStart(32, '0'), 'hex'),
    });
    const key = privateKey.export({ format: 'pem', type: 'pkcs8' });
    const named = { 'x-rollcall-host': 'web-1' };
    for (const pair of [{ key, cert: forged.certificatePem }, await issued('listener'), await issued('caller'), {}]) {
      expect(await connect(pair).method(named)).toBe(401);
    }
    expect(await connect(real).method(named)).toBe('mtls');
  });

  it.each<[string, () => unknown, number]>([
    ['has expired', () => hub.wall.advance(DAY_MS), 401],
    ['is unknown after a restore', () => hub.tamper('delete from certificates'), 401],
    ['has a damaged record', () => hub.tamper('update certificates set not_after = not_after + 1'), 503],
  ])('that %s leaves the token working, and the hub asks for a new one', async (_what, spoil, alone) => {
    const client = connect(await issued());
    await spoil();
    expect([await client.method(), await client.method(tokenOf(host))]).toEqual([alone, 'host-token']);
    expect((await client.heartbeat()).certify).toBe(true);
    expect(await connect(await issued()).heartbeat()).not.toHaveProperty('certify');
  });

  it('gets deliveries only together with a valid token', async () => {
    const client = connect(await issued());
    const wrong = { ...tokenOf(host), authorization: `Bearer rcb_${encodeBase64url(new Uint8Array(32))}` };
    expect(await client.method(wrong)).toBe(401);
    expect((await client.heartbeat({}, {})).deliveries).toHaveLength(0);
    expect((await client.heartbeat()).deliveries).toHaveLength(1);
  });

  it('is proven in every handshake, also after the hub renews its own certificate', async () => {
    const client = connect(await issued(), false);
    for (let count = 0; count < 4; count += 1) {
      if (count === 2) setCertificate(app, tls);
      expect(await client.ask()).toMatchObject({ status: 200, isKept: false, isResumed: false });
    }
  });

  it('gets challenges during an anonymous flood, also after it has expired', async () => {
    const challenge = async (client: ReturnType<typeof connect>, id = 'web-1') =>
      (await client.ask({}, { host: id, purpose: 'certificate' }, '/v1/challenge')).status;
    const anonymous = connect({});
    const own = connect(await issued());
    await hub.wall.advance(2 * DAY_MS);
    for (let n = 0; n < limits.challengesPerHostBurst; n += 1) {
      for (const id of ['web-1', 'web-2']) await challenge(anonymous, id);
    }
    expect([await challenge(anonymous), await challenge(own), await challenge(own, 'web-2')]).toEqual([429, 200, 429]);
    await evictHost(hub, 'web-1', false, operator);
    expect(await challenge(own)).toBe(429);
  });

  it('that is not renewed is flagged six hours before it expires', async () => {
    const isOverdue = async (client: ReturnType<typeof connect>, more = {}) => {
      await client.heartbeat(more);
      return (await showHost(hub, 'web-1')).host.flags.includes('renewal_overdue');
    };
    const old = connect(await issued());
    await hub.wall.advance(18 * HOUR_MS - MINUTE_MS);
    expect(await isOverdue(old)).toBe(false);
    await hub.wall.advance(MINUTE_MS);
    // Issuing alone does not help, because the host may be unable to store the certificate.
    const renewed = connect(await issued());
    expect(await isOverdue(old)).toBe(true);
    const status = createHubStatus(hub, async () => [], { version: '1', fleetAddress: '', metricsAddress: '' });
    expect((await status()).checks).toMatchObject([{ name: 'host_certificates', ok: false }]);
    expect(await isOverdue(renewed)).toBe(false);
    expect(await isOverdue(renewed, { renewalOverdue: true })).toBe(true);
  });
});

describe('host tokens', () => {
  it('can be denied only while every host uses mTLS, which then cannot be denied', async () => {
    expect(await deny('host-token')).toBe('auth_method_in_use');
    const client = connect(await issued());
    await client.heartbeat();
    expect(await deny('host-token')).toBe('done');
    expect([await connect({}).method(tokenOf(host)), await client.method(tokenOf(host))]).toEqual([401, 'mtls']);
    expect(await deny('mtls')).toBe('no_auth_method_left');
    expect(await deny('mtls', { host: 'web-1' })).toBe('no_auth_method_left');
  });

  it('can be denied on a replica that the host does not use', async () => {
    const other = await hub.replica('b');
    const denyThere = async () => {
      await hub.liveness.writeChanges();
      return codeOf(decideAuthMethodRule(other, 'host-token', { isAccepted: false, reason: 'test' }, operator));
    };
    await connect({}).heartbeat();
    expect(await denyThere()).toBe('auth_method_in_use');
    await connect(await issued()).heartbeat();
    expect(await denyThere()).toBe('done');
  });

  it('are disabled only after a quiet window, and not while an offline host has an expired certificate', async () => {
    const secret = 'auth-method:host-token';
    const blockers = async () => (await showRotation(hub, secret)).blockers.map(({ who, code }) => `${who} ${code}`);
    const advance = () => advanceRotation(hub, secret, undefined, operator);
    await rotateSecret(hub, { secret });
    await advance();
    expect(await blockers()).toEqual(['web-1 mtls_unused']);
    await connect(await issued()).heartbeat();
    await advance();
    expect(await connect({}).method(tokenOf(host))).toBe('host-token');
    expect(await blockers()).toEqual(['web-1 host_token_used']);
    await hub.wall.advance(DAY_MS);
    expect(await blockers()).toEqual(['web-1 mtls_unused']);
    await connect(await issued()).heartbeat();
    await advance();
    expect(await connect({}).method(tokenOf(host))).toBe(401);
  });
});

it('a host that may only use mTLS stays connected from the expiry of the authority until its replacement', async () => {
  await hub.wall.advance(hub.authorities.issuing.notAfterMs - hub.clock.now() - 2 * HOUR_MS);
  const old = connect(await issued());
  await old.heartbeat();
  expect(await deny('host-token')).toBe('done');
  await hub.wall.advance(DAY_MS);
  expect([await codeOf(issued()), await old.method(tokenOf(host))]).toEqual(['unusable_authority', 'mtls']);

  await rotateRoot();
  expect([await advanceWith(old), await advanceWith(old)]).toEqual(['done', 'phase_blocked']);
  const renewed = connect(await issued());
  expect([await advanceWith(renewed), await advanceWith(renewed)]).toEqual(['done', 'done']);
  expect([await old.method(), await renewed.method()]).toEqual([401, 'mtls']);
});

it('a bearer cannot report the trust bundle for a host that has a client certificate', async () => {
  const client = connect(await issued());
  await client.heartbeat();
  await rotateRoot();
  expect([await advanceWith(connect({})), await advanceWith(client)]).toEqual(['phase_blocked', 'done']);
});

async function rotateRoot() {
  const { request: csr, trustDomain } = await requestAuthority(hub, operator);
  const ports = { random: hub.random, nowMs: hub.clock.now(), generateKeyPair: generateP256KeyPair };
  await rotateSecret(hub, { secret: 'authority', chain: signOffline(csr, { trustDomain }, ports).chain });
}

async function advanceWith(client: ReturnType<typeof connect>) {
  await client.heartbeat({ bundle: hub.authorities.bundleId });
  return codeOf(advanceRotation(hub, 'authority', undefined, operator));
}

it.each([true, false])('believes a token alone unless a certificate was shown in an outage: %s', async (isShown) => {
  const pair = await issued();
  hub.tamper('alter table certificates rename to away');
  await connect(isShown ? pair : {}).heartbeat({ bundle: 'a'.repeat(hub.authorities.bundleId.length) });
  hub.tamper('alter table away rename to certificates');
  await connect({}).heartbeat({ bundle: hub.authorities.bundleId });
  expect(hub.registry.get('web-1')?.bundleId === hub.authorities.bundleId).toBe(!isShown);
});
