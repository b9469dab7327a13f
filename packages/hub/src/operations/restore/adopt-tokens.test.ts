/** Neither one host, one file nor the master key can choose the fleet's token. */

import { X509Certificate } from 'node:crypto';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { resumeHost, suspendHost } from '../manage-hosts/suspend-host.ts';
import { declareSecret } from '../manage-secrets/declare-secret.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { adoptTokens } from './adopt-tokens.ts';

interface Version {
  readonly version: number;
  readonly token: string;
}
const lost = { version: 3, token: 'the-token-that-the-restore-has-lost' };
const forged = { version: 4, token: 'a-token-that-an-attacker-has-chosen' };

let hub: TestHub;
let [a, b, c] = [] as unknown as [TestHost, TestHost, TestHost];
beforeEach(async () => {
  hub = await createTestHub({ ask: { replica: (text) => probeHub(hub, text) } });
  [a, b, c] = [await joinNew(hub, 'a'), await joinNew(hub, 'b'), await joinNew(hub, 'c')];
  await importToken(hub);
  for (const host of [a, b, c]) await host.heartbeat(hub);
});

async function certificateOf(host: TestHost): Promise<X509Certificate> {
  const { certificate } = await certify(hub, proofBody(hub, host, newRequest().csr, { use: 'client' }));
  return new X509Certificate(Buffer.from(certificate[0] ?? '', 'base64url'));
}

/** The hosts report that they are ahead, with these versions. */
async function report(hosts: readonly TestHost[], sent: Version, other?: Version, { mtls = true } = {}): Promise<void> {
  for (const host of hosts) {
    const key = deriveHostKey(hub.secrets.read('master', 1).value.reveal(), 'heartbeat', host.id, 1);
    const digestOf = ({ version, token }: Version) => ({
      version,
      digest: encodeHex(tokenFileDigest(key, 'fleet', utf8(token))),
    });
    const file = { name: 'api', secret: 'fleet', revision: 9, state: 'reloaded', ...digestOf(sent) } as const;
    const tokenFiles = [{ ...file, ...(other && { alsoAccepts: digestOf(other) }) }];
    const certificate = mtls ? await certificateOf(host) : undefined;
    await host.heartbeat(hub, { certificate, body: { held: { fleet: { epoch: 1, revision: 9 } }, tokenFiles } });
  }
}
const adopt = (sent: Version, ...others: Version[]) =>
  codeOf(adoptTokens(hub, 'fleet', { send: sent.version, accept: [sent, ...others] }, operator));

const isSuggested = async () => [
  JSON.stringify(await checkHosts(hub)).includes('secret adopt'),
  (await showSecret(hub, hub.db, 'fleet')).isMajorityAhead,
];

it('neither suggests nor adopts a token that is reported with only the master key', async () => {
  await report([a, b, c], lost, undefined, { mtls: false });
  expect([await isSuggested(), await adopt(lost)]).toEqual([[false, false], 'no_host_ahead']);
  await report([a], lost);
  expect([await isSuggested(), await adopt(lost)]).toEqual([[false, false], 'tokens_unconfirmed']);
  await report([b], lost);
  expect([await isSuggested(), await adopt(lost)]).toEqual([[true, true], 'done']);
});

it('forgets a report without a certificate when its master key version is retired', async () => {
  const ahead = async () => (await showSecret(hub, hub.db, 'fleet')).ahead;
  await report([a], lost);
  await report([b], forged, undefined, { mtls: false });
  await rotateSecret(hub, { reason: 'leak' });
  expect(await ahead()).toEqual(['a', 'b']);
  await retireRotation(hub, 'master', { now: true, exclude: ['a', 'b', 'c'] }, operator);
  expect(await ahead()).toEqual(['a']);
});

it('names a host that has used mTLS as ahead without its certificate, but only while its agent is silent', async () => {
  const ahead = async () => (await showSecret(hub, hub.db, 'fleet')).ahead;
  for (const host of [a, b]) await host.heartbeat(hub, { certificate: await certificateOf(host) });
  await report([a, b], lost, undefined, { mtls: false });
  expect(await ahead()).toBeUndefined();
  await hub.wall.advance(HOUR_MS);
  await report([a, b], lost, undefined, { mtls: false });
  expect([await ahead(), await adopt(lost)]).toEqual([['a', 'b'], 'no_host_ahead']);
  expect(await codeOf(rotateSecret(hub, { secret: 'fleet' }))).toBe('hosts_ahead');

  await report([a, b], lost);
  await hub.wall.advance(HOUR_MS);
  // Without the certificate, a heartbeat neither replaces nor withdraws a report.
  await report([a], forged, undefined, { mtls: false });
  await b.heartbeat(hub);
  expect([await ahead(), await adopt(lost)]).toEqual([['a', 'b'], 'done']);
});

it('neither suggests nor adopts the token of one host', async () => {
  await report([a], lost);
  expect([await isSuggested(), await adopt(lost)]).toEqual([[false, false], 'tokens_unconfirmed']);
  await report([b], lost);
  expect([await isSuggested(), await adopt(lost)]).toEqual([[true, true], 'done']);
  expect(await probeHub(hub, lost.token)).toBe('accepted');
});

