/** How programs get the other accepted version of a key, with which they only verify or decrypt. */

const formats = {
  comma: (keys: readonly string[]): string => keys.join(','),
  space: (keys: readonly string[]): string => keys.join(' '),
  json: (keys: readonly string[]): string => JSON.stringify(keys),
};

export interface KeyList {
  /** Without it, the variable of the key itself has the whole list. */
  readonly variable?: string;
  readonly format: keyof typeof formats;
}

/** The hub chooses this name for programs that already run, so it must not be able to name BASH_ENV or LD_PRELOAD. */
const NAMES_KEYS = /(?:key|secret)s?(?:_|$)/i;

/** Reads `FORMAT` or `VARIABLE=FORMAT`. Returns `undefined` for any other text. */
export function parseKeyList(text: string): KeyList | undefined {
  const [, variable, name = ''] = /^(?:([A-Za-z_]\w{0,63})=)?(\w+)$/.exec(text) ?? [];
  if (!Object.hasOwn(formats, name)) return undefined;
  const format = name as KeyList['format'];
  if (variable === undefined) return { format };
  return NAMES_KEYS.test(variable) ? { variable, format } : undefined;
}

export function formatKeyList({ variable, format }: KeyList): string {
  return variable === undefined ? format : `${variable}=${format}`;
}

/** The keys in the value of a list's variable. Words for an empty list are none, because anyone could sign with them. */
export function splitKeys({ format }: KeyList, text: string): string[] {
  const keys = format === 'json' ? parseJsonKeys(text) : text.split(format === 'comma' ? ',' : /\s/);
  return keys.filter((key) => !/^\s*(?:null|none|false|empty|\[\])?\s*$/i.test(key));
}

function parseJsonKeys(text: string): string[] {
  try {
    return [JSON.parse(text) as unknown].flat().filter((key) => typeof key === 'string');
  } catch {
    return [];
  }
}

/** `key` is the one to sign or encrypt with, and `own` is its variable. */
export function keyVariables(
  { variable, format }: KeyList,
  own: string,
  key: string,
  others: readonly string[],
): (readonly [name: string, value: string])[] {
  if (variable === undefined || variable === own) return [[own, formats[format]([key, ...others])]];
  // A program that splits an empty text gets an empty key, with which anyone can sign. So the list repeats the key instead.
  return [
    [own, key],
    [variable, formats[format](others.length === 0 ? [key] : others)],
  ];
}
