/** Programs as they were written for e74c039 and 0.1.0, on today's entry points. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openTokenFiles, readGiven } from '@rollcall/agent';
import { utf8 } from '@rollcall/core/bytes';
import * as keys from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import * as rotation from '@rollcall/core/rotation';
import * as rungs from '@rollcall/core/rungs';
import * as seal from '@rollcall/core/seal';
import { includesWord } from '@rollcall/core/search';
import { seededRandom } from '@rollcall/core/testing';
import { createTokenVerifier, fastifyPlugin, fetchGuard, type Guarded, nodeMiddleware } from '@rollcall/core/verify';
import { fastify } from '@rollcall/hub/parts';
import { createAuthority, createKeyPair } from '@rollcall/x509';
import express from 'express';
import { describe, expect, it, onTestFinished } from 'vitest';

const random = seededRandom(1);
const first = 'a'.repeat(32);
const second = 'b'.repeat(32);
const withCode = (code: string) => expect.objectContaining({ code });

describe('a token guard', () => {
  type Send = (path: string, init: RequestInit) => Promise<Response>;
  const newVerifier = () =>
    createTokenVerifier({ current: { version: 1, value: first }, next: { version: 2, value: second } });
  const guards: Record<string, (verifier: ReturnType<typeof newVerifier>) => Promise<Send>> = {
    nodeMiddleware: async (verifier) => {
      const app = express().use(nodeMiddleware(verifier));
      app.use((request, response) => void response.json((request as Guarded).rollcall ?? {}));
      const server: Server = app.listen(0, '127.0.0.1');
      await new Promise((resolve) => server.once('listening', resolve));
      onTestFinished(() => void server.close());
      return (path, init) => fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, init);
    },
    fastifyPlugin: async (verifier) => {
      const app = fastify();
      await app.register(fastifyPlugin(verifier));
      app.get('/*', async (request) => (request as Guarded).rollcall ?? {});
      const url = await app.listen({ host: '127.0.0.1', port: 0 });
      onTestFinished(() => app.close());
      return (path, init) => fetch(url + path, init);
    },
    fetchGuard: async (verifier) => {
      const handle = fetchGuard(verifier, (_request, verified) => Response.json(verified ?? {}));
      return (path, init) => handle(new Request(`http://127.0.0.1${path}`, init));
    },
  };

  it.each(Object.entries(guards))('%s accepts both versions and open paths, and nothing else', async (_name, start) => {
    const verifier = newVerifier();
    const send = await start(verifier);
    const ask = async (path: string, token?: string) => {
      const response = await send(path, { headers: token === undefined ? {} : { 'X-Node-Token': token } });
      return [response.status, await response.json()];
    };
    expect(await ask('/work', first)).toEqual([200, { version: 1, role: 'current' }]);
    expect(await ask('/work', second)).toEqual([200, { version: 2, role: 'next' }]);
    expect(await ask('/healthz?full')).toEqual([200, {}]);
    for (const refused of [await ask('/work'), await ask('/work', 'wrong'), await ask('/healthz/more')]) {
      expect(refused).toEqual([401, { error: 'node token invalid' }]);
    }
    expect(verifier.hits()).toEqual({ current: 1, next: 1, retiring: 0 });
  });

  it.each([
    [{ url: '/', rawHeaders: ['X-Node-Token', first] }, 'next'],
    [{ url: '/', rawHeaders: ['X-Node-Token', first, 'x-node-token', first] }, 401],
    [{ url: '/healthz', rawHeaders: [] }, 'next'],
    [{ url: '/healthz', originalUrl: '/v1/healthz', rawHeaders: [] }, 401],
  ])('answers %j with %s', (request, expected) => {
    const seen: unknown[] = [];
    nodeMiddleware(newVerifier())(request, { writeHead: (status) => ({ end: () => seen.push(status) }) }, () =>
      seen.push('next'),
    );
    expect(seen).toEqual([expected]);
  });
});

it('reloads token files, and keeps the tokens if a file is unsafe', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'token');
  writeFileSync(path, first, { mode: 0o600 });
  const verifier = await openTokenFiles(() => ({ current: { version: 1, path } }), { info() {}, error() {} });
  onTestFinished(() => verifier.close());
  writeFileSync(path, second);
  chmodSync(path, 0o644);
  expect(await verifier.reload()).toBe('file_unreadable');
  expect(verifier.verify(first).version).toBe(1);
  chmodSync(path, 0o600);
  expect(await verifier.reload()).toBeUndefined();
  expect(verifier.verify(second).version).toBe(1);
  expect(() => verifier.verify(first)).toThrow(withCode('unauthenticated'));
});

it.each([
  ['generateWrapKey', seal.generateWrapKey(random)],
  ['generateHostKey', seal.generateHostKey(random)],
])('seals and opens with the raw keys of %s', (_name, pair) => {
  const context = { info: utf8('info'), aad: utf8('aad') };
  const sealed = seal.sealBase({ ...context, recipient: pair.public.bytes, plaintext: utf8('text'), random });
  const raw = pair.private.reveal();
  for (const privateKey of [raw, pair.private, new keys.SecretBytes('wrap-private', raw)]) {
    expect([...seal.openBase({ ...context, ...sealed, privateKey })]).toEqual([...utf8('text')]);
  }
  expect(() => seal.openBase({ ...context, ...sealed, privateKey: random(32) })).toThrow(withCode('open_failed'));
  expect(() => seal.sealBase({ ...context, recipient: new Uint8Array(32), plaintext: raw, random })).toThrow(
    withCode('malformed_key'),
  );
});

it('delivers an assignment to a wrap key, once', () => {
  const root = seal.restoreHubRoot(random(32));
  const pair = seal.restoreWrapKey(random(32));
  const accept = [{ version: 1, value: new keys.SecretBytes('token', utf8(first)) }];
  const assignment = { secret: 'fleet', epoch: 1, step: 2, accept, present: 1, issuedAt: '2026-01-01T00:00:00.000Z' };
  const envelope = seal.sealDelivery({
    host: 'web',
    assignment,
    recipient: pair.public,
    hubKey: seal.createHubKey(random, root, 1),
    random,
  });
  const open = (step: number) =>
    seal.openDelivery(envelope, {
      host: 'web',
      wrapKeys: [pair],
      held: () => ({ epoch: 1, step }),
      hubRoot: root.public,
      highestSerial: 1,
    });
  expect(open(1)).toMatchObject({ assignment: { step: 2, present: 1 } });
  expect(() => open(3)).toThrow(withCode('delivery_replayed'));
});

it('makes and proves an enrolment token that the agent reads', async () => {
  const secret = new keys.SecretBytes('enrolment', random(32));
  const hub = {
    trustDomain: 'example.org',
    root: seal.createHubRoot(random).public,
    spki: [random(32)],
    hubs: ['https://127.0.0.1:7443'],
  };
  const text = keys.encodeEnrolmentToken({ ...hub, host: 'web', secret, expiresAtMs: 1_800_000_000_000 });
  const token = keys.parseEnrolmentToken(text);
  const claim = { host: token.host, wrapPublic: seal.generateWrapKey(random).public.bytes, instance: random(16) };
  const proof = keys.enrolmentProof(keys.enrolmentKey(token.secret), claim);
  const key = keys.enrolmentKey(secret);
  expect(keys.verifyEnrolmentProof(key, claim, proof)).toEqual(claim);
  expect(() => keys.verifyEnrolmentProof(key, { ...claim, host: 'db' }, proof)).toThrow(withCode('unauthenticated'));
  expect(JSON.stringify(await readGiven({ enrol: 'token' }, async () => utf8(text)))).toContain('example.org');
});

describe('a rotation', () => {
  const host: rotation.RollHost = {
    ...{ id: 'web', status: 'active', fresh: true, lastSeenAtMs: 0, pin: 'usable', unusableKey: false, pendingPins: 0 },
    ...{
      holdsMaster: false,
      provenVersion: 1,
      presentingOld: true,
      switched: false,
      narrowed: false,
      refusal: null,
      unreadable: [],
    },
  };

  it('is cut only if the stranded hosts are left', () => {
    const generations: rotation.Generation[] = [
      { version: 1, state: 'previous', verifyUntilMs: 9_000_000, leaked: false },
      { version: 2, state: 'current', verifyUntilMs: null, leaked: false },
    ];
    const sweep = rotation.sweepRoll([host], generations, 0);
    expect(sweep).toMatchObject({ roll: ['web'], presentingOld: ['web'] });
    expect(rotation.safeToRetire(sweep)).toBe(false);
    const cut = (leave: string[]) => rotation.decideCut({ untilMs: 1_000_000, left: [], leave }, sweep, 0);
    expect(() => cut([])).toThrow(withCode('would_strand'));
    expect(cut(['web'])).toEqual({ verifyUntilMs: 1_000_000, left: ['web'], stranded: ['web'] });
    expect(rotation.decideRetire({ now: true, left: [], leave: ['web'] }, sweep).left).toEqual(['web']);
  });

  it('has its old phases and terms', () => {
    const rolling = {
      ...{
        id: 'r-1',
        secret: 'fleet',
        from: 1,
        to: 2,
        startedAtMs: 0,
        phaseStartedAtMs: 0,
        pausedBecause: null,
        canary: null,
      },
      phase: 'rolling',
      reason: 'leak',
      left: [],
      terms: { auto: 'to_narrowing', batch: 1, narrowByMs: 100 },
    } as const;
    expect([99, 101].map((nowMs) => rotation.mustNarrowNow(rolling, nowMs))).toEqual([false, true]);
    expect(rotation.decideLeave(rolling, ['web'], ['web'])).toEqual({ ...rolling, left: ['web'] });
    expect(rotation.planWave(rolling, [host], { batch: 1 })).toEqual({
      kind: 'switch',
      members: ['web'],
      canary: 'web',
    });
  });
});

it('decides by rung', () => {
  const fleet = { 'host-token': { isAccepted: false, reason: 'test', sinceMs: 0 } };
  expect(rungs.rungs.map((rung) => rungs.decideRung('publish-key', rung, fleet, rungs.noPolicy))).toEqual([
    'too_low',
    'refused',
    'accepted',
  ]);
});

it('creates an authority with `lifeMs`', () => {
  const request = {
    trustDomain: 'example.org',
    commonName: 'test',
    generateKeyPair: () => createKeyPair(random),
    random,
  };
  const { certificate } = createAuthority({
    ...request,
    nowMs: 1_800_000_000_000,
    lifeMs: limits.hostCertificateLifeMs,
  });
  expect(certificate.notAfterMs).toBe(1_800_086_400_000);
});

it('finds only whole words', () => {
  const finds = (text: string) => includesWord(Buffer.from(text), Buffer.from(first));
  expect([finds(`\nTOKEN=${first}\n`), finds(`\nTOKEN=${first}x\n`)]).toEqual([true, false]);
});
