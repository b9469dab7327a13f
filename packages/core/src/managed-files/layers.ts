/** The encodings around a text that Rollcall can undo and redo without changing another byte: UTF-16 and base64. */
import { toBytes } from './spelling.ts';

/** `inBase64` is the line of the base64 value that the text came from. */
export type Edit = (text: string, inBase64?: number) => string;

const BASE64 = /[A-Za-z\d+/]{16,}={0,2}/g;

export function editLayers(content: Uint8Array, edit: Edit): Buffer {
  const bytes = Buffer.from(content);
  const order = utf16OrderOf(bytes);
  if (order === undefined) return Buffer.from(editText(bytes.toString('latin1'), edit), 'latin1');
  const text = toBytes(order(bytes).toString('utf16le'));
  return order(Buffer.from(Buffer.from(editText(text, edit), 'latin1').toString(), 'utf16le'));
}

/** Returns the conversion between the file's byte order and little endian. */
function utf16OrderOf(bytes: Buffer): ((bytes: Buffer) => Buffer) | undefined {
  const start = bytes.toString('hex', 0, 4);
  const isBig = /^(?:feff|00..00)/.test(start);
  if (bytes.length % 2 === 1 || !(isBig || /^(?:fffe|..00..00)/.test(start))) return undefined;
  const order = (some: Buffer): Buffer => (isBig ? Buffer.from(some).swap16() : some);
  return order(bytes).toString('utf16le').isWellFormed() ? order : undefined;
}

function editText(text: string, edit: Edit): string {
  let line = 1;
  let counted = 0;
  return edit(text).replaceAll(BASE64, (encoded, at: number, whole: string) => {
    const inner = Buffer.from(encoded, 'base64');
    // A line of a wrapped value cannot change its length.
    const isWrapped =
      (encoded.length >= 60 && /^\s+[A-Za-z\d+/]+={0,2}(?:\s|$)/.test(whole.slice(at + encoded.length))) ||
      /[A-Za-z\d+/]{60}\s+$/.test(whole.slice(Math.max(0, at - 160), at));
    if (isWrapped || inner.toString('base64') !== encoded) return encoded;
    line += lineAt(whole.slice(counted), at - counted) - 1;
    counted = at;
    return Buffer.from(edit(inner.toString('latin1'), line), 'latin1').toString('base64');
  });
}

export function lineAt(text: string, at: number): number {
  return text.slice(0, at).split(/\r\n?|\n/).length;
}
