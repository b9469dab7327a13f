/** Decides whether the text that an import has read can be the value of a secret. No error repeats a part of it. */
import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseTokenFile } from '@rollcall/core/keys';
import { decodeText } from '@rollcall/core/text';

/** Bytes that no text file contains. Tab, line ends, form feed and escape are left out. */
const isControl = (byte: number): boolean => byte < 9 || (byte > 13 && byte < 27) || (byte > 27 && byte < 32);

/** Throws `malformed_file` if the bytes are a raw key. Archives and text in a legacy code page have other errors. */
export function assertNotBinary(bytes: Uint8Array): void {
  const isArchive = /^(?:504b0304|d0cf11e0|1f8b)/.test(Buffer.from(bytes.subarray(0, 4)).toString('hex'));
  if (isArchive || decodeText(bytes) !== undefined || !bytes.some(isControl)) return;
  throw new RollcallError('malformed_file', {
    reason: 'it contains binary data, such as a raw key, and Rollcall stores and writes only text',
    hint: 'If the program also accepts a key as text, such as hexadecimal or base64, switch to that form, and import it. Otherwise Rollcall cannot rotate this key.',
  });
}

/**
 * Returns the value of a key, which may contain spaces, as those of WordPress do. Throws `malformed_file`. Whether the
 * secret is a key is for the hub to decide.
 */
export function parseKeyText(text: string): string {
  // All other rules for a token apply, including the one against the start of an HTTP header.
  parseTokenFile(utf8(/^(?:Authorization: *)?Bearer /i.test(text) ? text : text.trim().replaceAll(' ', '_')));
  return text.trim();
}

/** Throws `malformed_file` for the value of a setting that would lose a space, because hubs and agents trim each value. */
export function assertNoOuterSpace(value: string): void {
  if (value.trim() === '' || !/^ | $/.test(value)) return;
  throw new RollcallError('malformed_file', {
    reason: 'the value begins or ends with a space, which Rollcall would drop',
    hint: 'Remove that space from the setting, restart the program, and repeat the command.',
  });
}
