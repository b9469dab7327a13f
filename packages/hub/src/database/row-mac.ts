/**
 * Computes the MAC that protects a database row against forgery: HMAC-SHA256 of the canonical JSON of `[table, row]`,
 * with bytes written as `{"hex":"…"}`. `vault.ts` supplies the key.
 *
 * A hub verifies several rows for each host at startup, so there is a fast path (`writeRow`) that writes this text
 * directly into a reused buffer. Rows that it does not support use `canonicalRow`, which produces the same text.
 */
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { canonicalJson } from '@rollcall/core/json';
import { HmacSha256, hmacSha256 } from '@rollcall/core/keys';

/** A row as it is stored. The MAC covers all columns except `mac`. */
export type MacFields = Readonly<Record<string, string | number | null | Uint8Array>>;

/**
 * Computes a row's MAC. The next call may overwrite the returned buffer. Throws `malformed_json` for a value that has
 * no canonical JSON.
 */
export type RowMac = (table: string, row: MacFields) => Uint8Array;

/** The columns in canonical order, each with the text before its value. */
type Layout = readonly { readonly column: string; readonly prefix: Uint8Array }[];

/** The size of the fast path's buffer. It is large enough for a row that contains an X-Wing public key. */
const SHORT_ROW_BYTES = 4_096;
/**
 * The position that marks a row as unsupported by the fast path. It is past the buffer, so later writes have no effect.
 */
const UNSUPPORTED = SHORT_ROW_BYTES + 1;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const HEX_DIGITS = utf8('0123456789abcdef');

/** Returns a function that computes the MACs of rows with `key`. */
export function createRowMac(key: Uint8Array): RowMac {
  const hmac = new HmacSha256(key, SHORT_ROW_BYTES);
  const result = Buffer.alloc(32);
  const layouts = new Map<string, Layout>();
  return (table, row) => {
    const layout = layouts.get(table);
    const length = layout === undefined ? UNSUPPORTED : writeRow(hmac.message, layout, row);
    if (length <= SHORT_ROW_BYTES) {
      hmac.macInto(result, length);
      return result;
    }
    layouts.set(table, layoutOf(table, row));
    return hmacSha256(key, utf8(canonicalRow(table, row)));
  };
}

/** Returns the text that a row's MAC covers. This function defines the format, and supports every valid row. */
export function canonicalRow(table: string, { mac: _mac, ...row }: MacFields): string {
  const fields = Object.entries(row).map(([column, value]) => [
    column,
    value instanceof Uint8Array ? { hex: encodeHex(value) } : value,
  ]);
  return canonicalJson([table, Object.fromEntries(fields)]);
}

function layoutOf(table: string, { mac: _mac, ...row }: MacFields): Layout {
  const start = `[${canonicalJson(table)},{`;
  return Object.keys(row)
    .sort()
    .map((column, index) => ({ column, prefix: utf8(`${index === 0 ? start : ','}${canonicalJson(column)}:`) }));
}

/**
 * Writes the canonical text of `row` into `target`, and returns its length. Returns a number above `SHORT_ROW_BYTES`
 * unless the row is short, has exactly the columns of `layout`, and contains only printable ASCII text, safe integers,
 * bytes and nulls. Each `write…` function below returns the next position.
 */
function writeRow(target: Uint8Array, layout: Layout, row: MacFields): number {
  const columns = Object.keys(row).length - Number(Object.hasOwn(row, 'mac'));
  if (columns === 0 || columns !== layout.length) return UNSUPPORTED;
  let at = 0;
  for (const { column, prefix } of layout) {
    for (let index = 0; index < prefix.length; index += 1) target[at + index] = prefix[index] as number;
    at = writeValue(target, at + prefix.length, row[column]);
  }
  return writeAscii(target, at, '}]');
}

function writeValue(target: Uint8Array, at: number, value: unknown): number {
  if (value === null) return writeAscii(target, at, 'null');
  if (typeof value === 'string') return writeString(target, at, value);
  if (typeof value === 'number' && Number.isSafeInteger(value) && !Object.is(value, -0))
    return writeAscii(target, at, String(value));
  return value instanceof Uint8Array ? writeBytes(target, at, value) : UNSUPPORTED;
}

function writeString(target: Uint8Array, start: number, text: string): number {
  if (text.length > SHORT_ROW_BYTES) return UNSUPPORTED;
  let at = start;
  target[at++] = QUOTE;
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    if (code < 0x20 || code > 0x7e) return UNSUPPORTED;
    if (code === QUOTE || code === BACKSLASH) target[at++] = BACKSLASH;
    target[at++] = code;
  }
  target[at++] = QUOTE;
  return at;
}

function writeBytes(target: Uint8Array, start: number, bytes: Uint8Array): number {
  if (bytes.length > SHORT_ROW_BYTES) return UNSUPPORTED;
  let at = writeAscii(target, start, '{"hex":"');
  for (const byte of bytes) {
    target[at++] = HEX_DIGITS[byte >> 4] as number;
    target[at++] = HEX_DIGITS[byte & 0xf] as number;
  }
  return writeAscii(target, at, '"}');
}

function writeAscii(target: Uint8Array, at: number, text: string): number {
  for (let index = 0; index < text.length; index += 1) target[at + index] = text.charCodeAt(index);
  return at + text.length;
}
