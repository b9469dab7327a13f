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

/**
 * Validates a value and returns it with its type. `undefined` means that the field is absent. Throws `malformed_json`
 * with `what`, the name of the field, and never with the field's content.
 */
export type Decoder<T> = (value: JsonValue | undefined, what: string) => T;

type Fields = Readonly<Record<string, Decoder<unknown>>>;

/** The type that `object` returns. A field is optional if its decoder can return `undefined`. */
export type Decoded<Of extends Fields> = {
  readonly [Name in keyof Of as undefined extends ReturnType<Of[Name]> ? never : Name]: ReturnType<Of[Name]>;
} & {
  readonly [Name in keyof Of as undefined extends ReturnType<Of[Name]> ? Name : never]?: Exclude<
    ReturnType<Of[Name]>,
    undefined
  >;
};

/** Creates the error for an invalid field. */
export function malformed(what: string): RollcallError<'malformed_json'> {
  return new RollcallError('malformed_json', { what });
}

/** Accepts a string of at most `maxCharacters`. */
export function text(maxCharacters: number): Decoder<string> {
  return (value, what) => readText(value, what, maxCharacters);
}

/** Accepts a string that matches the pattern. The length is checked first, so the pattern never runs on a long text. */
export function matching(pattern: RegExp, maxCharacters: number): Decoder<string> {
  return where(text(maxCharacters), (found) => pattern.test(found));
}

/** Accepts a safe integer of at least `least`. By default, 0 is invalid. */
export function integer(least = 1): Decoder<number> {
  return (value, what) => readInteger(value, what, least);
}

/** Decodes base64url of exactly `size` bytes, or of 1 to `maxBytes` bytes. */
export function bytes(size: number | { readonly maxBytes: number }): Decoder<Uint8Array> {
  return (value, what) => readBytes(value, what, size);
}

/** Returns whether the value is `true`. Never throws. */
export const flag: Decoder<boolean> = (value) => value === true;

/** Accepts exactly one of the choices. */
export function oneOf<const T>(choices: readonly T[]): Decoder<T> {
  return (value, what) => {
    if (!choices.includes(value as T)) throw malformed(what);
    return value as T;
  };
}

/** Returns the value if it is one of the choices, and otherwise `undefined`. Never throws. */
export function ifOneOf<const T>(choices: readonly T[]): Decoder<T | undefined> {
  return (value) => choices.find((choice) => choice === value);
}

/** Returns `true` for `true`, and `undefined` for anything else. */
export const ifTrue: Decoder<true | undefined> = ifOneOf([true]);

/** Returns the value as it is, for a part that is validated later, such as a signed one. */
export const unchecked: Decoder<JsonValue | undefined> = (value) => value;
/** Accepts any object, without validating its fields. */
export const anyObject: Decoder<JsonObject> = readObject;

/** Accepts an array of at most `maxItems`, without validating its items. */
export function anyList(maxItems: number): Decoder<readonly JsonValue[]> {
  return (value, what) => readArray(value, what, maxItems);
}

/** Accepts an array of at most `maxItems`, and decodes each item. */
export function list<T>(item: Decoder<T>, maxItems: number): Decoder<readonly T[]> {
  return (value, what) => readArray(value, what, maxItems).map((one) => item(one, what));
}

/** Like `list`, but returns an empty array for an absent value or `null`. */
export function listOrEmpty<T>(item: Decoder<T>, maxItems: number): Decoder<readonly T[]> {
  const items = list(item, maxItems);
  return (value, what) => items(value ?? [], what);
}

/**
 * Accepts an object, and decodes its fields in order. Unknown and absent fields are omitted from the result. Errors put
 * `prefix` before the field's name.
 */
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

/** Accepts an object, and returns only its decoded field `name`. */
export function field<T>(name: string, decoder: Decoder<T>): Decoder<T> {
  return (value, what) => decoder(readMember(readObject(value, what), name), name);
}

/** Returns `undefined` for an absent value, and decodes any other. `null` does not count as absent. */
export function optional<T>(decoder: Decoder<T>): Decoder<T | undefined> {
  return (value, what) => (value === undefined ? undefined : decoder(value, what));
}

/** Returns `undefined` for an absent or invalid value. An error that is not a `RollcallError` is still thrown. */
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

/** Decodes the value, and then converts the result. */
export function map<T, Result>(decoder: Decoder<T>, convert: (decoded: T) => Result): Decoder<Result> {
  return (value, what) => convert(decoder(value, what));
}

/** Decodes the value, and then requires `isValid` to accept the result. */
export function where<T>(decoder: Decoder<T>, isValid: (decoded: T) => boolean): Decoder<T> {
  return (value, what) => {
    const decoded = decoder(value, what);
    if (!isValid(decoded)) throw malformed(what);
    return decoded;
  };
}

/** Also requires the decoded string or list to be non-empty. */
export function nonEmpty<T extends { readonly length: number }>(decoder: Decoder<T>): Decoder<T> {
  return where(decoder, ({ length }) => length > 0);
}

/** Returns whether the value is an object other than `null` or an array. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Parses the JSON output of another program. Returns `undefined` if it is invalid or not an object. Unlike `parseJson`,
 * it allows fractions and duplicate keys, and never throws.
 */
export function foreignObject(source: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(source);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
