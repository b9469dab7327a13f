/** Runs x509-limbo, BoringSSL's chains and the SPIFFE cases. Every verdict that differs from theirs needs a listed reason. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { describe, expect, it } from 'vitest';
import { assertLeaf } from './assert-leaf.ts';
import type { LeafUsage } from './extensions.ts';
import { type ParsedCertificate, parseCertificate } from './parse-certificate.ts';
import { decodePem } from './pem.ts';
import { differences } from './published-differences.fixture.ts';
import { readCases, withoutRsa } from './published-vectors.fixture.ts';
import { parseSpiffeId, trustDomainId } from './spiffe-id.ts';
import { assertAuthority, isWithinDates, verifyChain } from './verify-chain.ts';

interface ChainCase {
  readonly id: string;
  readonly validation_kind: string;
  readonly peer_certificate: string;
  readonly untrusted_intermediates: readonly string[];
  readonly trusted_certs: readonly string[];
  readonly validation_time: string | null;
  readonly expected_result: string;
}

interface SpiffeCase {
  readonly id: string;
  readonly kind?: string;
  readonly valid: boolean | null;
  readonly contested?: boolean;
  readonly input: string;
  readonly chain?: string;
  readonly chain_b64?: string;
  readonly bundles?: Readonly<Record<string, readonly string[]>>;
  readonly verify_time: string;
}

const limbo = readCases<ChainCase>('x509-limbo', 'testcases');
const boringssl = readCases<ChainCase>('boringssl-pki', 'cases');
const spiffe = (list: string) =>
  readCases<SpiffeCase>('spiffe', list).filter(({ valid, contested }) => valid !== null && !contested);
const decode = (pems: readonly string[]) => decodePem('CERTIFICATE', pems.join('\n'));
const refuse = (reason: string, cause?: unknown) =>
  isRollcallError(cause) ? cause : new RollcallError('hub_untrusted', { reason });

function check(id: string, isValid: boolean, judge: () => unknown): void {
  let verdict = 'accepted';
  try {
    judge();
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    verdict = String(error.details['reason'] ?? error.code);
  }
  if ((verdict === 'accepted') === isValid) return;
  expect(
    differences.filter(([, ids]) => ids.test(id)).map(([listed]) => listed),
    `DIFF ${id} ${verdict}`,
  ).toContain(verdict);
}

/** These leaves have no SPIFFE id, so the leaf rules apply only in cases about them, and with an id filled in. */
function evaluatePath(vector: ChainCase, convert: (all: Uint8Array[]) => Uint8Array[]): void {
  const all = convert(decode([vector.peer_certificate, ...vector.untrusted_intermediates, ...vector.trusted_certs]));
  const bundle = all.splice(1 + vector.untrusted_intermediates.length);
  const path = verifyChain({ chain: inOrder(all), bundle, trustDomain: 'example.org' }, refuse);
  const nowMs = Math.floor(Date.parse(vector.validation_time ?? '2026-06-01') / 1_000) * 1_000;
  if (!isWithinDates(path, nowMs)) throw refuse('dates');
  if (!/::(target-eku-|target-not-end-entity|ee-without-eku|ee-basicconstraints-ca|ca-as-leaf)/.test(vector.id)) return;
  const leaf = { ...path[0], uris: ['id'], critical: new Set(['basicConstraints', 'keyUsage'] as const) };
  assertLeaf(leaf, { id: 'id', usage: vector.validation_kind === 'SERVER' ? 'serverAuth' : 'clientAuth' }, refuse);
}

/** The cases have a pool of intermediates, but a TLS peer sends each issuer after its subject. */
function inOrder([first, ...pool]: readonly Uint8Array[]): Uint8Array[] {
  if (first === undefined) return [];
  const issuer = Buffer.from(parseCertificate(first).issuerDer);
  const next = pool.findLast((der) => issuer.equals(parseCertificate(der).subjectDer));
  return [first, ...(next === undefined ? [] : inOrder([next, ...pool.filter((der) => der !== next)]))];
}

function evaluateSvid({ chain: pem = '', chain_b64, bundles, verify_time }: SpiffeCase): void {
  const chain = chain_b64 === undefined ? decode([pem]) : [Buffer.from(chain_b64, 'base64')];
  const leaf = parseCertificate(chain[0] ?? new Uint8Array());
  const { uri, trustDomain } = parseSpiffeId(leaf.uris[0] ?? '');
  // Verifiers ask for one exact id, which always has a path.
  assertLeaf(leaf, { id: uri === trustDomainId(trustDomain) ? `${uri}/hub` : uri, usage: usageOf(leaf) }, refuse);
  if (bundles === undefined) {
    for (const der of chain.slice(1)) assertAuthority(parseCertificate(der), 0, trustDomain, refuse);
    return;
  }
  const path = verifyChain({ chain, bundle: decode(bundles[trustDomain] ?? []), trustDomain }, refuse);
  if (!isWithinDates(path, Date.parse(verify_time))) throw refuse('dates');
}

/** The profile that is closest to the leaf. */
function usageOf({ extendedKeyUsage }: ParsedCertificate): LeafUsage {
  if (extendedKeyUsage.length > 1) return 'both';
  return extendedKeyUsage[0] === 'serverAuth' ? 'serverAuth' : 'clientAuth';
}

// Skipped without the published vectors.
describe.skipIf(limbo.length === 0)('published vectors', () => {
  it.each(limbo)('$id', (vector) => {
    check(vector.id, vector.expected_result === 'SUCCESS', () => evaluatePath(vector, (all) => all));
  });

  it.each(boringssl)('$id', (vector) => {
    check(vector.id, vector.expected_result === 'SUCCESS', () => evaluatePath(vector, withoutRsa));
  });

  it.each(spiffe('certs'))('$id', (vector) => {
    check(vector.id, vector.valid === true, () => evaluateSvid(vector));
  });

  it('SPIFFE ids and trust domains', () => {
    for (const { id, kind = 'spiffe_id', input, valid } of [...spiffe('ids'), ...spiffe('id_charsweep')]) {
      if (kind !== 'spiffe_id' && kind !== 'trust_domain') continue;
      const isName = kind === 'trust_domain' && !input.includes('://');
      check(id, valid === true, () => (isName ? trustDomainId(input) : parseSpiffeId(input)));
    }
  });
});
