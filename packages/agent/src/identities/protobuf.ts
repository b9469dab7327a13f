/** The part of protobuf and gRPC that the Workload API needs. Its requests have only strings. */
import { concatBytes, decodeUtf8, utf8 } from '@rollcall/core/bytes';

/** A length-delimited field (wire type 2) with a number below 16. The length is a varint. */
export function field(number: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = concatBytes(...parts);
  const head = [(number << 3) | 2];
  let rest = content.length;
  for (; rest >= 0x80; rest >>>= 7) head.push(0x80 | (rest & 0x7f));
  return concatBytes(Uint8Array.of(...head, rest), content);
}

/** One zero byte for "not compressed", then the length. */
export function frame(...fields: readonly Uint8Array[]): Uint8Array {
  const message = concatBytes(...fields);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return concatBytes(prefix, message);
}

/** `google.protobuf.Struct { fields = 1 }`, a map to `Value { number_value = 2, string_value = 3 }`. */
export function struct(values: Readonly<Record<string, string | number>>): Uint8Array {
  const encode = (value: string | number) => {
    if (typeof value === 'string') return field(3, utf8(value));
    const double = Buffer.alloc(9, (2 << 3) | 1);
    double.writeDoubleLE(value, 1);
    return double;
  };
  const entries = Object.entries(values).map(([key, value]) => field(1, field(1, utf8(key)), field(2, encode(value))));
  return concatBytes(...entries);
}

/** The strings of one uncompressed message, by field number. Skips other fields. `undefined` if it is malformed. */
export function readStrings(framed: Uint8Array): ReadonlyMap<number, readonly string[]> | undefined {
  if (framed.length < 5 || framed[0] !== 0 || Buffer.from(framed).readUInt32BE(1) !== framed.length - 5)
    return undefined;
  let at = 5;
  const varint = (): number => {
    let value = 0;
    for (let shift = 0; shift < 70 && at < framed.length; shift += 7) {
      const byte = framed[at++] ?? 0;
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  const strings = new Map<number, string[]>();
  while (at < framed.length) {
    const tag = varint();
    const number = Math.floor(tag / 8);
    const wireType = tag % 8;
    if (wireType === 0 && !Number.isNaN(varint())) continue;
    const length = wireType === 2 ? varint() : (FIXED_BYTES.get(wireType) ?? Number.NaN);
    if (!(at + length <= framed.length)) return undefined;
    const texts = strings.get(number) ?? [];
    if (wireType === 2) texts.push(decodeUtf8(framed.subarray(at, at + length)) ?? '\ufffd');
    strings.set(number, texts);
    at += length;
  }
  return strings;
}

/** By wire type. */
const FIXED_BYTES: ReadonlyMap<number, number> = new Map([
  [1, 8],
  [5, 4],
]);
