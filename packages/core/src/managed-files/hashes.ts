/**
 * Recognizes and renews the bcrypt, apr1 and SHA-256 hashes of a secret. The hub chooses the values, and could pass off guesses of a
 * password as versions. So only long values count, the passwords of system accounts are never tested, and salted hashes have a budget.
 */
import { hash } from 'node:crypto';
import { limits } from '../limits.ts';
import type { Assignment } from '../seal/assignment.ts';
import { apr1Checksum } from './apr1.ts';
import { digestOf, type Earlier } from './find-words.ts';
import type { Span } from './layers.ts';
import { settingAt } from './names.ts';
import type { Value } from './value.ts';

export type HashKind = 'bcrypt' | 'apr1' | 'sha256';

/** `salt` is the start of a hash, such as `$2a$10$` with 22 characters. It should remember its results. */
export type Bcrypt = (value: string, salt: string) => string;

export interface HashSearch {
  readonly bcrypt: Bcrypt;
  /** The salted hashes with these names are tested first. */
  readonly names: readonly string[];
  /** Whether those with other names are tested at all. */
  readonly isOpen: boolean;
}

export interface FoundHash extends Span {
  readonly kind: HashKind;
  /** The hash itself, if only the record of the file knows it. */
  readonly value: Value;
}

/** bcrypt repeats a password with a NUL after it, so a long value with NULs could stand for a short password. */
const VISIBLE = /^[!-~]+$/;
export const BCRYPT_MAX_BYTES = 72;
const SALT_CHARACTERS = 22;
const CHECKSUM_CHARACTERS = 31;
const APR1_CHARACTERS = 22;
/** Compose doubles each `$`, and shells escape it. In a shadow file, the fields of password aging follow. */
export const BCRYPT: RegExp = /\$2[aby][$\\]?\$(0[4-9]|[12]\d)[$\\]?\$[./A-Za-z\d]{53}(?!:\d*:\d*:)/g;
export const APR1: RegExp = /\$apr1[$\\]?\$([./A-Za-z\d]{1,8})[$\\]?\$[./A-Za-z\d]{22}(?![./A-Za-z\d]|:\d*:\d*:)/g;
export const SHA256: RegExp = /(?<![A-Za-z\d])(?:[\da-f]{64}|[\dA-F]{64})(?![A-Za-z\d])/g;
const SYSTEM_PASSWORDS = /\/(?:g?shadow|opasswd)\b[^/]*$/;
/** No other name has parentheses, so the place of a hash never gets the value itself. */
const NAME_SUFFIX = ' (hash)';

export function nameOfHash(name: string): string {
  return name + NAME_SUFFIX;
}

export function namesHash(name: string): boolean {
  return name.endsWith(NAME_SUFFIX);
}

export function hasSystemPasswords(path: string): boolean {
  return SYSTEM_PASSWORDS.test(path);
}

/** The hash of a key may be another key, which no list would keep. */
export function mayBeKey({ isKey, mayEncrypt }: Pick<Assignment, 'isKey' | 'mayEncrypt'>): boolean {
  return isKey === true || mayEncrypt === true;
}

/** The server of a login must have its hash, and the issuer changes that. */
export function isHashable({ secret, rest }: Value): boolean {
  return rest === undefined && secret.length >= limits.importedTokenMinCharacters && VISIBLE.test(secret);
}

/** How the record of a file remembers a hash. The label keeps any release from taking it for a value. */
export function earlierOfHash(spelled: string): Earlier {
  return { bytes: spelled.length, digest: digestOf(`hash ${spelled}`), user: '', isHash: true };
}

export function findHashes(
  text: string,
  values: readonly Value[],
  earlier: readonly Earlier[],
  { bcrypt, names, isOpen }: HashSearch,
): FoundHash[] {
  const usable = [...new Map(values.filter(isHashable).map((value) => [value.secret, value])).values()];
  const known = new Set(earlier.flatMap(({ isHash, digest }) => (isHash ? digest : [])));
  const found = new Map<RegExpExecArray, Value>();
  const isNamed = ({ index }: RegExpExecArray): boolean => {
    const setting = nameOfHash(settingAt(text, index));
    return names.some((name) => name.endsWith(setting));
  };
  const salted = [...text.matchAll(BCRYPT), ...text.matchAll(APR1)];
  const tested = [...new Set([...salted.filter(isNamed), ...(isOpen ? salted : [])]), ...text.matchAll(SHA256)];
  for (const match of tested)
    if (known.has(earlierOfHash(match[0]).digest)) found.set(match, { secret: match[0], user: '' });

  let budget: number = limits.bcryptComparisons;
  for (const value of usable)
    for (const match of tested) {
      const [spelled] = match;
      const price = priceOfHash(spelled);
      if (found.has(match) || price > budget) continue;
      budget -= price;
      if (renewHash(spelled, value.secret, bcrypt) === spelled) found.set(match, value);
    }
  return [...found]
    .map(([{ 0: spelled, index: from }, value]): FoundHash => {
      return { from, to: from + spelled.length, kind: kindOfHash(spelled), value };
    })
    .sort((a, b) => a.from - b.from);
}

export function kindOfHash(spelled: string): HashKind {
  return spelled.startsWith('$apr1') ? 'apr1' : spelled.startsWith('$') ? 'bcrypt' : 'sha256';
}

/** How much of the budget one comparison takes. Each further cost of bcrypt doubles the work. */
export function priceOfHash(spelled: string): number {
  if (kindOfHash(spelled) !== 'bcrypt') return Number(kindOfHash(spelled) === 'apr1');
  return Math.max(1, 2 ** (Number(/\d\d/.exec(spelled)?.[0]) - 10));
}

/**
 * A hash of `secret` in the spelling of this one. A salted one keeps its prefix, cost and salt. So each pass, also after a restart
 * or a rollback, gives a version the same bytes, and no state is needed for that.
 */
export function renewHash(spelled: string, secret: string, bcrypt: Bcrypt): string {
  if (!spelled.startsWith('$')) {
    const digest = hash('sha256', secret);
    return /[A-F]/.test(spelled) ? digest.toUpperCase() : digest;
  }
  const [apr1] = spelled.matchAll(APR1);
  if (apr1 !== undefined) return spelled.slice(0, -APR1_CHARACTERS) + apr1Checksum(secret, apr1[1] ?? '');
  const kept = spelled.slice(0, -CHECKSUM_CHARACTERS);
  const salt = `$2a$${/\d\d/.exec(kept)?.[0]}$${kept.slice(-SALT_CHARACTERS)}`;
  return kept + bcrypt(secret.slice(0, BCRYPT_MAX_BYTES), salt).slice(-CHECKSUM_CHARACTERS);
}
