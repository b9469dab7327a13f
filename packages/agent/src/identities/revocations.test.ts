import { hash } from 'node:crypto';
import { encodeBase64url } from '@rollcall/core/bytes';
import type { RevocationList } from '@rollcall/core/keys';
import { signStatement } from '@rollcall/core/seal';
import { parseCertificate, signCrl, signJwt, toJwtKey } from '@rollcall/x509';
import { expect, it } from 'vitest';
import { hubKey, nextHubKey, strangerKey } from '../fleet.fixture.ts';
import { keepLists, reportLists } from '../hub/show-lists.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import { awaitingHeartbeat, START_MS } from '../loop/driven.fixture.ts';
import { type HeldCertificate, toHeldCertificate } from '../state/certificates.ts';
import { type DurableState, encodeDurableState, parseDurableState } from '../state/durable-state.ts';
import { isOutdated, noteNames } from './outdated-certificate.ts';
import { peerChecksOf } from './peer-checks.ts';
import { applyRevocations } from './revocations.ts';
import { stateWithIdentity, svidOf } from './svid.fixture.ts';
import { isFromOtherAuthority, rootsForPrograms } from './trust-bundle.ts';
import { verifyJwt } from './verify-jwt.ts';

const authority = makeAuthority();
const issuers = [{ certificate: encodeBase64url(authority.certificateDer), anchor: '', crl: '' }];

function signed(
  changes: Partial<RevocationList & { isProvisional: true }>,
  signing: Partial<Parameters<typeof signStatement>[0]> = {},
) {
  const list = JSON.stringify({ sequence: 6, bundle: 'b1', issuers, revoked: [], ...changes });
  const body = { sha256: hash('sha256', list, 'hex') };
  const time = new Date(START_MS).toISOString();
  return { list, statement: signStatement({ kind: 'revocations', body, epoch: 2, time, hubKey, ...signing }) };
}

const first = signed({
  sequence: 5,
  revoked: [
    ['0a', START_MS, true],
    ['bb', START_MS, false],
  ],
});
const held = applyRevocations(
  { ...stateWithIdentity(), bundle: { id: 'b1', issuer: authority.certificateDer } },
  first,
).next;
const fileOf = ({ revocations }: DurableState) =>
  revocations && Buffer.from(peerChecksOf(revocations).files.get('revoked') ?? []).toString();

it('keeps the list across a restart', () => {
  expect(fileOf(parseDurableState(encodeDurableState(held)))).toBe('a\nbb\n');
});

it.each([
  ['an older list', signed({ sequence: 4 })],
  ['an older epoch', signed({}, { epoch: 1 })],
  ['another bundle', signed({ bundle: 'b0' })],
  ['another hub', signed({}, { hubKey: strangerKey })],
  ['another kind of statement', signed({}, { kind: 'time' })],
  ['a changed list', { ...first, list: signed({}).list }],
  ['an invalid issuer', signed({ issuers: [{ certificate: 'AAAA', anchor: '', crl: '' }] })],
  ['no object', 'text'],
])('ignores %s', (_, list) => {
  expect(applyRevocations(held, list).next).toBe(held);
});

it.each([
  ['a newer list lifts only a suspension', signed({}), 'a\n'],
  ['a restored hub cannot lift a final revocation', signed({ sequence: 1 }, { epoch: 3 }), 'a\n'],
  ['an expired certificate leaves', signed({}, { time: '2026-03-02T12:00:00.000Z' }), ''],
  ['a new hub key undoes what a stolen one has signed', signed({ sequence: 1 }, { hubKey: nextHubKey }), ''],
])('%s', (_, list, file) => {
  expect(fileOf(applyRevocations(held, list).next)).toBe(file);
});

it.each([
  ['keeps its CRL if a restored hub only forgets revocations', [], 3, false],
  ['takes a CRL with the same final revocations', ['8a'], 3, true],
  ['takes a CRL with a new revocation', ['cc'], 3, true],
  ['takes a CRL that resumes a host', [], 2, true],
])('%s', async (_, serials, epoch, isTaken) => {
  const listOf = async (listed: string[]) => ({
    issuers: [
      { ...issuers[0], anchor: 'AAAA', crl: encodeBase64url(await signCrl(authority, listed, 1)) },
    ] as typeof issuers,
    revoked: listed.map((serial) => [serial, START_MS, serial === '8a'] as const),
  });
  const former = await listOf(['8a', 'bb']);
  const next = await listOf(serials);
  const before = applyRevocations(held, signed(former)).next;
  const after = applyRevocations(before, signed({ ...next, sequence: 7 }, { epoch })).next;
  expect(after.revocations).toMatchObject({ sequence: 7, issuers: (isTaken ? next : former).issuers });
});

