import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { encodeBase64url } from '../bytes.ts';
import { hmacSha256 } from '../keys/sha256.ts';
import { createFingerprint, createFingerprintSearch, type Fingerprint } from './fingerprints.ts';
import { visitLayers } from './layers.ts';

const KEY = new Uint8Array(32).fill(7);
const TOKEN = 'q7Lw2Zr9/b4Xn6Vc1H+8Kf';
const base64 = (text: string) => Buffer.from(text).toString('base64');
const fingerprintOf = (token: string, key = KEY) => createFingerprint(token, key) as Fingerprint;

function find(content: string | Buffer, fingerprint = fingerprintOf(TOKEN)): string[] {
  const search = createFingerprintSearch([fingerprint], KEY);
  const found = new Set<string>();
  visitLayers(Buffer.from(content), (piece) => {
    for (const text of search(piece).values()) found.add(text);
    return false;
  });
  return [...found];
}

it.each([
  ['alone', TOKEN],
  ['in a setting', `if ($http_authorization != "Bearer ${TOKEN}") { return 401; }`],
  ['in JSON', `{"token":"${TOKEN.replace('/', '\\/')}"}`],
  ['in a URL', `https://app:${encodeURIComponent(TOKEN)}@db/`],
  ['in base64', `token: ${base64(TOKEN)}`],
  ['in base64 with a newline', `token: ${base64(`${TOKEN}\n`)}`],
  ['in a Basic header', `Basic ${base64(`app:${TOKEN}`)}`],
  ['in a compressed file', gzipSync(`TOKEN=${TOKEN}\n`)],
])('finds a token of 22 characters %s', (_, content) => {
  expect(find(content)).toEqual([TOKEN]);
});

it('finds a token at any offset, and no text that differs after its checksum', () => {
  const long = `${TOKEN}0123456789`;
  for (let offset = 0; offset < 50; offset += 1)
    expect(find(`${'é'.repeat(offset)} ${long}`, fingerprintOf(long))).toEqual([long]);
  expect(find(`${TOKEN}0123456780`, fingerprintOf(long))).toEqual([]);
});

it('creates no fingerprint of a shorter token, and none that works with another key', () => {
  expect(createFingerprint(TOKEN.slice(1), KEY)).toBeUndefined();
  const other = fingerprintOf(TOKEN, new Uint8Array(32));
  expect(other.checksum).not.toBe(fingerprintOf(TOKEN).checksum);
  expect(find(TOKEN, other)).toEqual([]);
});

it('confirms no guess at a part of a password', () => {
  const line = 'the_name_of_the_setting=ab-cd';
  expect(find(line, fingerprintOf(line))).toEqual([line]);
  expect(find(line, fingerprintOf(line.slice(0, -3)))).toEqual([]);
  const digest = encodeBase64url(hmacSha256(KEY, Buffer.from('short')));
  const text = 'short and then known text';
  expect(find(text, { ...fingerprintOf(text), bytes: 5, digest })).toEqual([]);
});
