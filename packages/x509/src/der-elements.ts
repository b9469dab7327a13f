/**
 * Reads and writes single DER elements (X.690). The code that issues certificates uses these functions instead of the
 * ASN.1 library, which takes longer than the ECDSA signature itself.
 */

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  /** The bases of context-specific tags, primitive (`implicit`) and `constructed`. Add the tag's number to them. */
  implicit: 0x80,
  constructed: 0xa0,
} as const;

/**
 * Returns the element with this tag whose content is the concatenated `parts`. The result is in Node's shared buffer
 * pool, so copy it before it leaves this package.
 */
export function element(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const lengthBytes = length < 0x80 ? 0 : 4 - (Math.clz32(length) >> 3);
  let at = 2 + lengthBytes;
  const bytes = Buffer.allocUnsafe(at + length);
  bytes[0] = tag;
  bytes[1] = lengthBytes === 0 ? length : 0x80 + lengthBytes;
  if (lengthBytes > 0) bytes.writeUIntBE(length, 2, lengthBytes);
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Returns a SEQUENCE of the encoded `parts`. */
export function sequence(...parts: readonly Uint8Array[]): Uint8Array {
  return element(tags.sequence, ...parts);
}

const ZERO = Uint8Array.of(0);

/** Returns a BIT STRING of whole bytes. */
export function bitString(bytes: Uint8Array): Uint8Array {
  return element(tags.bitString, ZERO, bytes);
}

/** Returns an INTEGER for an unsigned big-endian number, in the shortest two's complement form (X.690 §8.3). */
export function unsignedInteger(bytes: Uint8Array): Uint8Array {
  const digits = bytes.subarray(bytes.findIndex((byte) => byte !== 0));
  return (digits[0] ?? 0) < 0x80 ? element(tags.integer, digits) : element(tags.integer, ZERO, digits);
}

const encodedOids = new Map<string, Uint8Array>();

/** Returns an OBJECT IDENTIFIER for its dotted form. Use it only for constants, because every result is cached. */
export function oid(dotted: string): Uint8Array {
  const known = encodedOids.get(dotted);
  if (known !== undefined) return known;
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number);
  const bytes = [40 * first + second, ...rest].flatMap((arc) => {
    const digits = [arc & 0x7f];
    for (let high = arc >>> 7; high > 0; high >>>= 7) digits.unshift(0x80 | (high & 0x7f));
    return digits;
  });
  const encoded = new Uint8Array(element(tags.oid, Uint8Array.from(bytes)));
  encodedOids.set(dotted, encoded);
  return encoded;
}

/**
 * Returns a UTCTime for the years 1950 to 2049, and a GeneralizedTime for other years (RFC 5280 §4.1.2.5). Milliseconds
 * are dropped.
 */
export function time(ms: number): Uint8Array {
  const text = new Date(ms).toISOString().replaceAll(/[-T:]|\.\d+/g, '');
  const isShort = text >= '1950' && text < '2050';
  return element(isShort ? tags.utcTime : tags.generalizedTime, Buffer.from(isShort ? text.slice(2) : text));
}

export interface Element {
  /** The whole element, including its tag and length. */
  readonly der: Uint8Array;
  readonly content: Uint8Array;
}

/**
 * Splits `bytes` into exactly one element for each tag in `expected`, and returns them. Throws the error from `refuse`:
 * `not_der` for a wrong tag, an indefinite length, a truncated element or one of 64 KiB or more, and `not_canonical`
 * for an overlong length field or trailing bytes. It does not parse the contents, so deep nesting costs nothing.
 */
export function readElements<const Tags extends readonly number[]>(
  bytes: Uint8Array,
  expected: Tags,
  refuse: (reason: 'not_der' | 'not_canonical') => Error,
): { readonly [Index in keyof Tags]: Element } {
  let at = 0;
  const elements = expected.map((tag): Element => {
    const start = at;
    const first = bytes[at + 1];
    if (bytes[at] !== tag || first === undefined) throw refuse('not_der');
    const isIndefiniteOrTooLong = first === 0x80 || first > 0x82;
    if (isIndefiniteOrTooLong) throw refuse('not_der');
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    let length = first < 0x80 ? first : 0;
    for (let index = 0; index < lengthBytes; index += 1) length = length * 256 + (bytes[at + 2 + index] ?? 0);
    at += 2 + lengthBytes + length;
    if (at > bytes.length) throw refuse('not_der');
    // DER requires the shortest form: one extra length byte only from 128, and two only from 256.
    if (length < lengthBytes * 0x80) throw refuse('not_canonical');
    return { der: bytes.subarray(start, at), content: bytes.subarray(at - length, at) };
  });
  if (at !== bytes.length) throw refuse('not_canonical');
  return elements as { readonly [Index in keyof Tags]: Element };
}
