/** Where the key-encryption key comes from: a file with the key itself, or with the key wrapped by a KMS. */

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

/** The length of a first key. A key from `hub rotate-kek` has twice as many bytes. */
const KEK_BYTES = 32;

/**
 * May ask a KMS, so never call it in a transaction. Throws `kek_unreadable`, `kek_loose_mode` if other users can read
 * the file, `kms_unavailable` or `kms_refused`.
 */
export async function readKeyFile(file: string, { ignoreMode } = { ignoreMode: false }): Promise<KeyFile> {
  const bytes = readSecretFile(file, 'kek_unreadable', ignoreMode ? undefined : 'kek_loose_mode');
  const wrapped = decodeWrappedKek(bytes);
  if (wrapped === undefined) return { kek: parseKek(file, bytes) };
  if (wrapped.kms.startsWith('command:')) assertMayRun(file, bytes);
  return { kek: await unwrapKek(wrapped), wrapped };
}

/** Asks no KMS, and ignores the file's mode. `undefined` if the file has no wrapped key. Throws `kek_unreadable`. */
export function readWrappedKek(file: string): WrappedKek | undefined {
  return decodeWrappedKek(readSecretFile(file, 'kek_unreadable', undefined));
}

export function encodeKeyFile({ kek, wrapped }: KeyFile): Uint8Array {
  return wrapped === undefined ? encodeKek(kek) : encodeWrappedKek(wrapped);
}

/** Whoever can write the file chooses the program. Root takes backups, and must not run one for the hub's user. */
function assertMayRun(file: string, bytes: Uint8Array): void {
  const descriptor = openSync(file, 'r');
  try {
    const { uid, mode, size } = fstatSync(descriptor);
    const isOwn = (uid === 0 || uid === process.getuid?.()) && (mode & 0o022) === 0;
    // The path may lead to another file than a moment ago.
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

/** Reads a file that contains the key itself, in base64url. */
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

export function encodeKek(key: SecretBytes<'kek'>): Uint8Array {
  return utf8(`${encodeBase64url(key.reveal())}\n`);
}

/** Writes the key file atomically. Run as root, it gives the file to the owner of `oldFile`. */
export async function writeNextKek(file: string, wrapped: Uint8Array, oldFile: string): Promise<void> {
  await replaceFile(file, wrapped);
  if (process.getuid?.() === 0) giveFile(file, statSync(oldFile));
}
