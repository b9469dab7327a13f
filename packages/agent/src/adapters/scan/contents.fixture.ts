/** Generates tokens, and contents that hide them in nested encodings, among the characters that matter to a decoder. */
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';

/** Each text has one character for each byte. */
type Encode = (text: string) => string;

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const hexOf = (character: string): string => character.charCodeAt(0).toString(16).padStart(2, '0');
const textOf = (characters: string, minLength: number, maxLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(...characters), minLength, maxLength, size: 'max' });

const VISIBLE = String.fromCharCode(...Array.from({ length: 94 }, (_, at) => 0x21 + at));

export const anyToken: fc.Arbitrary<string> = fc.oneof(
  textOf('0123456789abcdef', 22, 64),
  textOf('ABCXYZabcxyz019+/', 22, 44),
  textOf(VISIBLE, 22, 30),
  // The passwords of logins may be short, and may contain spaces.
  textOf('abcxyz019', 10, 21),
  textOf('abcxyz ', 20, 24).map((text) => `a${text}z`),
  // gzip makes these shorter than they are.
  fc.integer({ min: 22, max: 200 }).map((length) => 'q'.repeat(length)),
);

const FRAGMENTS = [
  ...[' ', '  ', '\n', '\r\n', '\t', '\0', '\x01', '\xff', '\xa0', '=', '"', ':', '-', '_', '.', 'a', 'EOF', 'a\0b\0'],
  ...['\\', '\\n', '\\\n', '%', '%20', '%0a', '&', '&amp;', ' -p', '\x01-p', '${A:-', 'H4sI', 'key: ', '0a'],
  ...['A'.repeat(18), 'Zm9v'.repeat(9), 'some_long_name_in_a_program', 'some more text '],
];
const filler = fc.array(fc.constantFrom(...FRAGMENTS), { maxLength: 5 }).map((parts) => parts.join(''));
const delimiter = fc.constantFrom('', ' ', ' ', '\n', '\n', '\0', '"', '=');

const ESCAPES: readonly Encode[] = [
  (one) => `%${hexOf(one)}`,
  (one) => `\\x${hexOf(one)}`,
  (one) => `\\u00${hexOf(one)}`,
  (one) => `&#${one.charCodeAt(0)};`,
  (one) => ({ '\n': '\\n', '\r': '\\r', '\t': '\\t' })[one] ?? (/\w/.test(one) ? one : `\\${one}`),
];
const ESCAPED = [/\W/gs, /[^\w ]/gs, /[\\%&\n]/g, /[\\%&]/g, /[^a-m\s]/gs];

const wrap =
  (width: number, end: string): Encode =>
  (text) =>
    text.replace(new RegExp(`[^]{${width}}(?=[^])`, 'g'), `$&${end}`);
const base64: Encode = (text) => bytesOf(text).toString('base64');
const gzip =
  (cut: number): Encode =>
  (text) =>
    gzipSync(bytesOf(text))
      .toString('latin1')
      .slice(0, -cut || undefined);

const anyEncoding: fc.Arbitrary<Encode> = fc.oneof(
  fc.constantFrom<Encode>(base64, (text) => bytesOf(text).toString('base64url')),
  fc.tuple(fc.integer({ min: 32, max: 76 }), fc.constantFrom('\n', '\r\n    ', ' ', '\\n  ', ' %20 \\t ')).map(
    ([width, end]): Encode =>
      (text) =>
        wrap(width, end)(base64(text)),
  ),
  fc
    .tuple(fc.integer({ min: 1, max: 20 }), fc.constantFrom('\\\n', '\\\r\n\t', `\\\n${' '.repeat(30)}`))
    .map(([width, end]) => wrap(width, end)),
  {
    weight: 2,
    arbitrary: fc.tuple(fc.constantFrom(...ESCAPED), fc.constantFrom(...ESCAPES)).map(
      ([pattern, write]): Encode =>
        (text) =>
          text.replace(pattern, write),
    ),
  },
  fc.constantFrom(0, 8, 9).chain((cut) => fc.constantFrom<Encode>(gzip(cut), (text) => base64(gzip(cut)(text)))),
  fc.constantFrom<Encode>(
    (text) => Buffer.from(text, 'utf16le').toString('latin1'),
    (text) => Buffer.from(text, 'utf16le').swap16().toString('latin1'),
  ),
);

const surrounded: fc.Arbitrary<Encode> = fc.oneof(
  fc.constant<Encode>((text) => text),
  fc.tuple(filler, delimiter, delimiter, filler).map(
    ([a, b, c, d]): Encode =>
      (text) =>
        a + b + text + c + d,
  ),
);

/** Returns a function that puts a text into up to three encodings, with other text around each. */
export const anyDisguise: fc.Arbitrary<(text: string) => Buffer> = fc
  .tuple(surrounded, fc.array(fc.tuple(anyEncoding, surrounded), { maxLength: 3 }))
  .map((steps) => (text) => bytesOf(steps.flat(2).reduce((inner, encode) => encode(inner), text)));
