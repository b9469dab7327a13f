/**
 * Declares what a JSON value must look like. A decoder checks a value from `parseJson`, and returns it with its type:
 *
 *     const lease = decode.object({ timeoutMs: decode.integer(), holder: decode.optional(parseHostId) });
 *     lease(parseJson(body), 'lease');
 *
 * Decoders are plain functions, because a schema library would cost each agent and wrapper megabytes of memory.
 */
import { isRollcallError, RollcallError } from './errors.ts';
import {
  type JsonObject,
  type JsonValue,
  readArray,
  readBytes,
  readInteger,
  readMember,
  readObject,
  readText,
} from './json.ts';

/** Throws `malformed_json` with `what`, the name of the field, and never with its content. */
export type Decoder<T> = (value: JsonValue | undefined, what: string) => T;

type Fields = Readonly<Record<string, Decoder<unknown>>>;

/** A field is optional if its decoder can return `undefined`. */
export type Decoded<Of extends Fields> = {
  readonly [Name in keyof Of as undefined extends ReturnType<Of[Name]> ? never : Name]: ReturnType<Of[Name]>;
} & {
  readonly [Name in keyof Of as undefined extends ReturnType<Of[Name]> ? Name : never]?: Exclude<
    ReturnType<Of[Name]>,
    undefined
  >;
};

export function malformed(what: string): RollcallError<'malformed_json'> {
  return new RollcallError('malformed_json', { what });
}

export function text(maxCharacters: number): Decoder<string> {
  return (value, what) => readText(value, what, maxCharacters);
}

/** The length is checked first, so the pattern never runs on a long text. */
export function matching(pattern: RegExp, maxCharacters: number): Decoder<string> {
  return where(text(maxCharacters), (found) => pattern.test(found));
}

export function integer(least = 1): Decoder<number> {
  return (value, what) => readInteger(value, what, least);
}

/** Base64url of exactly `size` bytes, or of 1 to `maxBytes`. */
export function bytes(size: number | { readonly maxBytes: number }): Decoder<Uint8Array> {
  return (value, what) => readBytes(value, what, size);
}

/** Anything but `true` counts as false. */
export const flag: Decoder<boolean> = (value) => value === true;

export function oneOf<const T>(choices: readonly T[]): Decoder<T> {
  return (value, what) => {
    if (!choices.includes(value as T)) throw malformed(what);
    return value as T;
  };
}

/** Any other value counts as absent. */
export function ifOneOf<const T>(choices: readonly T[]): Decoder<T | undefined> {
  return (value) => choices.find((choice) => choice === value);
}

/** Anything but `true` counts as absent. */
export const ifTrue: Decoder<true | undefined> = ifOneOf([true]);

/** For a part that is checked later, such as a signed one. */
export const unchecked: Decoder<JsonValue | undefined> = (value) => value;
export const anyObject: Decoder<JsonObject> = readObject;

export function anyList(maxItems: number): Decoder<readonly JsonValue[]> {
  return (value, what) => readArray(value, what, maxItems);
}

export function list<T>(item: Decoder<T>, maxItems: number): Decoder<readonly T[]> {
  return (value, what) => readArray(value, what, maxItems).map((one) => item(one, what));
}

/** A list that may also be absent or `null`. */
export function listOrEmpty<T>(item: Decoder<T>, maxItems: number): Decoder<readonly T[]> {
  const items = list(item, maxItems);
  return (value, what) => items(value ?? [], what);
}

/** Checks the fields in order, and drops unknown and absent ones. Errors put `prefix` before the name of a field. */
export function object<Of extends Fields>(fields: Of, prefix = ''): Decoder<Decoded<Of>> {
  return (value, what) => {
    const members = readObject(value, what);
    const decoded: Record<string, unknown> = {};
    for (const name in fields) {
      const field = fields[name]?.(readMember(members, name), prefix + name);
      if (field !== undefined) decoded[name] = field;
    }
    return decoded as Decoded<Of>;
  };
}

/** One field of an object. */
export function field<T>(name: string, decoder: Decoder<T>): Decoder<T> {
  return (value, what) => decoder(readMember(readObject(value, what), name), name);
}

/** `null` does not count as absent. */
export function optional<T>(decoder: Decoder<T>): Decoder<T | undefined> {
  return (value, what) => (value === undefined ? undefined : decoder(value, what));
}

/** An absent or invalid value counts as absent. */
export function ifValid<T>(decoder: (value: JsonValue, what: string) => T): Decoder<T | undefined> {
  return (value, what) => {
    try {
      return value === undefined ? undefined : decoder(value, what);
    } catch (error) {
      if (isRollcallError(error)) return undefined;
      throw error;
    }
  };
}

export function map<T, Result>(decoder: Decoder<T>, convert: (decoded: T) => Result): Decoder<Result> {
  return (value, what) => convert(decoder(value, what));
}

export function where<T>(decoder: Decoder<T>, isValid: (decoded: T) => boolean): Decoder<T> {
  return (value, what) => {
    const decoded = decoder(value, what);
    if (!isValid(decoded)) throw malformed(what);
    return decoded;
  };
}

export function nonEmpty<T extends { readonly length: number }>(decoder: Decoder<T>): Decoder<T> {
  return where(decoder, ({ length }) => length > 0);
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Parses the output of another program. Unlike `parseJson`, it allows fractions and duplicate keys, and never throws. */
export function foreignObject(source: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(source);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
