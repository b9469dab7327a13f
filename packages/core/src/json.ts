/**
 * A strict JSON parser for untrusted input. It rejects duplicate keys, deep nesting, invalid Unicode, and any number
 * that is not an integer below 2^53. This file also writes canonical JSON (RFC 8785), so that signed data has only one
 * form.
 */
import { decodeBase64url, decodeUtf8, utf8 } from './bytes.ts';
import { RollcallError } from './errors.ts';
import { limits } from './limits.ts';

export type JsonValue = null | boolean | number | string | readonly JsonValue[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: JsonValue;
}

/** Parses a JSON text or its UTF-8 bytes; throws `malformed_json`. The caller must limit the size. */
export function parseJson(source: string | Uint8Array): JsonValue {
  const text = typeof source === 'string' ? source : decodeUtf8(source);
  if (text === undefined) throw malformed('encoding');
  let value: JsonValue;
  try {
    value = JSON.parse(text) as JsonValue;
  } catch {
    // No `cause`: V8's message quotes the input, which may contain a secret.
    throw malformed('syntax');
  }
  // JSON.parse keeps only the last of two equal keys. The syntax is valid here, so every colon outside a string is one
  // member. If the value has fewer members than that, a key was duplicated.
  const written = countWrittenMembers(typeof source === 'string' ? utf8(source) : source);
  if (countMembers(value) !== written) throw malformed('duplicate key');
  // Lone surrogates can only come from escapes, or from a text that was not decoded from UTF-8 here.
  if (typeof source === 'string' || text.includes('\\')) assertTextsWellFormed(value);
  return value;
}

/** Returns the value as canonical JSON (RFC 8785). Throws `malformed_json` for values that `parseJson` would reject. */
export function canonicalJson(value: JsonValue): string {
  return writeCanonical(value, 0);
}

// The readers below are public API. Rollcall's own code uses them only through `decode.ts`. `what` is the field's name
// for the error.

/** Returns the value if it is an object. Otherwise throws `malformed_json`. */
export function readObject(value: JsonValue | undefined, what: string): JsonObject {
  if (!isObject(value)) throw malformed(what);
  return value;
}

/** Returns the object's own member, or `undefined`. Inherited members such as `constructor` count as absent. */
export function readMember(object: JsonObject, name: string): JsonValue | undefined {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

/** Returns the value if it is an array of at most `maxItems`. Otherwise throws `malformed_json`. */
export function readArray(value: JsonValue | undefined, what: string, maxItems: number): readonly JsonValue[] {
  if (!isArray(value) || value.length > maxItems) throw malformed(what);
  return value;
}

/** Returns the value if it is a string of at most `maxCharacters`. Otherwise throws `malformed_json`. */
export function readText(value: JsonValue | undefined, what: string, maxCharacters: number): string {
  if (typeof value !== 'string' || value.length > maxCharacters) throw malformed(what);
  return value;
}

/** Returns the value if it is a safe integer of at least `least`. Otherwise throws `malformed_json`. */
export function readInteger(value: JsonValue | undefined, what: string, least = 1): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < least) throw malformed(what);
  return value;
}

/**
 * Decodes base64url of exactly `size` bytes, or of 1 to `maxBytes` bytes. Throws `malformed_json` for anything else.
 */
export function readBytes(
  value: JsonValue | undefined,
  what: string,
  size: number | { readonly maxBytes: number },
): Uint8Array {
  const maxBytes = typeof size === 'number' ? size : size.maxBytes;
  const bytes = decodeBase64url(readText(value, what, Math.ceil((maxBytes * 4) / 3)));
  if (bytes === undefined || bytes.length === 0) throw malformed(what);
  if (typeof size === 'number' ? bytes.length !== size : bytes.length > maxBytes) throw malformed(what);
  return bytes;
}

function malformed(what: string): RollcallError<'malformed_json'> {
  return new RollcallError('malformed_json', { what });
}

function isArray(value: JsonValue | undefined): value is readonly JsonValue[] {
  return Array.isArray(value);
}

function isObject(value: JsonValue | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !isArray(value);
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/**
 * Counts the object members in the bytes of valid JSON. Throws if the nesting is too deep, or if a number has a
 * fraction or an exponent. Works on bytes because `charCodeAt` is much slower.
 */
function countWrittenMembers(bytes: Uint8Array): number {
  let members = 0;
  let depth = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    switch (bytes[at] as number) {
      case QUOTE:
        at = endOfString(bytes, at);
        break;
      case 0x3a: // :
        members += 1;
        break;
      case 0x5b: // [
      case 0x7b: // {
        depth += 1;
        if (depth > limits.jsonMaxDepth) throw malformed('depth');
        break;
      case 0x5d: // ]
      case 0x7d: // }
        depth -= 1;
        break;
      case 0x2e: // .
      case 0x45: // E
        throw malformed('number');
      case 0x65: // e: of `true` and `false`, or an exponent after a digit
        if (isDigit(bytes[at - 1] as number)) throw malformed('number');
        break;
    }
  }
  return members;
}

/** Returns the position of the closing quote of the string that starts at `open`. */
function endOfString(bytes: Uint8Array, open: number): number {
  let at = open + 1;
  while (bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at;
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

/** Counts the object members in a value, including nested ones. Throws for numbers that are not safe integers. */
function countMembers(value: JsonValue): number {
  if (typeof value === 'number') assertInteger(value);
  if (typeof value !== 'object' || value === null) return 0;
  let members = 0;
  if (isArray(value)) {
    for (const item of value) members += countMembers(item);
  } else {
    for (const name in value) members += 1 + countMembers(value[name] as JsonValue);
  }
  return members;
}

function assertTextsWellFormed(value: JsonValue): void {
  if (typeof value === 'string') assertWellFormed(value);
  if (typeof value !== 'object' || value === null) return;
  if (!isArray(value)) for (const name of Object.keys(value)) assertWellFormed(name);
  for (const item of isArray(value) ? value : Object.values(value)) assertTextsWellFormed(item);
}

function assertInteger(value: number): void {
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) throw malformed('number');
}

/**
 * Throws for a lone surrogate. UTF-8 encodes all of them as the same character, so two different texts would have the
 * same signature.
 */
function assertWellFormed(text: string): void {
  if (!text.isWellFormed()) throw malformed('encoding');
}

function writeCanonical(value: JsonValue, depth: number): string {
  if (depth > limits.jsonMaxDepth) throw malformed('depth');
  switch (typeof value) {
    case 'string':
      assertWellFormed(value);
      return JSON.stringify(value);
    case 'number':
      assertInteger(value);
      return String(value);
    case 'boolean':
      return String(value);
    case 'object':
      if (value === null) return 'null';
      if (isArray(value)) return `[${value.map((item) => writeCanonical(item, depth + 1)).join(',')}]`;
      // RFC 8785 §3.2.3: sorted by UTF-16 code units, which is what sort() does.
      return `{${Object.keys(value)
        .sort()
        .map((name) => `${writeCanonical(name, depth)}:${writeCanonical(value[name] as JsonValue, depth + 1)}`)
        .join(',')}}`;
    default:
      throw malformed('value');
  }
}
