import { describe, expect, it } from 'vitest';
import { verifyCertificateRequest } from './certificate-request.ts';
import { usageOids } from './extensions.ts';
import {
  asIssuer,
  dayMs,
  type ForgeOptions,
  forgeIntermediate,
  generateKeyPair,
  makeAuthority,
  nowMs,
  random,
  spkiOf,
  trustDomain,
} from './forge.fixture.ts';
import { createRoot, encodeRootFile, judgeIntermediate, parseRootFile, signIntermediate } from './intermediate.ts';
import { parseCertificate } from './parse-certificate.ts';
import { encodePem } from './pem.ts';
import { basicConstraints, extendedKeyUsage, keyUsage, subjectAltName } from './sign-certificate.ts';

const root = makeAuthority();
const keys = generateKeyPair();
const spkiDer = spkiOf(keys.publicKey);
const judge = (chain: readonly Uint8Array[]) => judgeIntermediate(chain, { trustDomain, spkiDer, nowMs });
const refusal = (code: string, reason: string) =>
  expect.objectContaining({ code, details: expect.objectContaining({ reason }) });

describe('signIntermediate', () => {
  it('signs an authority that can issue only leaves', () => {
    const { intermediate } = judge([signIntermediate(root, spkiDer, { random, nowMs }), root.certificateDer]);
    expect(intermediate).toMatchObject({ isCa: true, pathLength: 0, notAfterMs: nowMs - 500 + 365 * dayMs });
  });

  it('is backdated by an hour even under a new root, for hosts whose clocks are behind', () => {
    const created = createRoot({ trustDomain, generateKeyPair, random, nowMs });
    expect(parseCertificate(signIntermediate(created, spkiDer, { random, nowMs })).notBeforeMs).toBe(
      nowMs - 500 - dayMs / 24,
    );
  });

  it('expires with the root at the latest, and refuses if the root expires too soon', () => {
    const { notAfterMs } = root.certificate;
    const sign = (days: number) => signIntermediate(root, spkiDer, { random, nowMs: notAfterMs - days * dayMs });
    expect(parseCertificate(sign(7)).notAfterMs).toBe(notAfterMs);
    expect(() => sign(6)).toThrow(refusal('unusable_authority', 'expires_too_soon'));
  });
});

describe('judgeIntermediate', () => {
  const forged = (options: Partial<ForgeOptions> = {}) =>
    forgeIntermediate({
      issuer: asIssuer(root),
      keys,
      ...options,
      parts: { notAfterMs: nowMs + 30 * dayMs, ...options.parts },
    });
  const chain = (options?: Partial<ForgeOptions>) => [forged(options).der, root.certificateDer];
  const middle = forged({ keys: generateKeyPair(), commonName: 'middle' });

  it.each([
    ['not_two_certificates', chain().slice(0, 1)],
    ['malformed', [Uint8Array.of(...forged().der, 0), root.certificateDer]],
    ['malformed', chain({ add: [{ oid: '1.2.3.4', critical: true, value: Uint8Array.of(5, 0) }] })],
    ['unknown_issuer', chain().toReversed()],
    ['unknown_issuer', chain({ issuer: asIssuer(makeAuthority()) })],
    ['root_not_self_signed', [forged({ issuer: middle }).der, middle.der]],
    ['other_key', chain({ keys: generateKeyPair() })],
    ['issuer_not_authority', chain({ replace: { '2.5.29.19': basicConstraints({ isCa: false }) } })],
    ['issuer_not_authority', chain({ replace: { '2.5.29.15': keyUsage('digitalSignature') } })],
    ['issuer_trust_domain', chain({ replace: { '2.5.29.17': undefined } })],
    ['issuer_trust_domain', chain({ replace: { '2.5.29.17': subjectAltName({ uris: ['spiffe://other'] }) } })],
    ['issuer_not_authority', chain({ replace: { '2.5.29.14': undefined } })],
    ['issuer_not_authority', chain({ add: [extendedKeyUsage(usageOids.serverAuth)] })],
    ['dates', chain({ parts: { notBeforeMs: nowMs + dayMs } })],
    ['outlives_root', chain({ parts: { notAfterMs: nowMs + 4_000 * dayMs } })],
    ['expires_too_soon', chain({ parts: { notAfterMs: nowMs + dayMs } })],
  ])('refuses with %s: %#', (reason, bad) => {
    expect(() => judge(bad)).toThrow(refusal('authority_chain_invalid', reason));
    expect(judge(chain()).root.der).toEqual(root.certificateDer);
  });

  it.each([true, false])('refuses name constraints at both levels, with a hint (critical: %s)', (critical) => {
    const add = [{ oid: '2.5.29.30', critical, value: Uint8Array.of(0x30, 0) }];
    const above = forged({ keys: generateKeyPair(), commonName: 'above', add });
    const details = { reason: 'unsupported_constraints', hint: expect.stringContaining('--new-root') };
    for (const bad of [chain({ add }), [forged({ issuer: above }).der, above.der]])
      expect(() => judge(bad)).toThrow(expect.objectContaining({ details }));
  });
});

it.each([
  ['not_pem', root.certificatePem],
  ['unreadable_key', encodePem('PRIVATE KEY', random(64)) + root.certificatePem],
  ['key_of_another', encodePem('PRIVATE KEY', makeAuthority().privateKeyPkcs8) + root.certificatePem],
])('refuses a root file with %s', (reason, text) => {
  expect(() => parseRootFile(text)).toThrow(refusal('root_file_invalid', reason));
  expect(parseRootFile(encodeRootFile(root).replaceAll('\n', '\r\n')).certificateDer).toEqual(root.certificateDer);
});

it('refuses a deeply nested certificate request', () => {
  let der = Uint8Array.of(5, 0);
  while (der.length < 4_000) {
    const { length } = der;
    const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
    der = Buffer.concat([Uint8Array.of(0x30, ...size), der]);
  }
  expect(() => verifyCertificateRequest(der)).toThrow(
    expect.objectContaining({ code: 'malformed_certificate_request' }),
  );
});
