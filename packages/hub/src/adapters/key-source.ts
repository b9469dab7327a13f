/**
 * Reads and writes the file with the key-encryption key (KEK), which encrypts the secrets in the hub's database. The
 * file contains either the key itself, or the key wrapped (encrypted) by a KMS. The KMS can be an external command.
 */

import { closeSync, fstatSync, openSync, readFileSync, statSync } from 'node:fs';
import { decodeBase64url, encodeBase64url, equalBytes, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseTokenFile, SecretBytes } from '@rollcall/core/keys';
import { readSecretFile } from './files.ts';
import { giveFile } from './foreign-links.ts';
import { replaceFile } from './large-files.ts';
import { decodeWrappedKek, encodeWrappedKek, unwrapKek, type WrappedKek } from './wrapped-kek.ts';

export interface KeyFile {
  readonly kek: SecretBytes<'kek'>;
  /** Absent if the file contains the key itself. */
  readonly wrapped?: WrappedKek | undefined;
}

/** The length of a hub's initial key. A key from `hub rotate-kek` has twice as many bytes. */
const KEK_BYTES = 32;

/**
 * Returns the key in a key file, unwrapped by the KMS if needed. That can be slow, so never call it in a transaction.
 * Throws `kek_unreadable`, `kms_unavailable`, `kms_refused` or, unless `ignoreMode` is set, `kek_loose_mode` if other
 * users have access to the file.
 */
export async function readKeyFile(file: string, { ignoreMode } = { ignoreMode: false }): Promise<KeyFile> {
  const bytes = readSecretFile(file, 'kek_unreadable', ignoreMode ? undefined : 'kek_loose_mode');
  const wrapped = decodeWrappedKek(bytes);
  if (wrapped === undefined) return { kek: parseKek(file, bytes) };
  if (wrapped.kms.startsWith('command:')) assertMayRun(file, bytes);
  return { kek: await unwrapKek(wrapped), wrapped };
}

/**
 * Returns the wrapped key in a key file, or `undefined` if the file does not contain one. It does not contact the KMS
 * or check the file's mode. Throws `kek_unreadable`.
 */
export function readWrappedKek(file: string): WrappedKek | undefined {
  return decodeWrappedKek(readSecretFile(file, 'kek_unreadable', undefined));
}

/** Returns the content of a key file: the wrapped key if there is one, and otherwise the key itself. */
export function encodeKeyFile({ kek, wrapped }: KeyFile): Uint8Array {
  return wrapped === undefined ? encodeKek(kek) : encodeWrappedKek(wrapped);
}

/**
 * For a key file that specifies a command as its KMS, throws `kek_unreadable` unless the file belongs to root or the
 * current user, and nobody else can write it. Whoever can write the file chooses the program, and root, which takes
 * backups, must not run a program that the hub's user has chosen.
 */
function assertMayRun(file: string, bytes: Uint8Array): void {
  const descriptor = openSync(file, 'r');
  try {
    const { uid, mode, size } = fstatSync(descriptor);
    const isOwn = (uid === 0 || uid === process.getuid?.()) && (mode & 0o022) === 0;
    // Compare the content too, because the path may have been replaced since it was read.
    if (isOwn && size === bytes.length && equalBytes(readFileSync(descriptor), bytes)) return;
  } finally {
    closeSync(descriptor);
  }
  const hint = 'Run the command as the owner of the key file, and give the file mode 0600.';
  throw new RollcallError('kek_unreadable', {
    file,
    reason: 'it specifies a program to run, and another user can change the file',
    hint,
  });
}

/**
 * Reads a file that contains the key itself, in base64url. Throws `kek_unreadable` or, unless `ignoreMode` is set,
 * `kek_loose_mode`.
 */
export function readKek(file: string, { ignoreMode } = { ignoreMode: false }): SecretBytes<'kek'> {
  return parseKek(file, readSecretFile(file, 'kek_unreadable', ignoreMode ? undefined : 'kek_loose_mode'));
}

function parseKek(file: string, bytes: Uint8Array): SecretBytes<'kek'> {
  const key = decodeKek(bytes);
  if (key?.length !== KEK_BYTES && key?.length !== 2 * KEK_BYTES)
    throw new RollcallError('kek_unreadable', { file, reason: 'malformed' });
  return new SecretBytes('kek', key);
}

function decodeKek(bytes: Uint8Array): Uint8Array | undefined {
  try {
    return decodeBase64url(parseTokenFile(bytes));
  } catch {
    return undefined;
  }
}

/** Returns the content of a key file that contains the key itself: one line of base64url. */
export function encodeKek(key: SecretBytes<'kek'>): Uint8Array {
  return utf8(`${encodeBase64url(key.reveal())}\n`);
}

/** Writes a new key file atomically. When run as root, it gives the new file the same owner as `oldFile`. */
export async function writeNextKek(file: string, wrapped: Uint8Array, oldFile: string): Promise<void> {
  await replaceFile(file, wrapped);
  if (process.getuid?.() === 0) giveFile(file, statSync(oldFile));
}
