/** Each function removes one layer of encoding, in linear time. None of them sees a token, so their timing reveals none. */

type Range = readonly [from: number, to: number];

const TEXT = byteTable(/[\t\n\r -~]/);
const BASE64 = byteTable(/[\w+/-]/);

const MIN_TEXT_BYTES = 12;
const MIN_BASE64_CHARACTERS = 16;
const MIN_UTF16_CHARACTERS = 8;
/** Random bytes contain this much text at about one position in two billion. */
const UNAMBIGUOUS_TEXT_BYTES = 22;
/** Encoders wrap their lines at 60 to 80 characters. The first line may also hold a key. */
const MIN_WRAPPED_LINE = 32;

/** The ASCII text in `bytes`, as `strings` finds it, separated by zero bytes. */
export function extractText(bytes: Buffer): Buffer {
  return joinRanges(bytes, findRuns(bytes, TEXT, MIN_TEXT_BYTES));
}

/** The ASCII text that is stored as UTF-16, in either byte order. It needs no byte order mark. */
export function extractUtf16(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return Buffer.alloc(0);
  const text = Buffer.allocUnsafe(bytes.length + 1);
  let length = 0;
  let end = 0;
  // Any two neighboring bytes of such a text are a character and a zero, so most bytes of other data are never read.
  for (let probe = 0; probe < bytes.length - 1; probe += 2 * MIN_UTF16_CHARACTERS - 2) {
    if ((bytes[probe] === 0) === (bytes[probe + 1] === 0)) continue;
    let at = bytes[probe] === 0 ? probe + 1 : probe;
    while (at - 2 >= end && bytes[at - 1] === 0 && TEXT[bytes[at - 2] as number] === 1) at -= 2;
    const start = length;
    for (; at < bytes.length && TEXT[bytes[at] as number] === 1; at += 2) {
      text[length++] = bytes[at] as number;
      if (bytes[at + 1] !== 0) break;
    }
    if (length - start < MIN_UTF16_CHARACTERS) length = start;
    else text[length++] = 0;
    end = at + 1;
    probe = Math.max(probe, at - 1);
  }
  return text.subarray(0, length);
}

const BACKSLASH_ESCAPE = /\\(?:u[\da-fA-F]{4}|x[\da-fA-F]{2}|\r?\n[ \t]*|[nrt]|[ -/:-@[-`{-~])/g;
const CONTROLS: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '\n': '', '\r': '' };

/** The escapes and continued lines of JSON, YAML, Java properties, shells and regular expressions. */
export function decodeBackslashes(text: string): string {
  return text.replace(BACKSLASH_ESCAPE, (escaped) => {
    const kind = escaped.charAt(1);
    return kind === 'u' || kind === 'x' ? characterOf(`0x${escaped.slice(2)}`) : (CONTROLS[kind] ?? kind);
  });
}

/** systemd units write a percent sign twice. */
const WEB_ESCAPE = /%%?([\da-fA-F]{2})|&#(x[\da-fA-F]{1,4}|\d{1,4});|&(amp|lt|gt|quot|apos);/g;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

export function decodeUrlAndXml(text: string): string {
  return text.replace(WEB_ESCAPE, (_escaped, hex?: string, number?: string, name?: string) =>
    name === undefined ? characterOf(hex === undefined ? `0${number}` : `0x${hex}`) : (ENTITIES[name] as string),
  );
}

/** Tokens are ASCII, so any other character only has to remain a delimiter. */
function characterOf(code: string): string {
  return String.fromCharCode(Math.min(Number(code), 0xff));
}

/**
 * Lists everything that may be a base64 value, in either alphabet. Without a parser for the file, it is unclear where a
 * wrapped value ends. So the list has each line alone, the joined lines, and the joined lines without the last one.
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
 * The text in these base64 values. Binary data is left out: most bytes of a decoded private key are delimiters, so a
 * hostile hub could guess the few letters between them.
 */
export function decodeBase64(values: readonly string[]): Buffer {
  // `A` stands for zero bits, so one call decodes all values and leaves zero bytes between them.
  const joined = `AAAA${values.map((value) => value + 'AAAAAAAA'.slice(value.length % 4)).join('')}`;
  // A value may follow other characters of the alphabet, as in the path of a URL.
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

/** The ranges of at least `shortest` bytes from `table`. It tests the last byte first, and so skips most other data. */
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

function byteTable(pattern: RegExp): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) => Number(pattern.test(String.fromCharCode(byte))));
}
