/** Secrets in files that people write. Whitespace at the end is ignored. */
import { utf8 } from '../bytes.ts';
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';
import { decodeLossyText, decodeText, whyNotText } from '../text.ts';
import { SecretBytes } from './secret-bytes.ts';

/**
 * The master key of an imported fleet: the raw bytes of the file, without whitespace at the end. Throws
 * `weak_secret` below 32 bytes, or `malformed_file` above the limit.
 */
export function parseMasterFile(bytes: Uint8Array): SecretBytes<'master'> {
  const master = trimEnd(withoutEncoding(bytes));
  if (master.length < limits.masterMinBytes) throw new RollcallError('weak_secret');
  if (master.length > limits.masterMaxBytes)
    throw new RollcallError('malformed_file', {
      what: 'length',
      hint: `A master key has at most ${limits.masterMaxBytes} bytes.`,
    });
  return new SecretBytes('master', master);
}

/** The token in a file that contains nothing else; throws `malformed_file`. */
export function parseTokenFile(bytes: Uint8Array): string {
  const text = decodeLossyText(bytes)?.trim();
  const reason = text === undefined ? whyNotText(bytes) : whyNoToken(text);
  if (reason === undefined) return text as string;
  const hint = 'The file must contain one token on one line, and nothing else.';
  throw new RollcallError('malformed_file', { reason, hint });
}

function whyNoToken(text: string): string | undefined {
  const most = limits.tokenTextMaxCharacters;
  if (text === '') return 'the token is empty';
  if (text.includes('\n')) return `it has ${text.split('\n').length} lines`;
  if (text.length > most) return `the token has ${text.length} characters, and the limit is ${most}`;
  if (/^(?:Authorization: *)?Bearer /i.test(text)) return 'the token is preceded by the start of an HTTP header';
  if (/[ \t]/.test(text)) return 'the token contains a space, which a bearer token cannot have';
  return /[^\x21-\x7e]/.test(text) ? 'the token contains a character that is not visible ASCII' : undefined;
}

/** A binary key may start like a byte-order mark by chance, so only text is decoded. Other keys keep every byte. */
function withoutEncoding(bytes: Uint8Array): Uint8Array {
  const text = decodeText(bytes);
  if (text === undefined) return bytes;
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) return bytes.subarray(3);
  const isUtf16 = bytes.includes(0) && /^[\t\n\x20-\x7e]+$/.test(text);
  return isUtf16 ? utf8(text) : bytes;
}

/** Removes what C's `isspace` counts as whitespace, and nothing else: a master key may end with any other byte. */
function trimEnd(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end > 0 && isSpace(bytes[end - 1] as number)) end -= 1;
  return bytes.subarray(0, end);
}

function isSpace(byte: number): boolean {
  return byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);
}
