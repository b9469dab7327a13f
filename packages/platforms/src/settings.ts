/**
 * The building blocks with which a provider (a type of store or issuer) declares its settings in the agent's
 * configuration file. A `ConfigKind` validates one value, and an `ItemTable` has one row for each key of a list entry.
 * The tables in `packages/protocol/src/config` are built from the same types.
 */
import { limits } from '@rollcall/core/limits';

/** A type of configuration value, with its parser and its error message. */
export interface ConfigKind<Value> {
  /** Returns the parsed value, or `undefined` if the value is invalid. */
  readonly parse: (value: unknown) => Value | undefined;
  /** The error message: "must be …". */
  readonly accepts: string;
  /** Makes an empty list or mapping in a file count as an absent key, for a kind whose `parse` rejects empty ones. */
  readonly isAbsentIfEmpty?: true;
}

/** One row of a table: the definition of a key in a list entry. */
export interface ItemKey<Value = unknown> {
  /** The key as written in the YAML file. */
  readonly key: string;
  readonly kind: ConfigKind<Value>;
  /** The description of the key in the example file. */
  readonly about: string;
  /** A value for the example file. */
  readonly example: string;
  readonly isRequired?: true;
  /** Makes the key required unless the entry sets the row with this name. */
  readonly isRequiredWithout?: string;
  /** Makes the example file show the key commented out, because it conflicts with another key. */
  readonly isAlternative?: true;
}

/** The rows for a list entry, by the name of the property that receives each value. */
export type ItemTable = Readonly<Record<string, ItemKey>>;

type RequiredNames<Table extends ItemTable> = {
  [Name in keyof Table]: Table[Name] extends { readonly isRequired: true } ? Name : never;
}[keyof Table];
type ValueOf<Row> = Row extends ItemKey<infer Value> ? Value : never;

/** The configured values of one item, keyed like its table. */
export type ItemOf<Table extends ItemTable> = {
  readonly [Name in RequiredNames<Table>]: ValueOf<Table[Name]>;
} & { readonly [Name in Exclude<keyof Table, RequiredNames<Table>>]?: ValueOf<Table[Name]> };

export interface SettingProblem<Name = string> {
  /** The row's name in its table. */
  readonly name: Name;
  readonly problem: string;
}

/** One table with the rows of all these providers. */
export type SettingsOf<Provider> = (
  Provider extends { readonly settings: infer Table }
    ? (table: Table) => void
    : never
) extends (all: infer All) => void
  ? All
  : never;

/** Merges the providers' settings into one table. Providers with a setting in common must use the same row for it. */
export function settingsOf<Provider extends { readonly settings: ItemTable }>(
  providers: readonly Provider[],
): SettingsOf<Provider> {
  return Object.assign({}, ...providers.map(({ settings }) => settings));
}

/** Returns a problem for each setting in `item` that belongs only to providers other than `chosen`. */
export function foreignSettings<Provider extends { readonly settings: ItemTable }>(
  item: object,
  chosen: Provider | undefined,
  providers: readonly Provider[],
  nameOf: (provider: Provider) => string,
): SettingProblem[] {
  return Object.keys(item).flatMap((name) => {
    const owners = providers.filter(({ settings }) => name in settings);
    return owners.length === 0 || owners.some((one) => one === chosen)
      ? []
      : { name, problem: `requires ${joinWords(owners.map(nameOf), 'or')}` };
  });
}

/** Joins words as in `a, b and c` or `a, b or c`. */
export function joinWords(words: readonly string[], last: 'and' | 'or'): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} ${last} ${words.at(-1)}`;
}

/** Returns a kind for strings that pass `isValid`. `accepts` is its error message. */
export function text(accepts: string, isValid: (value: string) => boolean): ConfigKind<string> {
  return { accepts, parse: (value) => (typeof value === 'string' && isValid(value) ? value : undefined) };
}

/** A boolean. It also accepts YAML 1.1's `yes`, `no`, `on` and `off`, which users of Ansible and Helm often write. */
export const trueOrFalse: ConfigKind<boolean> = {
  parse: (value) => {
    const word = typeof value === 'boolean' || typeof value === 'string' ? String(value).toLowerCase() : '';
    if (['true', 'yes', 'on'].includes(word)) return true;
    return ['false', 'no', 'off'].includes(word) ? false : undefined;
  },
  accepts: 'must be true or false',
};

export const absolutePath: ConfigKind<string> = {
  parse: (value) => (isPlainPath(value) ? value : undefined),
  accepts: 'must be an absolute path without . or .. or a trailing slash',
};

export const command: ConfigKind<readonly string[]> = {
  parse: (value) => (isCommand(value) ? value : undefined),
  accepts: `must be a list of strings (at most ${limits.tokenFileCommandArguments}), starting with the absolute path of the program; no shell is used`,
};

/**
 * Splits a string into trimmed, non-empty items, by default at commas and line breaks, so that any list can be written
 * on one line. Returns other values unchanged.
 */
export function listItems(value: unknown, separator: RegExp = /[,\n]/): unknown {
  if (typeof value !== 'string') return value;
  return value
    .split(separator)
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

export const MAX_NAMES = 256;

/**
 * Parses a list of names that match `pattern`, and removes duplicates. Returns `undefined` if a name is invalid, or if
 * there are more than `MAX_NAMES`.
 */
export function namesOf(value: unknown, pattern: RegExp): readonly string[] | undefined {
  const all = listItems(value);
  const isName = (one: unknown): one is string => typeof one === 'string' && pattern.test(one);
  return Array.isArray(all) && all.length <= MAX_NAMES && all.every(isName) ? [...new Set(all)] : undefined;
}

/** Returns whether `value` is an absolute path within the length limit, with no empty, `.` or `..` component. */
export function isPlainPath(value: unknown): value is string {
  if (typeof value !== 'string' || value.length > limits.tokenFilePathCharacters || !/^\/[^\0\n]+$/.test(value))
    return false;
  return value
    .slice(1)
    .split('/')
    .every((part) => part !== '' && part !== '.' && part !== '..');
}

function isCommand(value: unknown): value is readonly string[] {
  if (!Array.isArray(value) || value.length > limits.tokenFileCommandArguments) return false;
  const isText = (part: unknown) =>
    typeof part === 'string' && part.length <= limits.tokenFileArgumentCharacters && !part.includes('\0');
  return value.every(isText) && isPlainPath(value[0]);
}
