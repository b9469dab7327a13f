/** How a provider describes its settings. The tables in `protocol/config` build on this. */
import { limits } from '@rollcall/core/limits';

export interface ConfigKind<Value> {
  /** Returns `undefined` for an invalid value. */
  readonly parse: (value: unknown) => Value | undefined;
  /** The error message: "must be …". */
  readonly accepts: string;
  /** For a list or mapping that `parse` refuses without entries: an empty one in a file counts as absent. */
  readonly isAbsentIfEmpty?: true;
}

export interface ItemKey<Value = unknown> {
  readonly key: string;
  readonly kind: ConfigKind<Value>;
  readonly about: string;
  /** A value for the example file. */
  readonly example: string;
  readonly isRequired?: true;
  /** Required unless the item has the row with this name. */
  readonly isRequiredWithout?: string;
  /** Conflicts with another key, so the example file comments it out. */
  readonly isAlternative?: true;
}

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

/** Providers that have a setting in common must share its row. */
export function settingsOf<Provider extends { readonly settings: ItemTable }>(
  providers: readonly Provider[],
): SettingsOf<Provider> {
  return Object.assign({}, ...providers.map(({ settings }) => settings));
}

/** The settings in `item` that only other providers than `chosen` have. */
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

export function joinWords(words: readonly string[], last: 'and' | 'or'): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} ${last} ${words.at(-1)}`;
}

export function text(accepts: string, isValid: (value: string) => boolean): ConfigKind<string> {
  return { accepts, parse: (value) => (typeof value === 'string' && isValid(value) ? value : undefined) };
}

/** Also takes the words of YAML 1.1, which users of Ansible and Helm write. */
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

/** Splits text at its commas, so that every list can be written on one line. Other values are returned unchanged. */
export function listItems(value: unknown, separator: RegExp = /[,\n]/): unknown {
  if (typeof value !== 'string') return value;
  return value
    .split(separator)
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

export const MAX_NAMES = 256;

export function namesOf(value: unknown, pattern: RegExp): readonly string[] | undefined {
  const all = listItems(value);
  const isName = (one: unknown): one is string => typeof one === 'string' && pattern.test(one);
  return Array.isArray(all) && all.length <= MAX_NAMES && all.every(isName) ? [...new Set(all)] : undefined;
}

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
