/** Types of configuration values, each with a parser and an error message. */
import { isHostId, withoutRootDot } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { parseDuration } from '@rollcall/core/time';
import {
  absolutePath,
  type ConfigKind,
  isPlainPath,
  listItems,
  trueOrFalse,
} from '@rollcall/platforms/internal/settings';

export { absolutePath, type ConfigKind, isPlainPath, listItems, trueOrFalse };

/** A kind whose values can also be given by a flag. */
export interface FlagKind<Value> extends ConfigKind<Value> {
  /** Shown in help text, as in `<file>`. */
  readonly placeholder: string;
  /** The allowed values of an enum. */
  readonly words?: readonly string[];
}

/** Parses a duration with a unit into milliseconds. */
export const durationOrZero: FlagKind<number> = {
  parse: (value) => (typeof value === 'string' ? orUndefined(() => parseDuration(value)) : undefined),
  accepts: 'must be a duration with a unit: 500ms, 10s, 5m, 24h, 7d',
  placeholder: 'duration',
};

export const duration: FlagKind<number> = {
  ...durationOrZero,
  parse: (value) => durationOrZero.parse(value) || undefined,
};

export const path: FlagKind<string> = {
  parse: (value) => (typeof value === 'string' && value !== '' && !value.includes('\0') ? value : undefined),
  accepts: 'must be the path of a file or directory',
  placeholder: 'file',
};

export const directory: FlagKind<string> = { ...path, placeholder: 'dir' };

/** Colons as in PATH, and commas or spaces between paths. A comma or a space inside a name separates nothing. */
const BETWEEN_PATHS = /[:\n]|[,;](?=[\s/]|$)|\s(?=\/)/;

export const paths: FlagKind<readonly string[]> = {
  parse: (value) => {
    const all = listItems(value, BETWEEN_PATHS);
    return Array.isArray(all) && all.every(isAbsolutePath) ? all : undefined;
  },
  accepts: 'must be a list of absolute paths',
  placeholder: 'paths',
};

function isAbsolutePath(value: unknown): value is string {
  return typeof value === 'string' && value.startsWith('/') && !value.includes('\0');
}

export const address: FlagKind<string> = {
  parse: (value) => (typeof value === 'string' && ADDRESS.test(value) ? value : undefined),
  accepts: 'must be HOST:PORT, for example 0.0.0.0:7443',
  placeholder: 'host:port',
};

export const hubAddresses: FlagKind<readonly string[]> = {
  parse: (value) => {
    const all = listItems(value, /[,\s]/);
    if (!Array.isArray(all) || all.length === 0 || !all.every(isHubAddress)) return undefined;
    return all.length <= limits.hubAddresses && all.join('').length <= limits.hubAddressListCharacters
      ? all
      : undefined;
  },
  accepts: `must be a hub URL, https://HOST:PORT, or a list of up to ${limits.hubAddresses} with ${limits.hubAddressListCharacters} characters in total`,
  placeholder: 'urls',
};

function isHubAddress(value: unknown): value is string {
  return typeof value === 'string' && HUB.test(value) && URL.canParse(value);
}

export const databaseUrl: FlagKind<string> = {
  parse: (value) => (typeof value === 'string' && isDatabaseUrl(value) ? value : undefined),
  accepts: 'must be postgres://USER@HOST/DATABASE, with the password in database_password_file and not in the URL',
  placeholder: 'url',
};

export const host: FlagKind<string> = {
  parse: (value) => (typeof value === 'string' && isHostId(withoutRootDot(value)) ? withoutRootDot(value) : undefined),
  accepts: 'must be a host id: 1 to 128 characters of A-Z a-z 0-9 . _ -, starting and ending with a letter or digit',
  placeholder: 'id',
};

export const positive: FlagKind<number> = {
  parse: (value) => (typeof value === 'number' && Number.isSafeInteger(value) && value >= 1 ? value : undefined),
  accepts: 'must be a positive integer',
  placeholder: 'n',
};

export function oneOf<Word extends string>(...words: readonly Word[]): FlagKind<Word> {
  return {
    parse: (value) => words.find((word) => word === value),
    accepts: `must be one of ${words.join(', ')}`,
    placeholder: 'word',
    words,
  };
}

export const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof logLevels)[number];

const ADDRESS = /^(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]{1,253}):[0-9]{1,5}$/;
const HUB = /^https:\/\/(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]{1,253})(?::[0-9]{1,5})?\/?$/;

/** The URL appears in errors and process listings, so it must not contain a password. */
function isDatabaseUrl(text: string): boolean {
  const parameters = [...new URLSearchParams(text.split('?')[1]).keys()];
  return DATABASE.test(text) && !parameters.some((name) => /password/i.test(name));
}

/** A colon before the only `@` would begin a password. */
const DATABASE = /^postgres(?:ql)?:\/\/(?:[^\s:@/?#]+@)?[^\s@]*$/;

function orUndefined<Value>(parse: () => Value): Value | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

/** chown treats 2^32 - 1 as "unchanged". */
const HIGHEST_ID = 4_294_967_294;

export const accountKind: ConfigKind<string> = {
  parse: (value) => {
    const text = typeof value === 'number' ? String(value) : value;
    if (typeof text !== 'string') return undefined;
    if (/^(?:0|[1-9]\d{0,9})$/.test(text)) return Number(text) <= HIGHEST_ID ? text : undefined;
    return /^[A-Za-z_][A-Za-z0-9_.-]{0,63}\$?$/.test(text) ? text : undefined;
  },
  accepts: 'must be a user or group name, or a numeric id',
};

export const socketPath: ConfigKind<string> = {
  parse: (value) => (isPlainPath(value) && Buffer.byteLength(value) <= limits.unixSocketPathBytes ? value : undefined),
  accepts: `must be an absolute path of at most ${limits.unixSocketPathBytes} bytes, without . or .. or a trailing slash`,
};
