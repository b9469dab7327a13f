import fc from 'fast-check';
import { Webhook } from 'standardwebhooks';
import { expect, it } from 'vitest';
import { seededRandom } from '../testing/seeded-random.ts';
import { generateValue } from '../uses/format.ts';
import { createTokenVerifier } from '../verify/token.ts';
import { findFormatChange, generateNext } from './next-value.ts';

const random = seededRandom('formats');
const generate = (format: string, present?: string): string => generateNext({ format }, present, random);

it.each<[string, RegExp]>([
  ['rcf', /^rcf_[\w-]{48}$/],
  ['hex:15', /^[\da-f]{30}$/],
  ['HEX:16', /^[\dA-F]{32}$/],
  ['base64:16', /^[A-Za-z\d+/]{21}[AQgw]==$/],
  ['base64url:32', /^[\w-]{43}=$/],
  ['base64url-nopad:16', /^[\w-]{21}[AQgw]$/],
  ['base64:+base64:32', /^base64:[A-Za-z\d+/]{43}=$/],
  ['whsec_+base64:24', /^whsec_[A-Za-z\d+/]{32}$/],
  ['sk_live_+alphanumeric:24', /^sk_live_[A-Za-z\d]{24}$/],
  ['django-insecure-+chars:50:a-z0-9!@(+=', /^django-insecure-[a-z\d!@(+=]{50}$/],
  ['chars:32:A-Z2-7', /^[A-Z2-7]{32}$/],
  ['uuid', /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/],
])('generates %s, and keeps it through many rotations', (format, pattern) => {
  const values = [generate(format)];
  while (values.length < 30) values.push(generate('keep', values.at(-1)));
  expect(new Set(values).size).toBe(30);
  for (const value of values) {
    expect(value).toMatch(pattern);
    expect(findFormatChange({ format }, value)).toBeUndefined();
    createTokenVerifier({ current: { version: 1, value } });
  }
});

it('keeps the size of a key under each encoding that fits the original', () => {
  const encodings = ['hex', 'base64', 'base64url'] as const;
  fc.assert(
    fc.property(fc.nat(), fc.integer({ min: 16, max: 66 }), fc.constantFrom(...encodings), (seed, size, encoding) => {
      const present = Buffer.from(seededRandom(seed)(size)).toString(encoding);
      const next = generate('keep', present);
      const bytes = Buffer.from(next, encoding);
      expect([bytes.length, bytes.toString(encoding)]).toEqual([size, next]);
      expect(/[+/_-]/.test(next)).toBe(/[+/_-]/.test(present));
    }),
  );
});

it('keeps a key of Standard Webhooks usable for its library, and of the same size', () => {
  fc.assert(
    fc.property(fc.nat(), fc.integer({ min: 24, max: 64 }), (seed, size) => {
      const next = generate('keep', `whsec_${Buffer.from(seededRandom(seed)(size)).toString('base64')}`);
      const key = Buffer.from(next.slice('whsec_'.length), 'base64');
      expect([key.length, `whsec_${key.toString('base64')}`]).toEqual([size, next]);
      const sign = (webhook: Webhook): string => webhook.sign('id', new Date(0), '{}');
      expect(sign(new Webhook(next))).toBe(sign(new Webhook(key, { format: 'raw' })));
    }),
  );
});

it('does not take the start of a Fernet key for a prefix', () => {
  expect(generate('keep', `ab_${'Zx9'.repeat(13)}A=`)).not.toMatch(/^ab_/);
});

it('never begins a value with a hyphen, which a program would take for an option', () => {
  const values = Array.from({ length: 256 }, (_, byte) =>
    generateValue(['ab-_', 'ab-_'], () => Uint8Array.of(byte % 255)),
  );
  expect(new Set(values.map((value) => value[0]))).toEqual(new Set('ab_'));
  expect(new Set(values.map((value) => value[1]))).toEqual(new Set('ab-_'));
});

it('gives each character the same share of the bytes', () => {
  let byte = 0;
  const value = generateValue(new Array(500).fill('0123456789'), () => Uint8Array.of(byte++));
  expect([value.split('0').length, value.split('9').length, byte]).toEqual([51, 51, 506]);
});

it.each([
  ...['hex:14', 'hex:0', 'base64:0', 'base64:15', 'chars:99:aab', 'long_long_prefix_+hex:8', 'keep'].map((text) => [
    text,
    'format_guessable',
  ]),
  ...['', 'hex', 'hex:513', 'hex:32:ab', 'chars:40', 'chars:99:a b', 'x+keep', 'constructor:32'].map((text) => [
    text,
    'format_invalid',
  ]),
])('refuses "%s" with %s', (format = '', code = '') => {
  expect(() => generate(format, 'a-short-one')).toThrow(expect.objectContaining({ code }));
});

it('gives a guessable key another format only on request, and announces that', () => {
  expect(() => generateNext({ use: 'signs' }, 'dev', random)).toThrow(
    expect.objectContaining({ code: 'format_guessable' }),
  );
  expect(generateNext({ use: 'signs', format: 'rcf' }, 'dev', random)).toMatch(/^rcf_/);
  expect(findFormatChange({ use: 'signs', format: 'rcf' }, 'dev')).toBe('rcf');
  expect(findFormatChange({ use: 'signs' }, generate('uuid'))).toBeUndefined();
});