it('shows only the lockouts of a former hub key', () => {
  const list = { epoch: 1, sequence: 5, hubKeySerial: 1, json: '{}' };
  const kept = { ...held, hubKeySerial: 2, signedLists: { revocations: list, lockouts: list } };
  expect(reportLists(kept, ['revocations', 'lockouts'])).toEqual({
    lists: { lockouts: { epoch: 1, sequence: 5, hasFormerKey: true } },
    shownLists: { lockouts: '{}' },
  });
});

it('shows its last confirmed list with the signature, also after a restart', () => {
  const kept = parseDurableState(encodeDurableState(keepLists(held, { revocations: first })));
  const lists = { revocations: { epoch: 2, sequence: 5 } };
  expect(reportLists(kept, undefined)).toEqual({ lists });
  expect(reportLists(kept, ['revocations'])).toEqual({ lists, shownLists: { revocations: JSON.stringify(first) } });
  for (const revocations of [
    signed({ sequence: 4 }),
    signed({ isProvisional: true }),
    signed({}, { hubKey: strangerKey }),
  ])
    expect(keepLists(kept, { revocations })).toBe(kept);
  expect(keepLists(kept, { revocations: signed({}) }).signedLists?.revocations?.sequence).toBe(6);
});

it.each([
  ['in_use', 1, false],
  ['replaced', 1, true],
  [undefined, 0, true],
] as const)('trusts the root of a lost issuer, and keeps its certificate while in use: %s', (lost, added, isDue) => {
  const { certificateDer } = makeAuthority();
  const own = held.certificates.get('service/api')?.current as HeldCertificate;
  const current = toHeldCertificate(own.privateKey, [...own.chain, certificateDer], 1);
  const before: DurableState = { ...held, certificates: new Map([['service/api', { current }]]) };
  const certificate = encodeBase64url(certificateDer);
  const issuer = {
    certificate,
    anchor: '',
    crl: '',
    root: encodeBase64url(makeAuthority().certificateDer),
    ...(lost && { lost }),
  };
  const { next } = applyRevocations(before, signed({ issuers: [issuer, ...issuers] }));
  expect(rootsForPrograms(next)).toHaveLength(held.roots.length + added);
  expect(isFromOtherAuthority(next, 'service/api')).toBe(isDue);
});

it('replaces a revoked certificate, and one that lacks a name, but not with every heartbeat', () => {
  const use = 'service/api';
  const state = { ...awaitingHeartbeat().state, durable: held };
  expect(isOutdated({ ...state, names: noteNames(state, undefined, 0) }, use, 0)).toBe(false);
  const { serial } = parseCertificate(svidOf(held).chain[0] ?? new Uint8Array());
  const durable = applyRevocations(held, signed({ revoked: [[serial, START_MS, true]] })).next;
  expect(isOutdated({ ...state, durable }, use, 0)).toBe(true);
  const named = { ...state, names: noteNames(state, [{ use, names: ['api.example.com'] }], 0) };
  const renewed = { ...named, renewals: new Map([[use, { failures: 0, nextAtMs: 0, obtainedAtMs: 1 }] as const]) };
  expect([isOutdated(named, use, 2), isOutdated(renewed, use, 2), isOutdated(renewed, use, 700_000)]).toEqual([
    true,
    false,
    true,
  ]);
});

it('accepts a JWT only with a listed key, for its audience, and until it expires or is revoked', async () => {
  const claims = {
    iss: '',
    sub: 'spiffe://fleet.example/service/api',
    aud: 'billing',
    iat: 1,
    exp: 10,
    rollcall_host: 'api-1',
    rollcall_serial: 'cc',
  };
  const sign = (changes = {}, { signer } = authority) =>
    signJwt(toJwtKey(authority.certificate.spkiDer), signer, { ...claims, ...changes });
  const check = (token: string, nowMs = 9_999) => verifyJwt(held, { token, audience: 'billing', nowMs })?.identity;
  const valid = await sign();
  expect([check(valid), check(valid, 10_000)]).toEqual(['/service/api', undefined]);
  const invalid = [
    await sign({ aud: 'vault' }),
    await sign({ rollcall_serial: '0a' }),
    await sign({ sub: 'spiffe://fleet.example.org/service/api' }),
    await sign({}, makeAuthority()),
    `${Buffer.from('{"alg":"none"}').toString('base64url')}.${valid.split('.')[1]}.`,
    `${valid}.`,
    '',
  ];
  expect(invalid.filter((token) => check(token) !== undefined)).toEqual([]);
});
