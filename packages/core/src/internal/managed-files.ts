/** Replaces a secret in a text that belongs to someone else: a managed file, or the variables of a program. */
export * from '../managed-files/choose-holding.ts';
export { concealDigest, tagOf } from '../managed-files/conceal-digest.ts';
export * from '../managed-files/copies.ts';
export * from '../managed-files/data-files.ts';
export * from '../managed-files/doubts.ts';
export * from '../managed-files/file-kind.ts';
export { isPgpassOnly } from '../managed-files/find-harm.ts';
export { digestOf, type Earlier, findEarlier, isDistinct } from '../managed-files/find-words.ts';
export {
  APR1,
  BCRYPT,
  type Bcrypt,
  type HashKind,
  type HashSearch,
  hasSystemPasswords,
  isHashable,
  kindOfHash,
  mayBeKey,
  nameOfHash,
  namesHash,
  priceOfHash,
  renewHash,
  SHA256,
} from '../managed-files/hashes.ts';
export * from '../managed-files/lost-keys.ts';
export * from '../managed-files/pair-login.ts';
export * from '../managed-files/places.ts';
export * from '../managed-files/rewrite.ts';
export * from '../managed-files/secondary.ts';
export * from '../managed-files/shared-file.ts';
export type { Sought } from '../managed-files/slots.ts';
export type { Escapes } from '../managed-files/spelling.ts';
export { hasOnlyUsers, namesUser } from '../managed-files/user-places.ts';
export * from '../managed-files/value.ts';
