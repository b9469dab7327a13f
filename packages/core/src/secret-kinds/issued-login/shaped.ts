/**
 * Encodes and decodes shaped values. A shaped value is a stored credential that records the form in which it was
 * imported (a URL, environment variables or JSON), so that programs receive later versions in the same form. Its fields
 * are called members.
 *
 * The value also records which member is the secret, so it always decodes the same way, whichever member a later import
 * would choose. Agents older than 0.4 do not know this encoding, and would treat the whole value as a token.
 */
import * as decode from '../../decode.ts';
import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { type LoginUrl, parseLoginUrl, type System, systems } from './login-url.ts';

export type Members = Readonly<Record<string, string>>;

const shapes = ['url', 'variables', 'json'] as const;

export interface Shape {
  readonly shape: (typeof shapes)[number];
  /** The name of the member that is the secret, or that is a URL which contains the secret. */
  readonly secret: string;
  readonly system?: System | undefined;
  /**
   * The members as JSON. Imported JSON keeps its exact text, so that an agent can recognize it in the secret store that
   * it came from.
   */
  readonly json: string;
}

export interface Shaped extends Shape {
  readonly members: Members;
}

/** The member name for a URL that was imported without a variable name. */
export const UNNAMED = 'url';
export const MEMBER_NAME: RegExp = /^[A-Za-z][\w.-]{0,63}$/;

const START = '{"rollcallShape":';
const MOST_MEMBERS = 32;
/** In valid JSON without arrays, each match is either a name with its value, or the name of a nested object. */
const MEMBER = /("(?:[^"\\]|\\.)*")(\s*:\s*)("(?:[^"\\]|\\.)*"|[\w.+-]+)?/g;

/**
 * Returns the value to store, as JSON in visible ASCII. Throws `credential_malformed` if the members are invalid, the
 * secret is missing or empty, a `url` is not a single URL with a password, two members would become the same
 * environment variable, or the value is too long.
 */
export function encodeShaped({ shape, secret, system, json }: Shape): string {
  const members = membersOf(json);
  const names = Object.keys(members);
  if (!names.includes(secret) || members[secret] === '') throw malformed('its secret field is missing or empty');
  const isInvalidUrl = shape === 'url' && (names.length > 1 || urlWithPassword(members[secret]) === undefined);
  if (isInvalidUrl) throw malformed('it must be a URL with a password');
  if (new Set(names.map((name) => variableFor(shape, name))).size < names.length)
    throw malformed('two of its fields would become the same environment variable');
  const value = toVisibleJson({ rollcallShape: shape, secret, system, json });
  if (value.length > limits.importedTokenMaxCharacters) throw malformed('it is too long');
  return value;
}

/** Decodes a shaped value. Returns `undefined` for any text that is not exactly what `encodeShaped` produces. */
export function shapedOf(value: string): Shaped | undefined {
  if (!value.startsWith(START)) return undefined;
  try {
    const { rollcallShape: shape, ...rest } = JSON.parse(value) as Shape & { rollcallShape: Shape['shape'] };
    const found = { ...rest, shape };
    const isKnown = shapes.includes(shape) && (found.system === undefined || systems.includes(found.system));
    return isKnown && encodeShaped(found) === value ? { ...found, members: membersOf(found.json) } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the members of a flat JSON object as strings, with `null` as the empty string. The object may be the only
 * member of an outer object, as in `{"AccessKey": {…}}`. Throws `credential_malformed` for other nesting, more than 32
 * members, duplicate or invalid names, and control characters.
 */
export function membersOf(json: string): Members {
  if (json.length > limits.importedTokenMaxCharacters) throw malformed('it is too long');
  const outer = Object.values(parseObject(json));
  const values = outer.length === 1 && decode.isObject(outer[0]) ? Object.values(outer[0]) : outer;
  if (values.length > MOST_MEMBERS) throw malformed(`it has more than ${MOST_MEMBERS} fields`);
  if (values.some((one) => typeof one === 'object' && one !== null))
    throw malformed('a field cannot be a list or an object');
  const entries = [...json.matchAll(MEMBER)].flatMap(([, name = '', , written]) =>
    written === undefined ? [] : [[textOf(name), textOf(written)] as const],
  );
  if (entries.length !== values.length) throw malformed('two fields have the same name');
  for (const [name, text] of entries) {
    if (!MEMBER_NAME.test(name))
      throw malformed('a field name must start with a letter, and have only letters, digits and _.-');
    if (/\p{Cc}|\p{Cs}/u.test(text)) throw malformed('a field cannot have control characters');
  }
  return Object.fromEntries(entries);
}

/**
 * Returns the encoded value with the given members replaced, and the rest of its JSON text unchanged. A number or
 * boolean stays unquoted if its replacement is also a number or boolean. Throws `credential_malformed`.
 */
export function withMembers(shaped: Shape, members: Members): string {
  const json = shaped.json.replaceAll(MEMBER, (whole, name: string, colon: string, written?: string) => {
    const next = members[textOf(name)];
    if (written === undefined || next === undefined || next === textOf(written)) return whole;
    const isBare = !/^["n]/.test(written) && /^(?:true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?)$/.test(next);
    return name + colon + (isBare ? next : JSON.stringify(next));
  });
  return encodeShaped({ ...shaped, json });
}

/** Returns the environment variable for a member. `.` and `-` become `_`, and JSON names become upper case. */
export function variableFor(shape: Shape['shape'], name: string): string {
  return (shape === 'json' ? name.toUpperCase() : name).replaceAll(/[.-]/g, '_');
}

/** Returns the parsed URL, or `undefined` if the text is not a URL that contains a password. */
export function urlWithPassword(text = ''): LoginUrl | undefined {
  const url = parseLoginUrl(text);
  return url?.login.password ? url : undefined;
}

/** Returns the password if the text is a URL that contains one, and otherwise the whole text. */
export function secretIn(text = ''): string {
  return urlWithPassword(text)?.login.password ?? text;
}

/** Serializes to JSON in visible ASCII, by escaping every other character, including the space. */
export function toVisibleJson(value: object): string {
  return JSON.stringify(value).replaceAll(
    /[^\x21-\x7e]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Returns a `credential_malformed` error with this explanation. */
export function malformed(cause: string): RollcallError {
  return new RollcallError('credential_malformed', { cause });
}

function textOf(written: string): string {
  if (written === 'null') return '';
  return written.startsWith('"') ? (JSON.parse(written) as string) : written.replace(/\.0+$/, '');
}

function parseObject(json: string): object {
  let parsed: unknown;
  try {
    parsed = JSON.parse(json);
  } catch {
    throw malformed('invalid JSON');
  }
  if (!decode.isObject(parsed)) throw malformed('it must be a string or an object');
  return parsed;
}
