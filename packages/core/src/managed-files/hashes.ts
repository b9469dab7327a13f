/**
 * Finds and replaces the bcrypt, apr1 and SHA-256 hashes of a secret in a "managed file", which is one of the user's
 * own files that the agent keeps up to date, such as an htpasswd file.
 * The hub chooses the values, so a compromised hub could disguise guesses of a password as versions of a secret.
 * Therefore only long values are tested, the passwords of system accounts never are, and the number of comparisons with
 * salted hashes is limited.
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

/**
 * Computes a bcrypt hash. `salt` is the start of a hash, such as `$2a$10$` followed by 22 characters. The function
 * should cache its results.
 */
export type Bcrypt = (value: string, salt: string) => string;

export interface HashSearch {
  readonly bcrypt: Bcrypt;
  /** The names of the settings whose salted hashes are tested first. */
  readonly names: readonly string[];
  /** Whether salted hashes in other settings are tested at all. */
  readonly isOpen: boolean;
}

export interface FoundHash extends Span {
  readonly kind: HashKind;
  /**
   * The value that was hashed. If the hash was recognized from the agent's record of the file, this is the hash itself.
   */
  readonly value: Value;
}

/**
 * Only visible ASCII is hashed. bcrypt repeats a password with a NUL after it, so a long value with NULs could be
 * equivalent to a short password.
 */
const VISIBLE = /^[!-~]+$/;
export const BCRYPT_MAX_BYTES = 72;
const SALT_CHARACTERS = 22;
const CHECKSUM_CHARACTERS = 31;
const APR1_CHARACTERS = 22;
/**
 * Matches a hash, also where Compose doubles each `$` or a shell escapes it. It does not match a hash that is followed
 * by the password aging fields of a shadow file.
 */
export const BCRYPT: RegExp = /\$2[aby][$\\]?\$(0[4-9]|[12]\d)[$\\]?\$[./A-Za-z\d]{53}(?!:\d*:\d*:)/g;
export const APR1: RegExp = /\$apr1[$\\]?\$([./A-Za-z\d]{1,8})[$\\]?\$[./A-Za-z\d]{22}(?![./A-Za-z\d]|:\d*:\d*:)/g;
export const SHA256: RegExp = /(?<![A-Za-z\d])(?:[\da-f]{64}|[\dA-F]{64})(?![A-Za-z\d])/g;
const SYSTEM_PASSWORDS = /\/(?:g?shadow|opasswd)\b[^/]*$/;
/** No other setting name contains parentheses, so the secret itself is never written to the location of a hash. */
const NAME_SUFFIX = ' (hash)';

/** Returns the name under which a setting that contains a hash is recorded. */
export function nameOfHash(name: string): string {
  return name + NAME_SUFFIX;
}

/** Returns whether the name came from `nameOfHash`. */
export function namesHash(name: string): boolean {
  return name.endsWith(NAME_SUFFIX);
}

/** Returns whether the path is a file with the password hashes of system accounts, such as /etc/shadow. */
export function hasSystemPasswords(path: string): boolean {
  return SYSTEM_PASSWORDS.test(path);
}

/**
 * Returns whether the secret is or may be a key. Its hashes must then be left alone, because the hash of a key may
 * itself be another key, whose old value no list of keys would keep.
 */
export function mayBeKey({ isKey, mayEncrypt }: Pick<Assignment, 'isKey' | 'mayEncrypt'>): boolean {
  return isKey === true || mayEncrypt === true;
}

/**
 * Returns whether to look for hashes of this value. It must be long and in visible ASCII, and must not be a login. A
 * login's hash belongs to its server, where the issuer changes it.
 */
export function isHashable({ secret, rest }: Value): boolean {
  return rest === undefined && secret.length >= limits.importedTokenMinCharacters && VISIBLE.test(secret);
}

/**
 * Returns the entry with which the agent's record of a file remembers a hash. The `hash ` label in its digest keeps any
 * release from mistaking the entry for a value of the secret.
 */
export function earlierOfHash(spelled: string): Earlier {
  return { bytes: spelled.length, digest: digestOf(`hash ${spelled}`), user: '', isHash: true };
}

/**
 * Returns, in order of position, the hashes in the text that match one of `values`, or that the file's record lists in
 * `earlier`. A comparison with a salted hash is skipped if it would exceed `limits.bcryptComparisons`, so a hash can be
 * missed.
 */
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

/** Returns the algorithm of a hash that one of the patterns above has matched. */
export function kindOfHash(spelled: string): HashKind {
  return spelled.startsWith('$apr1') ? 'apr1' : spelled.startsWith('$') ? 'bcrypt' : 'sha256';
}

/**
 * Returns how much of the budget one comparison uses: 0 for SHA-256, and 1 for apr1 or for bcrypt up to cost 10. Each
 * higher bcrypt cost doubles it.
 */
export function priceOfHash(spelled: string): number {
  if (kindOfHash(spelled) !== 'bcrypt') return Number(kindOfHash(spelled) === 'apr1');
  return Math.max(1, 2 ** (Number(/\d\d/.exec(spelled)?.[0]) - 10));
}

/**
 * Returns the hash of `secret` in the same form as the existing hash `spelled`. A salted hash keeps its prefix, cost
 * and salt. A version therefore always gets the same bytes, even after a restart or a rollback, without any stored
 * state.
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
