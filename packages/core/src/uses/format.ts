/**
 * Parses the formats that an operator can declare for a secret, such as `hex:32` or `uuid`, and generates random values
 * in them. The hub uses the format when it creates the next version of the secret.
 */
import { limits } from '../limits.ts';
import type { Random } from '../ports.ts';

/** A format has one entry per character of a value. Each entry lists the characters allowed at that position. */
export type Format = readonly string[];

export const DIGITS = '0123456789';
export const LOWER = 'abcdefghijklmnopqrstuvwxyz';
export const UPPER: string = LOWER.toUpperCase();
export const ALPHANUMERIC: string = UPPER + LOWER + DIGITS;
export const HEX: string = `${DIGITS}abcdef`;

/** The minimum entropy of a format. It is low enough for a random UUID, which has 122 bits. */
const MIN_BITS = 120;
const MAX_SIZE = 512;

export const UUID: Format = Array.from(
  'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx',
  (mark) => ({ x: HEX, y: '89ab' })[mark] ?? mark,
);

/** The formats that take a size. The size is in bytes for hex and base64, and in characters for `alphanumeric`. */
const sized: ReadonlyMap<string, (size: number) => Format> = new Map<string, (size: number) => Format>([
  ['hex', (bytes) => repeat(HEX, bytes * 2)],
  ['HEX', (bytes) => upperCase(repeat(HEX, bytes * 2))],
  ['base64', (bytes) => padded(base64(bytes, '+/'))],
  ['base64url', (bytes) => padded(base64(bytes, '-_'))],
  ['base64-nopad', (bytes) => base64(bytes, '+/')],
  ['base64url-nopad', (bytes) => base64(bytes, '-_')],
  ['alphanumeric', (length) => repeat(ALPHANUMERIC, length)],
]);

/**
 * Parses `[PREFIX+]KIND[:SIZE[:ALPHABET]]`, such as `sk_+hex:32` or `chars:40:a-z0-9`. Returns `undefined` for any
 * other text, and for a size above 512. It does not check that the format is strong enough; `isGuessable` does.
 */
export function parseFormat(text: string): Format | undefined {
  const whole = parseKind(text);
  if (whole !== undefined) return whole;
  const [, prefix = '', rest = ''] = /^([\w.:-]{1,32})\+(.+)$/.exec(text) ?? [];
  const body = parseKind(rest);
  return body && [...prefix.split(''), ...body];
}

function parseKind(text: string): Format | undefined {
  if (text === 'uuid') return UUID;
  if (text === 'UUID') return upperCase(UUID);
  const [, kind = '', digits, alphabet] = /^([\w-]+):(\d{1,3})(?::([!-~]+))?$/.exec(text) ?? [];
  const size = Number(digits);
  if (size > MAX_SIZE) return undefined;
  if (alphabet === undefined) return sized.get(kind)?.(size);
  return kind === 'chars' ? repeat(expandRanges(alphabet), size) : undefined;
}

/** Expands ranges such as `a-z`, and removes repeated characters, which would be more likely than the others. */
function expandRanges(alphabet: string): string {
  const expanded = alphabet.replaceAll(/[a-z]-[a-z]|[A-Z]-[A-Z]|\d-\d/g, (range) => {
    const first = ALPHANUMERIC.indexOf(range.charAt(0));
    const last = ALPHANUMERIC.indexOf(range.charAt(2));
    return ALPHANUMERIC.slice(first, last + 1) || range;
  });
  return [...new Set(expanded)].join('');
}

/** Returns a format of `length` characters, all from the same alphabet. */
export function repeat(alphabet: string, length: number): Format {
  return Array.from({ length }, () => alphabet);
}

/** Returns the format with all letters in upper case. */
export function upperCase(format: Format): Format {
  return format.map((alphabet) => alphabet.toUpperCase());
}

/**
 * Returns the characters with which unpadded base64 of this length can end, or `undefined` if there is no such
 * restriction. The unused bits of the last character must be zero, and strict decoders check that.
 */
export function lastOfBase64(length: number): string | undefined {
  return [undefined, undefined, 'AQgw', 'AEIMQUYcgkosw048'][length % 4];
}

function base64(bytes: number, symbols: string): Format {
  const length = Math.ceil((bytes * 4) / 3);
  const alphabet = ALPHANUMERIC + symbols;
  return [...repeat(alphabet, length - 1), lastOfBase64(length) ?? alphabet];
}

function padded(format: Format): Format {
  return [...format, ...repeat('=', (4 - (format.length % 4)) % 4)];
}

/** Returns whether a format is too weak: it has less than 120 bits of entropy, or fewer than 22 characters. */
export function isGuessable(format: Format): boolean {
  const bits = format.reduce((sum, { length }) => sum + Math.log2(length), 0);
  return bits < MIN_BITS || format.length < limits.importedTokenMinCharacters;
}

/** Returns whether a value has the length of the format, and an allowed character at every position. */
export function hasFormat(value: string, format: Format): boolean {
  return value.length === format.length && format.every((alphabet, at) => alphabet.includes(value.charAt(at)));
}

/** Returns a random value of this format. It begins with a hyphen only if the format demands one. */
export function generateValue(format: Format, random: Random): string {
  return format.map((alphabet, at) => pick(at === 0 ? withoutHyphen(alphabet) : alphabet, random)).join('');
}

/**
 * Removes the hyphen, unless it is the only character. Many programs treat an argument that begins with a hyphen as an
 * option, and then fail to start.
 */
function withoutHyphen(alphabet: string): string {
  return alphabet.replace('-', '') || alphabet;
}

/** Picks a character uniformly at random. The highest byte values are discarded to avoid modulo bias. */
function pick(alphabet: string, random: Random): string {
  for (;;) {
    const byte = random(1)[0] as number;
    if (byte < 256 - (256 % alphabet.length)) return alphabet.charAt(byte % alphabet.length);
  }
}
