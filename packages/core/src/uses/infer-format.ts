/**
 * The format `keep`. Its values are valid under every reading of the original: base64 without any of `+/-_` gets none.
 * An inferred format reveals parts of the value, so it is never stored or shown.
 */
import type { Random } from '../ports.ts';
import {
  ALPHANUMERIC,
  DIGITS,
  type Format,
  generateValue,
  HEX,
  isGuessable,
  LOWER,
  lastOfBase64,
  repeat,
  UPPER,
  UUID,
  upperCase,
} from './format.ts';

const IS_UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const IS_PADDED = /^(?=(?:.{4})+$)(?:[A-Za-z\d+/]+|[\w-]+)==?$/;
const IS_BASE64 = /^(?:[A-Za-z\d+/]+|[\w-]+)$/;
const PREFIX =
  /^(?:django-insecure-|base64(?:url)?:|0x(?=[\da-fA-F]+$)|[a-z]{2,10}[_:](?:(?:live|test|prod)_)?|[a-z]{2,5}[-.](?=[^-.]+$))/;
const BASE32 = `${UPPER}234567`;
const ATTEMPTS = 200;

export function inferFormat(value: string): Format {
  const prefix = findPrefix(value);
  return [...prefix.split(''), ...inferBody(value.slice(prefix.length), value)];
}

/** Random base64url starts like a prefix about once in 200 values. Its length often shows that it has none. */
function findPrefix(value: string): string {
  const prefix = PREFIX.exec(value)?.[0] ?? '';
  const isWhole = IS_PADDED.test(value) ? !IS_PADDED.test(value.slice(prefix.length)) : /^[\w-]{21}[AQgw]$/.test(value);
  return isWhole ? '' : prefix;
}

function inferBody(body: string, value: string): Format {
  if (IS_UUID.test(body)) return /[A-F]/.test(body) ? upperCase(UUID) : UUID;
  const text = body.replace(/={1,6}$/, '');
  const padding = repeat('=', body.length - text.length);
  const consistsOf = (alphabet: string): boolean => text.split('').every((one) => alphabet.includes(one));
  const plain = text === body ? [DIGITS, HEX, HEX.toUpperCase()].find(consistsOf) : undefined;
  if (plain !== undefined) return repeat(plain, body.length);
  // The unused bits of base32 are zero in A and Q.
  if (text !== body && consistsOf(BASE32)) return [...repeat(BASE32, text.length - 1), 'AQ', ...padding];
  if (IS_PADDED.test(body)) {
    const symbols = /[+/]/.test(text) ? '+/' : /[-_]/.test(text) ? '-_' : '';
    return [...repeat(ALPHANUMERIC + symbols, text.length - 1), lastOfBase64(text.length) as string, ...padding];
  }
  const alphabet = consistsOf(BASE32) && /\d/.test(body) ? BASE32 : alphabetOf(body);
  const last = [body, value]
    .filter((reading) => IS_BASE64.test(reading) && alphabet.startsWith(UPPER + LOWER))
    .map((reading) => lastOfBase64(reading.length) ?? '')
    .filter((ends) => ends.includes(body.slice(-1)))
    .reduce((left, ends) => left.replaceAll(new RegExp(`[^${ends}]`, 'g'), ''), alphabet);
  return [...repeat(alphabet, body.length - 1), last];
}

/** Whole classes of letters and digits, but only the symbols that occur and that need no quotes in a file. */
function alphabetOf(text: string): string {
  const seen = [...new Set(text)].sort();
  const classes = [UPPER, LOWER, DIGITS].filter((all) => seen.some((one) => all.includes(one)));
  return [...classes, ...seen.filter((one) => '_.+/=-'.includes(one))].join('');
}

/** The next rotation infers its format from the result. So this skips values that look like a narrower format by chance. */
export function generateLike(value: string, random: Random): string {
  const format = inferFormat(value);
  for (let attempt = 1; ; attempt += 1) {
    const next = generateValue(format, random);
    const inferred = inferFormat(next);
    if (attempt === ATTEMPTS || (outline(inferred) === outline(format) && !isGuessable(inferred))) return next;
  }
}

/** Few values have every symbol of their alphabet. */
function outline(format: Format): string {
  return format.map((alphabet) => alphabet.replace(/[\W_]+/, '*')).join(' ');
}

export function isListOfKeys(value: string): boolean {
  return /^[\w+/:-]{20,}={0,2}(?:[, ][\w+/:-]{20,}={0,2})+$|^\[".+"\]$/.test(value);
}
