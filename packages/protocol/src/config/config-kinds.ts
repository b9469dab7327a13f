/**
 * The common types ("kinds") of values in the configuration of the hub and the agent. Each kind has a `parse` function,
 * which returns `undefined` for an invalid value, and the error message `accepts` for that case.
 */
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

/** A duration with a unit, parsed into milliseconds. Zero is allowed. */
export const durationOrZero: FlagKind<number> = {
  parse: (value) => (typeof value === 'string' ? orUndefined(() => parseDuration(value)) : undefined),
  accepts: 'must be a duration with a unit: 500ms, 10s, 5m, 24h, 7d',
  placeholder: 'duration',
};

/** A duration with a unit, parsed into milliseconds. Zero is invalid. */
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

/**
 * Matches what separates paths in a string: a colon as in PATH, a line break, or a comma, semicolon or space between
 * two paths. A comma or space inside a file name is not a separator.
 */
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

/** Returns a kind that accepts exactly these words. */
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

/** Returns whether `text` is a PostgreSQL URL without a password. The URL appears in errors and process listings. */
function isDatabaseUrl(text: string): boolean {
  const parameters = [...new URLSearchParams(text.split('?')[1]).keys()];
  return DATABASE.test(text) && !parameters.some((name) => /password/i.test(name));
}

/** Allows at most one `@`, and no colon before it, because that colon would start a password. */
const DATABASE = /^postgres(?:ql)?:\/\/(?:[^\s:@/?#]+@)?[^\s@]*$/;

function orUndefined<Value>(parse: () => Value): Value | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

/** The highest valid user or group id. chown treats 2^32 - 1 as "unchanged". */
const HIGHEST_ID = 4_294_967_294;

/** A Unix user or group, given by name or numeric id. The result is always a string. */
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
