/** The encodings around a text that Rollcall can undo and redo without changing another byte: UTF-16 and base64. */
import { findUtf16Order, listBase64Values } from '../search/decoders.ts';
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

/** The result has one character for each byte. */
export function decodeOuter(content: Uint8Array): string {
  const bytes = Buffer.from(content);
  const order = findUtf16Order(bytes);
  return order === undefined ? bytes.toString('latin1') : toBytes(order(bytes).toString('utf16le'));
}

/** Lists the base64 values that can be encoded again with another content. */
export function listInner(text: string): Required<Layer>[] {
  return listBase64Values(text).flatMap(({ from, to, bytes: inner }) => {
    const encoded = text.slice(from, to);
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
  return findUtf16Order(Buffer.from(content))?.(Buffer.from(bytes.toString(), 'utf16le')) ?? bytes;
}

/** Two passwords can share a user, which then has two equal edits. */
function splice(text: string, edits: readonly Omit<Edit, 'layer'>[]): string {
  return [...new Map(edits.map((edit) => [edit.from, edit])).values()]
    .sort((a, b) => b.from - a.from)
    .reduce((whole, edit) => whole.slice(0, edit.from) + edit.text + whole.slice(edit.to), text);
}

export function lineAt(text: string, at: number): number {
  return text.slice(0, at).split(/\r\n?|\n/).length;
}
