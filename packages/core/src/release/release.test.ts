import { createPublicKey, verify } from 'node:crypto';
import { expect, test } from 'vitest';
import { concatBytes, encodeBase64url, utf8 } from '../bytes.ts';
import { seededRandom } from '../testing/index.ts';
import {
  createReleaseKey,
  encodeReleaseFile,
  isNewerVersion,
  parseManifest,
  parseReleaseFile,
  parseReleaseKeys,
  signRelease,
  verifyUpgrade,
} from './release.ts';

const ours = createReleaseKey(seededRandom('ours'));
const other = createReleaseKey(seededRandom('other'));
const keys = parseReleaseKeys(ours.public);
const running = { version: '1.2.3', platform: 'linux-x64' };
const sign = (name = {}, key = ours.private) =>
  signRelease(key, { ...running, version: '1.3.0', ...name }, utf8('program'), utf8('packed'));
const good = sign();
const withCode = (code: string) => expect.objectContaining({ code });

test('accepts a newer release that any listed key has signed', () => {
  expect(verifyUpgrade(good, keys, running)).toBe(good);
  expect(verifyUpgrade(good, parseReleaseKeys(concatBytes(other.public, ours.public)), running)).toBe(good);
});

test.each([
  ['another key', sign({}, other.private), 'release_untrusted'],
  ['an old release with a new number', { ...sign({ version: '1.0.0' }), version: '1.3.0' }, 'release_untrusted'],
  ['a changed platform', { ...sign({ platform: 'linux-arm64' }), platform: 'linux-x64' }, 'release_untrusted'],
  ['a changed digest', { ...good, sha256: good.packedSha256 }, 'release_untrusted'],
  ['a changed packed digest', { ...good, packedSha256: good.sha256 }, 'release_untrusted'],
  ['a changed size', { ...good, bytes: 1 }, 'release_untrusted'],
  ['a changed packed size', { ...good, packedBytes: 1 }, 'release_untrusted'],
  ['another platform', sign({ platform: 'linux-arm64' }), 'release_invalid'],
  ['the same version', sign({ version: '1.2.3' }), 'release_not_newer'],
  ['an older version', sign({ version: '1.2.2' }), 'release_not_newer'],
])('rejects %s', (_what, manifest, code) => {
  expect(() => verifyUpgrade(manifest, keys, running)).toThrow(withCode(code));
});

test.each([
  ['0.10.0', '0.9.9', true],
  ['1.0.0', '0.99.99', true],
  ['0.9.9', '0.10.0', false],
  ['2.0.0-rc1', '1.0.0', false],
  ['2.0.0', 'unknown', false],
])('%s is newer than %s: %s', (version, than, expected) => {
  expect(isNewerVersion(version, than)).toBe(expected);
});

test.each([{ version: '../1.0.0' }, { platform: 'linux-x64/..' }, { packedBytes: 2 ** 40 }])(
  'does not parse %o',
  (change) => {
    expect(() => parseManifest({ ...good, ...change })).toThrow(withCode('release_invalid'));
    expect(parseManifest({ ...good, addedLater: true })).toEqual(good);
  },
);

test('does not confuse private and public keys', () => {
  expect(() => parseReleaseKeys(ours.private)).toThrow(withCode('release_key_invalid'));
  expect(() => sign({}, ours.public)).toThrow(withCode('release_key_invalid'));
});

test('parses a release file only if its manifest is complete', () => {
  const file = encodeReleaseFile(good, utf8('packed'));
  const { manifest, packedAt } = parseReleaseFile(file);
  expect([manifest, file.slice(packedAt)]).toEqual([good, utf8('packed')]);
  for (let end = 0; end < packedAt; end += 1) {
    expect(() => parseReleaseFile(file.subarray(0, end))).toThrow(withCode('release_invalid'));
  }
});

test('signs the bytes that installed agents expect', () => {
  const message = ['rollcall/release/v1', '1.3.0', 'linux-x64', 7, good.sha256, 6, good.packedSha256].join('\0');
  const key = createPublicKey({
    format: 'jwk',
    key: { kty: 'OKP', crv: 'Ed25519', x: encodeBase64url(keys[0] as Uint8Array) },
  });
  expect(verify(null, utf8(message), key, Buffer.from(good.signature, 'base64url'))).toBe(true);
});
