import { generateKeyPairSync } from 'node:crypto';
import type { JwtRule } from '@rollcall/protocol';
import { SignJWT } from 'jose';
import { expect, it } from 'vitest';
import { assertJwtRule } from './assert-rule.ts';
import { createPlatformKeys, FETCH_INTERVAL_MS, KEYS_FRESH_MS, KEYS_USABLE_MS } from './platform-keys.ts';
import { verifySignature } from './verify-signature.ts';

const rule: JwtRule = {
  issuer: 'https://issuer.example',
  claims: [{ claim: 'sub', values: ['vm'] }],
  instanceClaims: ['sub'],
};

async function makeKey() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
  const jwt = await new SignJWT({ iss: rule.issuer }).setProtectedHeader({ alg: 'ES384' }).sign(privateKey);
  return { jwt, jwk: publicKey.export({ format: 'jwk' }), secret: privateKey.export({ format: 'jwk' }) };
}
const old = await makeKey();
const next = await makeKey();

function setUp(discovery: object = {}) {
  const issuer = { nowMs: 0, keys: [old.jwk], isDown: false, fetches: 0 };
  const fetchJson = async (url: string) => {
    if (issuer.isDown) throw new Error('ECONNREFUSED');
    if (!url.endsWith('/keys')) return { issuer: rule.issuer, jwks_uri: `${rule.issuer}/keys`, ...discovery };
    issuer.fetches += 1;
    return { keys: issuer.keys };
  };
  const keys = createPlatformKeys(rule, { clock: { monotonic: () => issuer.nowMs }, fetchJson });
  const check = async ({ jwt }: typeof old, afterMs = 0) => {
    issuer.nowMs += afterMs;
    const verified = await verifySignature(jwt, rule, keys);
    return 'cause' in verified ? verified.cause : 'valid';
  };
  return { issuer, check };
}

it('learns a new key and forgets a withdrawn one, with few fetches', async () => {
  const { issuer, check } = setUp();
  expect(await Promise.all([check(old), check(next), check(next)])).toEqual([
    'valid',
    'wrong_signature',
    'wrong_signature',
  ]);
  expect(issuer.fetches).toBe(1);
  issuer.keys = [old.jwk, next.jwk];
  expect([await check(next, FETCH_INTERVAL_MS), await check(old)]).toEqual(['valid', 'valid']);
  issuer.keys = [next.jwk];
  expect(await check(old, KEYS_FRESH_MS)).toBe('wrong_signature');
});

it('keeps the keys for a limited time while the issuer is down', async () => {
  const { issuer, check } = setUp();
  await check(old);
  issuer.isDown = true;
  expect([await check(old, KEYS_USABLE_MS - 1), await check(old, 1)]).toEqual(['valid', 'keys_unreachable']);
  issuer.isDown = false;
  expect(await check(old, FETCH_INTERVAL_MS)).toBe('valid');
});

it.each([{ issuer: 'https://other.example' }, { jwks_uri: 'http://127.0.0.1/keys' }])(
  'refuses the discovery document %j',
  async (discovery) => {
    expect(await setUp(discovery).check(old)).toBe('keys_unreachable');
  },
);

it('stores only public keys and safe URLs', () => {
  const pasted = (...keys: object[]) => ({ jwks: JSON.stringify({ keys }) });
  assertJwtRule({ ...rule, ...pasted(old.jwk) });
  for (const wrong of [
    pasted(old.secret),
    pasted({ kty: 'oct', k: 'AA' }),
    pasted(),
    { jwks: 'null' },
    { issuerCa: 'x' },
    { jwksUrl: 'http://issuer.example' },
  ])
    expect(() => assertJwtRule({ ...rule, ...wrong })).toThrow(expect.objectContaining({ code: 'jwt_rule_invalid' }));
});

it('follows the keys of its own cluster, and uses them for no other rule', async () => {
  const own: JwtRule = { ...rule, platform: 'kubernetes' };
  const state = { nowMs: 0, keys: [old.jwk] };
  const ports = {
    clock: { monotonic: () => state.nowMs },
    fetchJson: () => Promise.reject(new Error('status 403')),
    cluster: { issuer: async () => rule.issuer, keys: async () => ({ keys: state.keys }) },
  };
  const keys = createPlatformKeys(own, ports);
  expect(await verifySignature(old.jwt, own, keys)).toHaveProperty('claims');
  Object.assign(state, { nowMs: FETCH_INTERVAL_MS, keys: [next.jwk] });
  expect(await verifySignature(next.jwt, own, keys)).toHaveProperty('claims');
  expect(await verifySignature(old.jwt, own, keys)).toHaveProperty('cause');
  for (const other of [rule, { ...own, issuer: 'https://other.example' }, { ...own, jwksUrl: 'https://keys.example' }])
    expect(await createPlatformKeys(other, ports)(false)).toEqual({ keys: undefined, problem: 'status 403' });
});
