/** How the hub interprets responses from a verifier without an agent. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { createAuthority, issueCertificate } from '@rollcall/x509';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { codeOf, DAY_MS, HOUR_MS } from '../hub.fixture.ts';
import { askUrl } from './ask-url.ts';

const generateKeyPair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const common = { commonName: 'billing', random: (n: number) => randomBytes(n), nowMs: Date.now() };
const authority = createAuthority({ ...common, trustDomain: 'a.example', generateKeyPair, lifetimeMs: DAY_MS });
const systemRoots = getCACertificates();

let server: Server;
let origin: string;
let headers: IncomingHttpHeaders;
beforeAll(async () => {
  const { publicKey: subjectPublicKey, privateKey } = generateKeyPair();
  const names = { uri: 'spiffe://a.example/billing', ipAddresses: ['127.0.0.1'] };
  const leaf = issueCertificate({
    ...common,
    ...names,
    authority,
    subjectPublicKey,
    usage: 'serverAuth',
    lifetimeMs: HOUR_MS,
  });
  const key = privateKey.export({ format: 'pem', type: 'pkcs8' });
  server = createServer({ key, cert: leaf.certificatePem }, (request, response) => {
    headers = request.headers;
    if (request.url === '/102') {
      const timer = setInterval(() => response.writeProcessing(), 100);
      response.once('close', () => clearInterval(timer));
    } else response.writeHead(Number(request.url?.slice(1)), { location: '/200' }).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
beforeEach(() => setDefaultCACertificates([authority.certificatePem]));
afterAll(() => {
  setDefaultCACertificates(systemRoots);
  server.close();
});

const ask = (status: number, header = 'X-Node-Token') => askUrl({ url: `${origin}/${status}`, header }, 'secret');

describe('a verifier without an agent', () => {
  it.each([
    [200, 'accepted'],
    [204, 'accepted'],
    [401, 'refused'],
    [403, 'refused'],
  ])('that responds with %i yields the verdict %s', async (status, verdict) => {
    expect(await ask(status)).toBe(verdict);
  });

  it.each([302, 404, 500])('that responds with %i yields no verdict', async (status) => {
    expect(await codeOf(ask(status))).toBe('verifier_answer_unusable');
  });

  it('gets the token in its own header', async () => {
    await ask(200);
    expect(headers['x-node-token']).toBe('secret');
    await ask(200, 'Authorization');
    expect(headers.authorization).toBe('Bearer secret');
  });

  it('gets no token without TLS, or with an untrusted certificate', async () => {
    expect(await ask(200)).toBe('accepted');
    headers = {};
    const url = `${origin.replace('https', 'http')}/200`;
    expect(await codeOf(askUrl({ url, header: 'X-Node-Token' }, 'secret'))).toBe('malformed_verifier_url');
    setDefaultCACertificates(systemRoots);
    expect(await codeOf(ask(200))).toBe('verifier_unreachable');
    expect(headers).toEqual({});
  });

  it('that only sends interim responses is unreachable', { timeout: 20_000 }, async () => {
    expect(await codeOf(ask(102))).toBe('verifier_unreachable');
  });

  it('that does not answer is unreachable', async () => {
    expect(await codeOf(askUrl({ url: 'https://127.0.0.1:1/', header: 'X-Node-Token' }, 'secret'))).toBe(
      'verifier_unreachable',
    );
  });
});
