/**
 * Compares the settings of an existing Docker Compose container with those that the Compose files specify now. It
 * separates the differences that a rotation has caused from an operator's edits, so that the agent does not deploy an
 * edit by accident when it recreates the container. A difference is due to a rotation if the two texts are equal once
 * all known secrets, their hashes and their user names are removed.
 */
import { hash } from 'node:crypto';
import { listBase64Values, listUnescaped } from '@rollcall/core/internal/decoders';
import { APR1, BCRYPT, type Earlier, findEarlier, type Value } from '@rollcall/core/internal/managed-files';
import { COPIED, MOUNTED } from './compose-config.ts';

/** Maps a key such as `environment.NAME` or `command.0` to its text. */
type Settings = ReadonlyMap<string, string>;

export interface KnownSecret {
  /** The secret's values by version, including disabled versions. */
  readonly values: ReadonlyMap<number, Value>;
  /**
   * Digests of the values that the secret's file has contained before. The host forgets a destroyed version, for
   * example after a leak, while a container may still use it.
   */
  readonly earlier?: readonly Earlier[] | undefined;
  /** A file contains a password hash of the secret, so any bcrypt or APR1 hash counts as a form of it. */
  readonly hasHash: boolean;
}

export interface Comparison<Secret> {
  /** The secrets for which the container has a different version than the files. */
  readonly outdated: readonly Secret[];
  /** The container's text for each setting that differs only in secrets. */
  readonly formerSettings: Settings;
  /**
   * The path in the container of a `secrets` or `configs` file that differs in more than secrets, if there is one.
   * Compose itself does not detect such an edit.
   */
  readonly editedFile: string | undefined;
}

/** Matches what remains of a list of secrets after they are removed, so that lists of any length compare as equal. */
const EMPTY_LIST = /^[\s,"'[\]]*$/;

/**
 * Compares `wanted` (from the Compose files) with `actual` (from the container). Settings that exist on only one side
 * are ignored.
 */
export function compareSettings<Secret extends KnownSecret>(
  wanted: Settings,
  actual: Settings,
  secrets: readonly Secret[],
): Comparison<Secret> {
  const differing = [...wanted].flatMap(([key, text]) => {
    const former = actual.get(key);
    return former === undefined || former === text ? [] : { key, text, former };
  });
  const known = secrets.map((one) => withEarlier(one, actual));
  const remainderOf = (text: string): string => withoutSecrets(text, known).replace(EMPTY_LIST, '');
  const { rotated = [], edited = [] } = Object.groupBy(differing, ({ text, former }) =>
    remainderOf(text) === remainderOf(former) ? 'rotated' : 'edited',
  );
  const secretsTextOf = (text: string, at: number): string => listParts(text, known.slice(at, at + 1)).join('\0');
  return {
    outdated: secrets.filter((_, at) =>
      differing.some(({ text, former }) => secretsTextOf(text, at) !== secretsTextOf(former, at)),
    ),
    formerSettings: new Map(rotated.map(({ key, former }) => [key, former])),
    editedFile: edited.find(({ key }) => key.startsWith(COPIED) || key.startsWith(MOUNTED))?.key.replace(/^\w+\./, ''),
  };
}

/** Returns the secret with the earlier values that occur in `settings` added, under negative version numbers. */
function withEarlier({ values, earlier = [], hasHash }: KnownSecret, settings: Settings): KnownSecret {
  const found = [...findEarlier(Buffer.from(`\n${[...settings.values()].join('\n')}\n`), earlier)];
  return { hasHash, values: new Map([...values, ...found.map(({ value }, at) => [-1 - at, value] as const)]) };
}

/** Returns the versions whose token or password occurs in any setting. A matching user name alone does not count. */
export function versionsIn(settings: Settings, { values }: Pick<KnownSecret, 'values'>): number[] {
  return [...values].flatMap(([version, { secret }]) => {
    const only = [{ values: new Map([[version, { secret, user: '' }]]), hasHash: false }];
    return [...settings.values()].some((text) => listParts(text, only).length > 0) ? version : [];
  });
}

/**
 * Returns whether a setting contains the user name of `version`. Also returns true if that version has no user name, or
 * if all versions have the same one.
 */
export function hasUser(settings: Settings, { values }: Pick<KnownSecret, 'values'>, version = 0): boolean {
  const { user = '' } = values.get(version) ?? {};
  if (user === '' || [...values.values()].every((one) => one.user === user)) return true;
  const only = [{ values: new Map([[version, { secret: user, user }]]), hasHash: false }];
  const whole = patternOf([{ values: new Map([[version, { secret: '', user }]]), hasHash: false }]);
  return [...settings.values()].some((text) => decode(text, only).search(whole) >= 0);
}

function withoutSecrets(text: string, secrets: readonly KnownSecret[]): string {
  return decode(text, secrets).replaceAll(patternOf(secrets), '');
}

/** Returns each occurrence of a secret, of its hash or of its user name in the text. */
function listParts(text: string, secrets: readonly KnownSecret[]): string[] {
  return decode(text, secrets).match(patternOf(secrets)) ?? [];
}

/** Undoes escaping and base64 encoding in the text, but only where that reveals a secret. */
function decode(text: string, secrets: readonly KnownSecret[]): string {
  const words = secrets.flatMap(({ values }) => [...values.values()].map(({ secret }) => secret));
  const reveals = (encoded: string, plain: string): boolean =>
    words.some((word) => plain.includes(word) && !encoded.includes(word));
  const unescaped = listUnescaped(text).find((form) => reveals(text, form.text))?.text ?? text;
  return listBase64Values(unescaped)
    .filter(({ from, to, bytes }) => reveals(unescaped.slice(from, to), bytes.toString()))
    .reduceRight((whole, { from, to, bytes }) => whole.slice(0, from) + bytes.toString() + whole.slice(to), unescaped);
}

/** Returns a pattern that matches each value, its SHA-256 digest, password hashes, and user names as whole words. */
function patternOf(secrets: readonly KnownSecret[]): RegExp {
  const values = secrets.flatMap((one) => [...one.values.values()]);
  const longestFirst = (words: string[]): string[] =>
    [...new Set(words.filter(Boolean))]
      .sort((a, b) => b.length - a.length)
      .map((word) => word.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  const digests = values.map(({ secret }) => hash('sha256', secret));
  const hashes = secrets.some(({ hasHash }) => hasHash) ? [BCRYPT.source, APR1.source] : [];
  const forms = [
    ...hashes,
    ...longestFirst([...values.map(({ secret }) => secret), ...digests, ...digests.map((one) => one.toUpperCase())]),
    ...longestFirst(values.map(({ user }) => user)).map((user) => `(?<![\\w-])${user}(?![\\w-])`),
  ];
  return new RegExp(forms.join('|') || '(?!)', 'g');
}
