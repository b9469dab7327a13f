/** Tells what a rotation has changed in a service's settings from what a person has. */
import { hash } from 'node:crypto';
import { listBase64Values, listUnescaped } from '@rollcall/core/internal/decoders';
import { APR1, BCRYPT, type Earlier, findEarlier, type Value } from '@rollcall/core/internal/managed-files';
import { COPIED, MOUNTED } from './compose-config.ts';

type Settings = ReadonlyMap<string, string>;

export interface KnownSecret {
  /** By version, the disabled ones too. */
  readonly values: ReadonlyMap<number, Value>;
  /** What its file has had. The host forgets a destroyed version, as after a leak, while a container may still have it. */
  readonly earlier?: readonly Earlier[] | undefined;
  /** A file has a hash of it. */
  readonly hasHash: boolean;
}

export interface Comparison<Secret> {
  /** The secrets of which the container has another version than the files. */
  readonly outdated: readonly Secret[];
  /** The container's side of each setting that differs only in secrets. */
  readonly formerSettings: Settings;
  /** A file of `secrets` or `configs` differs in more than secrets. Compose itself does not notice that. */
  readonly editedFile: string | undefined;
}

/** What remains of a list of keys, however long it is. */
const LIST = /^[\s,"'[\]]*$/;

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
  const shapeOf = (text: string): string => withoutSecrets(text, known).replace(LIST, '');
  const { rotated = [], edited = [] } = Object.groupBy(differing, ({ text, former }) =>
    shapeOf(text) === shapeOf(former) ? 'rotated' : 'edited',
  );
  const partsOf = (text: string, at: number): string => listParts(text, known.slice(at, at + 1)).join('\0');
  return {
    outdated: secrets.filter((_, at) =>
      differing.some(({ text, former }) => partsOf(text, at) !== partsOf(former, at)),
    ),
    formerSettings: new Map(rotated.map(({ key, former }) => [key, former])),
    editedFile: edited.find(({ key }) => key.startsWith(COPIED) || key.startsWith(MOUNTED))?.key.replace(/^\w+\./, ''),
  };
}

function withEarlier({ values, earlier = [], hasHash }: KnownSecret, settings: Settings): KnownSecret {
  const found = [...findEarlier(Buffer.from(`\n${[...settings.values()].join('\n')}\n`), earlier)];
  return { hasHash, values: new Map([...values, ...found.map(({ value }, at) => [-1 - at, value] as const)]) };
}

/** The versions whose secret part is in a setting. */
export function versionsIn(settings: Settings, { values }: Pick<KnownSecret, 'values'>): number[] {
  return [...values].flatMap(([version, { secret }]) => {
    const only = [{ values: new Map([[version, { secret, user: '' }]]), hasHash: false }];
    return [...settings.values()].some((text) => listParts(text, only).length > 0) ? version : [];
  });
}

/** Whether a setting has the user of this version, if the versions differ in that. */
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

function listParts(text: string, secrets: readonly KnownSecret[]): string[] {
  return decode(text, secrets).match(patternOf(secrets)) ?? [];
}

/** Undoes the encodings in which a managed file can have a secret, but only where that reveals one. */
function decode(text: string, secrets: readonly KnownSecret[]): string {
  const words = secrets.flatMap(({ values }) => [...values.values()].map(({ secret }) => secret));
  const reveals = (encoded: string, plain: string): boolean =>
    words.some((word) => plain.includes(word) && !encoded.includes(word));
  const unescaped = listUnescaped(text).find((form) => reveals(text, form.text))?.text ?? text;
  return listBase64Values(unescaped)
    .filter(({ from, to, bytes }) => reveals(unescaped.slice(from, to), bytes.toString()))
    .reduceRight((whole, { from, to, bytes }) => whole.slice(0, from) + bytes.toString() + whole.slice(to), unescaped);
}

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
