/**
 * Decodes text so that a secret can be found in it, whether it is escaped, in base64 or in UTF-16. The scan for copies
 * of a secret uses these functions, and so does the code that locates a secret in managed files (the user's own
 * configuration files), in secret stores and in Compose settings.
 *
 * Each function removes one layer of encoding, in linear time. None of them receives the secret that is sought, so
 * their timing cannot reveal it.
 */

type Range = readonly [from: number, to: number];

const TEXT = byteTable(/[\t\n\r -~]/);
const BASE64 = byteTable(/[\w+/-]/);

/** The shortest sequence of ASCII characters that is treated as text when it appears in binary data. */
export const MIN_TEXT_BYTES = 12;
const NOTHING = Buffer.alloc(0);
const MIN_BASE64_CHARACTERS = 16;
const MIN_UTF16_CHARACTERS = 8;
/** Text of this length is almost never accidental: random bytes contain it at about one position in two billion. */
const UNAMBIGUOUS_TEXT_BYTES = 22;
/**
 * The shortest line of base64 that may continue on the next line. Encoders wrap at 60 to 80 characters, but the first
 * line may also contain the name of a setting.
 */
export const MIN_WRAPPED_LINE = 32;

/** One interpretation of a text, or of a part of it. */
export interface Decoding {
  readonly encoding: 'plain' | Escaping | 'base64';
  /** The decoded text. It has one character per byte if the input does. */
  readonly text: string;
}

/** A base64 value in a text: its range in characters, including padding, and its decoded bytes. */
export interface Base64Value {
  readonly from: number;
  readonly to: number;
  readonly bytes: Buffer;
}

const BASE64_VALUE = new RegExp(`[A-Za-z\\d+/]{${MIN_BASE64_CHARACTERS},}={0,2}`, 'g');
const CONTROLS: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '\n': '', '\r': '' };
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

export type Escaping = 'percent' | 'quoted' | 'backslash' | 'web';

/**
 * The escape sequences that each kind of escaping decodes. `percent` and `quoted` decode fewer sequences than `web` and
 * `backslash`, so they preserve a secret that itself looks like an escape sequence.
 */