it('counts offline hosts until they are suspended', async () => {
  await hub.wall.advance(HOUR_MS);
  await report([a], lost);
  expect(await adopt(lost)).toBe('tokens_unconfirmed');
  for (const { id } of [b, c]) await suspendHost(hub, id, operator);
  expect(await adopt(lost)).toBe('done');
});

it('names the hosts in a dry run, and changes nothing', async () => {
  await report([a, b], lost);
  const answer = await adoptTokens(hub, 'fleet', { send: 3, accept: [lost], dryRun: true }, operator);
  expect(answer.confirmations).toEqual([{ version: 3, confirmed: ['a', 'b'], unconfirmed: ['c'] }]);
  expect([answer.ahead, await probeHub(hub, lost.token)]).toEqual([['a', 'b'], 'refused']);
});

it('adopts a second version only if most hosts accept it', async () => {
  await report([a, b, c], lost);
  expect(await adopt(lost, forged)).toBe('tokens_unconfirmed');
  await report([a], forged, lost);
  expect([await adopt(lost, forged), await adopt(forged, lost)]).toEqual(['tokens_unconfirmed', 'tokens_unconfirmed']);
  await report([b], lost, forged);
  expect(await adopt(lost, forged)).toBe('done');
});

it('does not end a rotation after a leak', async () => {
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await report([a, b, c], lost);
  expect(await adopt(lost)).toBe('rotation_running');
});

it.each([
  ['a number that would stop rotations', { ...lost, version: Number.MAX_SAFE_INTEGER }, 'tokens_mismatch'],
  ['a weak token', { ...lost, token: 'a' }, 'weak_secret'],
])('refuses %s, even from all hosts', async (_what, version, code) => {
  await report([a, b, c], version);
  expect(await adopt(version)).toBe(code);
  await report([a, b, c], lost);
  expect(await adopt(lost)).toBe('done');
});

it.each([
  ['adopted', [true, undefined]],
  ['overwritten', [true]],
])('says which disabled versions may have leaked, after the tokens of hosts were %s', async (how, marks) => {
  await report([a, b, c], lost);
  if (how === 'adopted') await adopt(lost);
  await rotateSecret(hub, {
    secret: 'fleet',
    overwrite: true,
    exclude: ['a', 'b', 'c'],
    deadlineMs: hub.clock.now() + HOUR_MS,
  });
  await hub.wall.advance(HOUR_MS);
  do await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
  hub = await hub.restart();
  const { versions } = await showSecret(hub, hub.db, 'fleet');
  expect(versions.filter(({ state }) => state === 'disabled').map((one) => one.mayHaveLeaked)).toEqual(marks);
});

it.each([
  ['switch', true, [4, 3, 3]],
  ['reverting', false, [3, 3, 3]],
])('resumes the rotation of a key in %s, so that no version expires', async (phase, hasSwitched, sends) => {
  const next = { version: 4, token: 'the-key-of-the-rotation-that-was-lost' };
  await declareSecret(hub, 'fleet', { use: 'encrypts', list: 'comma' }, operator);
  await report([a, b, c], lost, next);
  if (hasSwitched) await report([a], next, lost);
  expect(await adopt(lost, next)).toBe('done');
  expect(hub.secrets.rotation('fleet')).toMatchObject({ from: 3, to: 4, phase });
  for (const host of [a, b, c]) await host.heartbeat(hub, { tokens: [], certificate: await certificateOf(host) });
  expect([a, b, c].map(({ tokens }) => tokens.get('fleet')?.send)).toEqual(sends);
  await hub.wall.advance(24 * 31 * HOUR_MS);
  await stepRotations(hub);
  expect(hub.secrets.accepts('fleet').toSorted((x, y) => x - y)).toEqual([3, 4]);
});

it('advises suspending hosts instead of --overwrite for an encryption key that too few hosts received', async () => {
  const next = { version: 2, token: 'the-key-of-the-rotation-that-was-lost' };
  const first = { version: 1, token: OLD_TOKEN };
  await declareSecret(hub, 'fleet', { use: 'encrypts', list: 'comma' }, operator);
  await report([a], first, next);
  await expect(adoptTokens(hub, 'fleet', { send: 1, accept: [first, next] }, operator)).rejects.toMatchObject({
    code: 'tokens_unconfirmed',
    details: { unconfirmed: ['b', 'c'], hint: expect.stringMatching(/^(?!.*--overwrite).*host suspend.*host resume/) },
  });
  for (const { id } of [b, c]) await suspendHost(hub, id, operator);
  expect(await adopt(first, next)).toBe('done');
  for (const { id } of [b, c]) await resumeHost(hub, id, operator);
  await b.heartbeat(hub);
  expect(b.tokens.get('fleet')).toMatchObject({ send: 1, accept: [{ version: 2 }, { version: 1 }] });
});

it('declares no use while hosts are ahead, because the new assignment would replace their key', async () => {
  const declare = () => codeOf(declareSecret(hub, 'fleet', { use: 'encrypts' }, operator));
  await report([a, b, c], lost);
  expect([await declare(), await adopt(lost), await declare()]).toEqual(['hosts_ahead', 'done', 'done']);
});
