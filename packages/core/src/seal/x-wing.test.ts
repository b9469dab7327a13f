import { ml_kem768_x25519 as noble } from '@noble/post-quantum/hybrid.js';
import { describe, expect, test } from 'vitest';
import { concatBytes, encodeHex } from '../bytes.ts';
import { HOST_PUBLIC_KEY_BYTES } from '../keys/join-proof.ts';
import { readPublished, unhex } from '../published-vectors.fixture.ts';
import { refusalOf } from '../refusal.fixture.ts';
import { seededRandom } from '../testing/seeded-random.ts';
import { generateHostKey, HostKeyPair, isDowngrade, kems, parseHostPublicKey } from './host-key.ts';
import { openBase, sealBase } from './hpke.ts';
import { xWing } from './x-wing.ts';

const random = seededRandom('x-wing');
const pair = generateHostKey(random);
const old = generateHostKey(random, 'x25519');

describe('published vectors', () => {
  const vectors = readPublished<{
    xwing_kem: readonly Record<'sk' | 'pk' | 'eseed' | 'ct' | 'ss', string>[];
    hpke_pq: readonly Record<'skRm' | 'pkRm' | 'enc' | 'shared_secret', string>[];
  }>('hpke/cases.json');

  // Skipped without the published test vectors, which are not part of this repository.
  test.skipIf(vectors === undefined)('X-Wing: gives the public key, the secret, and the X25519 half of enc', () => {
    expect(vectors?.xwing_kem).toHaveLength(8);
    for (const { sk, pk, eseed, ct, ss } of vectors?.xwing_kem ?? []) {
      const key = new HostKeyPair('x-wing', unhex(sk));
      expect(encodeHex(key.public.bytes)).toBe(pk);
      expect(encodeHex(key.decapsulate(unhex(ct)))).toBe(ss);
      // node:crypto takes no randomness for the ML-KEM half.
      const { enc } = key.public.encapsulate(() => unhex(eseed).subarray(32));
      expect(encodeHex(enc.subarray(-32))).toBe(ct.slice(-64));
    }
  });

  // Skipped without the published test vectors, which are not part of this repository.
  test.skipIf(vectors === undefined)('HPKE with the KEM 0x647a: gives the public key and the secret', () => {
    expect(vectors?.hpke_pq).toHaveLength(2);
    for (const { skRm, pkRm, enc, shared_secret } of vectors?.hpke_pq ?? []) {
      const key = new HostKeyPair('x-wing', unhex(skRm));
      expect([key.public.bytes, key.decapsulate(unhex(enc))].map(encodeHex)).toEqual([pkRm, shared_secret]);
    }
  });
});

test('@noble/post-quantum derives the same key, and agrees on secrets in both directions', () => {
  for (let round = 0; round < 5; round += 1) {
    const key = generateHostKey(random);
    const { publicKey, secretKey } = noble.keygen(key.private.reveal());
    expect(key.public.bytes).toEqual(publicKey);
    const ours = key.public.encapsulate(random);
    expect(encodeHex(noble.decapsulate(ours.enc, secretKey))).toBe(encodeHex(ours.sharedSecret));
    const theirs = noble.encapsulate(publicKey, random(64));
    expect(encodeHex(key.decapsulate(theirs.cipherText))).toBe(encodeHex(theirs.sharedSecret));
  }
});

describe('a published key', () => {
  const { bytes } = pair.public;
  const parse = (suite: string, key: Uint8Array) => refusalOf(() => parseHostPublicKey({ suite, public: key }));
  const withX25519 = (half: Uint8Array) => concatBytes(bytes.subarray(0, -32), half);
  /** Replaces the first two coefficients, which have 12 bits each. */
  const withCoefficient = (value: number) => concatBytes(Uint8Array.of(value & 0xff, value >> 8, 0), bytes.subarray(3));

  test('is accepted up to the largest coefficient', () => {
    expect([parse('x-wing', bytes), parse('x-wing', withCoefficient(3_328))]).toEqual(['accepted', 'accepted']);
    expect(Object.values(kems).map(({ publicBytes }) => publicBytes)).toEqual(HOST_PUBLIC_KEY_BYTES);
  });

  test.each<[string, string, Uint8Array]>([
    ['an X25519 key under the name of X-Wing', 'x-wing', old.public.bytes],
    ['an X-Wing key under the name of X25519', 'x25519', bytes],
    ['an unknown suite', 'ml-kem-768', bytes],
    ['only the ML-KEM half', 'x-wing', bytes.subarray(0, -32)],
    ['a missing byte', 'x-wing', bytes.subarray(1)],
    ['an extra byte', 'x-wing', concatBytes(bytes, Uint8Array.of(0))],
    ['a coefficient that equals the modulus', 'x-wing', withCoefficient(3_329)],
    ['the largest 12-bit coefficient', 'x-wing', withCoefficient(4_095)],
    ['an X25519 half of order 2', 'x-wing', withX25519(new Uint8Array(32))],
    ['an X25519 half of order 4', 'x-wing', withX25519(unhex(`01${'00'.repeat(31)}`))],
    ['an X25519 half that is not canonical', 'x-wing', withX25519(unhex(`ee${'ff'.repeat(30)}7f`))],
  ])('is refused with %s', (_, suite, key) => {
    expect(parse(suite, key)).toBe('malformed_key');
  });
});

test('a message depends on both halves of enc, and the X25519 half alone opens nothing', () => {
  const message = { info: new Uint8Array(), aad: new Uint8Array() };
  const { enc, ct } = sealBase({ recipient: pair.public, ...message, plaintext: random(8), random });
  const other = pair.public.encapsulate(random).enc;
  const open = (...parts: Uint8Array[]) =>
    refusalOf(() => openBase({ hostKey: pair, ...message, enc: concatBytes(...parts), ct }));
  expect(enc).toHaveLength(xWing.encBytes);
  expect(open(enc)).toBe('accepted');
  expect(open(other.subarray(0, -32), enc.subarray(-32))).toBe('open_failed');
  expect(open(enc.subarray(0, -32), other.subarray(-32))).toBe('open_failed');
  expect(open(enc.subarray(0, -32), new Uint8Array(32))).toBe('open_failed');
  expect(open(enc.subarray(-32))).toBe('open_failed');
});

test.each([
  [pair, old, true],
  [pair, pair, false],
  [old, pair, false],
  [old, old, false],
  [undefined, old, false],
])('only X25519 after X-Wing is a downgrade (%#)', (pinned, next, expected) => {
  expect(isDowngrade(pinned?.public.bytes, next.public)).toBe(expected);
});
