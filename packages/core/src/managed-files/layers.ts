/** The encodings around a text that Rollcall can undo and redo without changing another byte: UTF-16 and base64. */
import { toBytes } from './spelling.ts';

/** The text itself, or the content of one base64 value in it. */
export interface Layer {
  readonly text: string;
  /** The position of that value. */
  readonly within?: Span;
}

export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Edit extends Span {
  readonly layer: Layer;
  readonly text: string;
}

const BASE64 = /[A-Za-z\d+/]{16,}={0,2}/g;

/** The result has one character for each byte. */
export function decodeOuter(content: Uint8Array): string {
  const bytes = Buffer.from(content);
  const order = utf16OrderOf(bytes);
  return order === undefined ? bytes.toString('latin1') : toBytes(order(bytes).toString('utf16le'));
}

export function listInner(text: string): Required<Layer>[] {
  return [...text.matchAll(BASE64)].flatMap(({ 0: encoded, index: from }) => {
    const [inner, to] = [Buffer.from(encoded, 'base64'), from + encoded.length];
    // A line of a wrapped value cannot change its length.
    const isWrapped =
      (encoded.length >= 60 && /^\s+[A-Za-z\d+/]+={0,2}(?:\s|$)/.test(text.slice(to))) ||
      /[A-Za-z\d+/]{60}\s+$/.test(text.slice(Math.max(0, from - 160), from));
    return isWrapped || inner.toString('base64') !== encoded
      ? []
      : { text: inner.toString('latin1'), within: { from, to } };
  });
}

export function applyEdits(content: Uint8Array, edits: readonly Edit[]): Buffer {
  const outer = [...Map.groupBy(edits, ({ layer }) => layer)].flatMap(
    ([{ text, within }, own]): Omit<Edit, 'layer'>[] =>
      within ? [{ ...within, text: Buffer.from(splice(text, own), 'latin1').toString('base64') }] : own,
  );
  const bytes = Buffer.from(splice(decodeOuter(content), outer), 'latin1');
  return utf16OrderOf(Buffer.from(content))?.(Buffer.from(bytes.toString(), 'utf16le')) ?? bytes;
}

/** Two passwords can share a user, which then has two equal edits. */
function splice(text: string, edits: readonly Omit<Edit, 'layer'>[]): string {
  return [...new Map(edits.map((edit) => [edit.from, edit])).values()]
    .sort((a, b) => b.from - a.from)
    .reduce((whole, edit) => whole.slice(0, edit.from) + edit.text + whole.slice(edit.to), text);
}

/** Returns the conversion between the file's byte order and little endian. */
function utf16OrderOf(bytes: Buffer): ((bytes: Buffer) => Buffer) | undefined {
  const start = bytes.toString('hex', 0, 4);
  const isBig = /^(?:feff|00..00)/.test(start);
  if (bytes.length % 2 === 1 || !(isBig || /^(?:fffe|..00..00)/.test(start))) return undefined;
  const order = (some: Buffer): Buffer => (isBig ? Buffer.from(some).swap16() : some);
  return order(bytes).toString('utf16le').isWellFormed() ? order : undefined;
}

export function lineAt(text: string, at: number): number {
  return text.slice(0, at).split(/\r\n?|\n/).length;
}