const ESCAPES: Readonly<Record<Escaping, RegExp>> = {
  percent: /%[\da-fA-F]{2}/g,
  // Any character after a backslash stands for itself.
  quoted: /\\./g,
  // The escapes and continued lines of JSON, YAML, Java properties, shells and regular expressions.
  backslash: /\\(?:u[\da-fA-F]{4}|x[\da-fA-F]{2}|\r?\n[ \t]*|[nrt]|[ -/:-@[-`{-~])/g,
  // URLs and XML. systemd units write a percent sign twice.
  web: /%%?[\da-fA-F]{2}|&#(?:x[\da-fA-F]{1,4}|\d{1,4});|&(?:amp|lt|gt|quot|apos);/g,
};

/** Returns the text with one level of the given escaping decoded. */
export function decodeEscapes(text: string, escaping: Escaping): string {
  return text.replace(ESCAPES[escaping], escaping === 'quoted' ? (escaped) => escaped.charAt(1) : decodeSequence);
}

function decodeSequence(escaped: string): string {
  const second = escaped.charAt(1);
  if (escaped.startsWith('%')) return characterOf(`0x${escaped.slice(-2)}`);
  if (escaped.startsWith('&'))
    return second === '#' ? characterOf(`0${escaped.slice(2, -1)}`) : (ENTITIES[escaped.slice(1, -1)] as string);
  return second === 'u' || second === 'x' ? characterOf(`0x${escaped.slice(2)}`) : (CONTROLS[second] ?? second);
}

/** Returns the character with this code, capped at 0xff. Tokens are ASCII, so other characters are only delimiters. */
function characterOf(code: string): string {
  return String.fromCharCode(Math.min(Number(code), 0xff));
}

/** Returns the text as decoded with each kind of escaping, beginning with the kinds that decode the least. */
export function listUnescaped(text: string): Decoding[] {
  return (Object.keys(ESCAPES) as Escaping[]).map((encoding) => ({ encoding, text: decodeEscapes(text, encoding) }));
}

/** Lists the standard base64 values of at least 16 characters, with their positions. Wrapped lines are not joined. */
export function listBase64Values(text: string): Base64Value[] {
  return [...text.matchAll(BASE64_VALUE)].map(({ 0: encoded, index: from }) => ({
    from,
    to: from + encoded.length,
    bytes: Buffer.from(encoded, 'base64'),
  }));
}

/** Lists the text itself, its unescaped forms, and the content of each base64 value in it. */
export function listDecodings(text: string): Decoding[] {
  const values = listBase64Values(text).map(({ bytes }) => bytes.toString('latin1'));
  return [
    { encoding: 'plain', text },
    ...listUnescaped(text),
    ...values.map((value): Decoding => ({ encoding: 'base64', text: value })),
  ];
}

/**
 * Returns a function that converts between the byte order of `bytes` and little endian, in either direction. Returns
 * `undefined` unless all of `bytes` is well-formed UTF-16. The first four bytes determine the byte order.
 */
export function findUtf16Order(bytes: Buffer): ((bytes: Buffer) => Buffer) | undefined {
  const start = bytes.toString('hex', 0, 4);
  const isBig = /^(?:feff|00..00)/.test(start);
  if (bytes.length % 2 === 1 || !(isBig || /^(?:fffe|..00..00)/.test(start))) return undefined;
  const order = (some: Buffer): Buffer => (isBig ? Buffer.from(some).swap16() : some);
  return order(bytes).toString('utf16le').isWellFormed() ? order : undefined;
}

/** Returns the ASCII strings in `bytes`, as the `strings` command finds them, each followed by a zero byte. */
export function extractText(bytes: Buffer): Buffer {
  return joinRanges(bytes, findRuns(bytes, TEXT, MIN_TEXT_BYTES));
}

/**
 * Finds the ASCII strings of at least `shortest` characters that are stored as UTF-16, and returns them as ASCII, each
 * followed by a zero byte. It accepts either byte order and needs no byte order mark.
 */
export function extractUtf16(bytes: Buffer, shortest: number = MIN_UTF16_CHARACTERS): Buffer {
  if (!bytes.includes(0)) return NOTHING;
  let text = NOTHING;
  let length = 0;
  let end = 0;
  const view = viewOf(bytes);
  const span = 2 * shortest - 2;
  // In any four adjacent bytes of such a string, characters and zeros alternate. It is therefore enough to sample four
  // bytes at intervals, and most bytes of other data are never read.
  for (let probe = 0; probe + 4 <= bytes.length; probe += span - 2) {
    const four = view.getInt32(probe, true);
    const isZeroFirst = (four & 0x80ff80ff) === 0;
    if (four === 0 || !(isZeroFirst || (four & 0xff80ff80) === 0)) continue;
    let from = isZeroFirst ? probe + 1 : probe;
    if (TEXT[bytes[from] as number] === 0) continue;
    let last = from;
    while (from - 2 >= end && bytes[from - 1] === 0 && TEXT[bytes[from - 2] as number] === 1) from -= 2;
    while (last + 2 < bytes.length && bytes[last + 1] === 0 && TEXT[bytes[last + 2] as number] === 1) last += 2;
    if (last - from < span) continue;
    const needed = length + (last - from) / 2 + 2;
    if (text.length < needed) text = Buffer.concat([text], 2 * needed);
    for (let at = from; at <= last; at += 2) text[length++] = bytes[at] as number;
    text[length++] = 0;
    end = last + 1;
    probe = Math.max(probe, last - 1);
  }
  return text.subarray(0, length);
}

/**
 * Lists everything that may be a base64 value, in the standard or the URL-safe alphabet. Without a parser for the file,
 * it is unclear where a wrapped value ends. The list therefore contains each line alone, the joined lines, and the
 * joined lines without the last one.
 */
export function findBase64(text: string): readonly string[] {
  const bytes = Buffer.from(text, 'latin1');
  const lineBreak = /\s{1,200}/y;
  const values: string[] = [];
  let end = 0;
  for (const [from, to] of findRuns(bytes, BASE64, MIN_BASE64_CHARACTERS)) {
    const first = text.slice(from, to);
    values.push(first);
    if (from < end) continue;
    const lines = [first];
    end = to;
    while ((lines.at(-1) as string).length >= MIN_WRAPPED_LINE) {
      lineBreak.lastIndex = end;
      if (!lineBreak.test(text)) break;
      end = endOfRun(bytes, BASE64, lineBreak.lastIndex);
      if (end === lineBreak.lastIndex) break;
      lines.push(text.slice(lineBreak.lastIndex, end));
    }
    if (lines.length > 1) values.push(lines.join(''));
    if (lines.length > 2) values.push(lines.slice(0, -1).join(''));
  }
  return values;
}

/**
 * Decodes the base64 values and returns the strings of text in them, separated by zero bytes. Binary data is omitted:
 * most bytes of a decoded private key count as delimiters, so a compromised hub could use searches to guess the few
 * letters between them.
 */
export function decodeBase64(values: readonly string[]): Buffer {
  // `A` stands for zero bits, so one call decodes all values and leaves zero bytes between them.
  const joined = `AAAA${values.map((value) => value + 'AAAAAAAA'.slice(value.length % 4)).join('')}`;
  // A value may directly follow other base64 characters, as in the path of a URL, so try all four alignments.
  const texts = [0, 1, 2, 3].flatMap((offset) => {
    const bytes = Buffer.from(joined.slice(offset), 'base64');
    const isWholeValue = (from: number, to: number) => offset === 0 && bytes[from - 1] === 0 && bytes[to] === 0;
    const runs = [...findRuns(bytes, TEXT, MIN_TEXT_BYTES)].filter(
      ([from, to]) => to - from >= UNAMBIGUOUS_TEXT_BYTES || isWholeValue(from, to),
    );
    return [joinRanges(bytes, runs), ...(offset === 0 ? [extractText(extractUtf16(bytes))] : [])];
  });
  return Buffer.concat(texts);
}

/**
 * Yields the ranges of at least `shortest` consecutive bytes that `table` marks. It tests the last byte of a candidate
 * first, which lets it skip most other data.
 */
function* findRuns(bytes: Buffer, table: Uint8Array, shortest: number): Generator<Range> {
  for (let from = 0; from + shortest <= bytes.length; ) {
    let at = from + shortest - 1;
    while (at >= from && table[bytes[at] as number] === 1) at -= 1;
    if (at < from) {
      at = endOfRun(bytes, table, from + shortest);
      yield [from, at];
    }
    from = at + 1;
  }
}

function endOfRun(bytes: Buffer, table: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && table[bytes[at] as number] === 1) at += 1;
  return at;
}

function joinRanges(bytes: Buffer, ranges: Iterable<Range>): Buffer {
  const joined = Buffer.allocUnsafe(bytes.length + 1);
  let length = 0;
  for (const [from, to] of ranges) {
    length += bytes.copy(joined, length, from, to);
    joined[length++] = 0;
  }
  return joined.subarray(0, length);
}

/** Returns a `DataView` on the same memory as `bytes`, for reading several bytes at once. */
export function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function byteTable(pattern: RegExp): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) => Number(pattern.test(String.fromCharCode(byte))));
}
