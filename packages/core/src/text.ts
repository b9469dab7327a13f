/**
 * Reads the text files and standard input that users supply, and describes the failures. UTF-8 and UTF-16 are both
 * accepted, with or without a byte-order mark, and with Unix or Windows line endings.
 */
import { concatBytes, utf8 } from './bytes.ts';
import { RollcallError } from './errors.ts';

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The replacement character that `decodeLossyText` substitutes for a byte that it cannot decode. */
export const UNDECODED = '\ufffd';

/**
 * Decodes UTF-8 or UTF-16, removes byte-order marks, and converts all line endings to `\n`. Returns `undefined` if the
 * bytes are not valid in the detected encoding, or contain a NUL character.
 */
export function decodeText(bytes: Uint8Array): string | undefined {
  return decode(bytes, true);
}

/**
 * Like `decodeText`, but replaces undecodable bytes with `UNDECODED`, and returns `undefined` only for a binary file.
 * An accent in a comment then does no harm in a file with a legacy code page, such as one saved by Excel. The caller
 * must reject values that contain `UNDECODED`.
 */
export function decodeLossyText(bytes: Uint8Array): string | undefined {
  return decode(bytes, false);
}

/** Returns the part of an error message that says why the bytes could not be decoded, and how to convert the file. */
export function whyNotText(bytes: Uint8Array): string {
  const start = Buffer.from(bytes.subarray(0, 4)).toString('hex');
  if (start === '504b0304' || start === 'd0cf11e0') return 'it is a workbook or an archive; save it as CSV or text';
  if (start.startsWith('1f8b')) return 'it is compressed with gzip; decompress it';
  return 'it is not text in UTF-8 or UTF-16; save it as UTF-8';
}

/** Reads a whole stream into memory. Throws an error with the code `EFBIG` as soon as it exceeds `maxBytes`. */
export async function readAtMost(chunks: Chunks, maxBytes: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    length += chunk.length;
    if (length > maxBytes) throw tooLarge();
    parts.push(chunk);
  }
  return new Uint8Array(Buffer.concat(parts));
}

/**
 * Yields the lines of a stream of any size as UTF-8, without their LF or CRLF. Throws an error with the code `EFBIG`
 * for a line longer than `maxLineBytes`. The lines come in batches, because one promise per line is slow.
 */
export async function* readLines(chunks: Chunks, maxLineBytes: number): AsyncGenerator<Buffer[]> {
  let partialLine: Buffer[] = [];
  let partialBytes = 0;
  for await (const chunk of toUtf8(chunks)) {
    const bytes = Buffer.from(chunk);
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = bytes.indexOf(LF); end !== -1; end = bytes.indexOf(LF, start)) {
      if (partialBytes + end - start > maxLineBytes) throw tooLarge();
      const line =
        partialBytes === 0 ? bytes.subarray(start, end) : Buffer.concat([...partialLine, bytes.subarray(0, end)]);
      lines.push(line.at(-1) === CR ? line.subarray(0, -1) : line);
      [partialLine, partialBytes, start] = [[], 0, end + 1];
    }
    yield lines;
    partialLine.push(bytes.subarray(start));
    partialBytes += bytes.length - start;
    if (partialBytes > maxLineBytes) throw tooLarge();
  }
  if (partialBytes > 0) yield [Buffer.concat(partialLine)];
}

/**
 * Returns whether a path means standard input. The caller must then read the existing stream, because `/dev/stdin`
 * cannot be opened if it is a socket, as under SSH, or another user's pipe, as under sudo.
 */
export function isStandardInput(path: string): boolean {
  return path === '-' || path === '/dev/stdin';
}

/** Returns the `EFBIG` error for input that exceeds a size limit. */
export function tooLarge(): Error {
  return Object.assign(new Error('input too large'), { code: 'EFBIG' });
}

/** Returns the `file_unreadable` error for a failed read of the file at `path`, or of standard input for `-`. */
export function unreadableFile(path: string, cause: unknown, maxBytes: number): RollcallError<'file_unreadable'> {
  const file = path === '-' ? 'standard input' : path;
  const { code = 'without a code' } = cause as { readonly code?: string };
  const details =
    code === 'EFBIG'
      ? { reason: `it has more than ${maxBytes} bytes`, hint: 'Check that this is the right file.' }
      : { reason: pathProblems.get(code) ?? `system error ${code}` };
  return new RollcallError('file_unreadable', { file, ...details }, { cause });
}

/** Readable descriptions of the system errors that a wrong path, owner or mode causes, by error code. */
export const pathProblems: ReadonlyMap<string, string> = new Map([
  ['ENOENT', 'no such file'],
  ['EACCES', 'permission denied'],
  ['EPERM', 'the operation is not permitted'],
  ['EISDIR', 'it is a directory'],
  ['ENOTDIR', 'a path component is not a directory'],
  ['EEXIST', 'another file already exists at that path'],
  ['ELOOP', 'too many symbolic links'],
  ['ENAMETOOLONG', 'the name is too long'],
  ['EROFS', 'the file system is read-only'],
]);

const LF = 0x0a;
const CR = 0x0d;
const SNIFFED_BYTES = 4;

function decode(bytes: Uint8Array, fatal: boolean): string | undefined {
  try {
    const text = new TextDecoder(encodingOf(bytes), { fatal }).decode(bytes);
    // `cat a b` leaves the byte-order mark of the second file at the start of a line.
    return text.includes('\0') ? undefined : text.replaceAll(/\r\n?/g, '\n').replaceAll(/^\ufeff/gm, '');
  } catch {
    return undefined;
  }
}

/** Detects the encoding from a byte-order mark or, without one, from zero bytes in the first two characters. */
function encodingOf([a, b, c, d]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const hasLittleEndianMark = a === 0xff && b === 0xfe;
  const hasLittleEndianZeros = a !== 0 && b === 0 && d === 0;
  if (hasLittleEndianMark || hasLittleEndianZeros) return 'utf-16le';
  const hasBigEndianMark = a === 0xfe && b === 0xff;
  const hasBigEndianZeros = a === 0 && b !== 0 && c === 0;
  return hasBigEndianMark || hasBigEndianZeros ? 'utf-16be' : 'utf-8';
}

/**
 * Converts a stream to UTF-8 without a leading byte-order mark. UTF-8 input is not decoded, so that a caller that
 * hashes lines notices every changed byte.
 */
async function* toUtf8(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let head: Uint8Array = new Uint8Array();
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (let chunk of chunks) {
    if (decoder === undefined) {
      head = concatBytes(head, chunk);
      if (head.length < SNIFFED_BYTES) continue;
      decoder = new TextDecoder(encodingOf(head));
      chunk = head[0] === 0xef && head[1] === 0xbb && head[2] === 0xbf ? head.subarray(3) : head;
    }
    yield decoder.encoding === 'utf-8' ? chunk : utf8(decoder.decode(chunk, { stream: true }));
  }
  yield decoder === undefined ? head : utf8(decoder.decode());
}
