/**
 * Reads and writes the hub's small files: keys, passwords and the trust record. The trust record is a file outside the
 * database that records evictions and revocations, so that restoring an old database cannot undo them.
 */

import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { open, readFile, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import { decodeLossyText, decodeText, tooLarge, unreadableFile, whyNotText } from '@rollcall/core/text';
import { effectiveAccess } from '@rollcall/protocol/adapters/file-info';
import { isSystemdCredential } from '@rollcall/protocol/adapters/systemd';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';

/** Returns the password in a file. Throws `database_password_loose_mode` if other users have access to the file. */
export function readDatabasePassword(file: string): string {
  return readPrivateText(file, 'database_password_loose_mode');
}

/**
 * Returns the text of a private file without blank lines at either end. Spaces are kept, because a password may contain
 * them. It throws the same errors as `readPrivateLines`.
 */
export function readPrivateText(file: string, ifLoose: ErrorCode = 'file_loose_mode'): string {
  const lines = readPrivateLines(file, ifLoose);
  const hasText = (line: string) => line.trim() !== '';
  return lines.slice(lines.findIndex(hasText), lines.findLastIndex(hasText) + 1).join('\n');
}

/**
 * Returns the lines of a private text file. Throws the error `ifLoose` if anyone but the owner has access to the file,
 * and `file_unreadable` if it cannot be read or is not text.
 */
export function readPrivateLines(file: string, ifLoose: ErrorCode = 'file_loose_mode'): string[] {
  const bytes = readSecretFile(file, 'file_unreadable', ifLoose);
  return (decodeText(bytes) ?? refuseBinary(file, bytes)).split('\n');
}

/** Returns the text of a file with any mode, replacing undecodable bytes. Throws `file_unreadable`. */
export function readPublicText(file: string): string {
  const bytes = readSecretFile(file, 'file_unreadable');
  return decodeLossyText(bytes) ?? refuseBinary(file, bytes);
}

function refuseBinary(file: string, bytes: Uint8Array): never {
  throw new RollcallError('file_unreadable', {
    file,
    reason: whyNotText(bytes),
    hint: 'Check that this is the right file.',
  });
}

/**
 * Returns the content of a small file. Throws the error `otherwise` if the file is unreadable, too large or not a
 * regular file. If `ifLoose` is given, throws that error if anyone but the owner has access to the file.
 */
export function readSecretFile(
  file: string,
  otherwise: 'kek_unreadable' | 'file_unreadable',
  ifLoose?: ErrorCode,
): Uint8Array {
  try {
    const stat = statSync(file);
    // Reading a device or a pipe could fill the memory or never end.
    if (!stat.isFile()) throw new RollcallError(otherwise, { file, reason: 'not a regular file' });
    if (stat.size > limits.secretFileMaxBytes) throw tooLarge();
    // systemd grants the service's user access to a credential with an ACL, whose mask appears as group read access.
    const aclMask = isSystemdCredential(file) ? 0o040 : 0;
    const bytes = readFileSync(file);
    if (ifLoose === undefined || (effectiveAccess(stat).mode & 0o077 & ~aclMask) === 0) return bytes;
    const hint = `Run chmod 600 ${file} and, if another user may have read the file, follow docs/guides/respond-to-a-leak.md.`;
    throw new RollcallError(ifLoose, { file, hint });
  } catch (cause) {
    if (cause instanceof RollcallError) throw cause;
    throw new RollcallError(otherwise, unreadableFile(file, cause, limits.secretFileMaxBytes).details, { cause });
  }
}

/** Creates the file and syncs it to disk. Fails if the file exists. */
export async function createFile(file: string, bytes: Uint8Array, mode: number): Promise<void> {
  const handle = await open(file, 'wx', mode);
  try {
    await handle.chmod(mode);
    await handle.writeFile(bytes);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await syncDirectory(dirname(file));
}

/** Syncs a directory to disk, so that a new or renamed entry survives a crash. */
export function syncDirectory(path: string): Promise<void> {
  return systemWrites.syncDirectory(path);
}

/** Where the trust record is kept. */
export interface TrustStorage {
  /** Returns the record, or `undefined` if there is none. Rejects if the record cannot be read. */
  read(): Promise<Uint8Array | undefined>;
  /**
   * Replaces the record and syncs it to disk. Throws `ReplacedFile` instead if the file has changed since the last read
   * or write. To replace that file anyway, pass the error's `stamp` as `examined`.
   */
  write(bytes: Uint8Array, examined?: string): Promise<void>;
  /** Whether the last record may be missing from the disk, for example because someone deleted or replaced the file. */
  needsWrite?(): Promise<boolean>;
}

/** Thrown by `TrustStorage.write` if something else has changed or deleted the file. It contains what is there now. */
export class ReplacedFile extends Error {
  readonly code = 'replaced';
  readonly stamp: string;
  /** The current content, or `undefined` if the file is missing. */
  readonly bytes: Uint8Array | undefined;

  constructor(stamp: string, bytes: Uint8Array | undefined) {
    super('the file was deleted or replaced');
    this.stamp = stamp;
    this.bytes = bytes;
  }
}

/** Keeps the trust record in a file. A new record replaces the file by a rename, so the file is never incomplete. */
export function createTrustStorage(file: string): Required<TrustStorage> {
  let known: string | undefined;
  const read = async () => {
    try {
      if ((await stat(file)).size > limits.trustRecordBytes) throw Object.assign(new Error(), { code: 'too large' });
      return await readFile(file);
    } catch (error) {
      if ((error as { code?: string }).code === 'ENOENT') return undefined;
      throw error;
    }
  };
  return {
    read: async () => {
      known = await stampOf(file);
      return read();
    },
    write: async (bytes, examined) => {
      const stamp = await stampOf(file);
      if (known !== undefined && stamp !== known && stamp !== examined) throw new ReplacedFile(stamp, await read());
      await replaceSmallFile(file, bytes, 0o600);
      known = await stampOf(file);
    },
    needsWrite: async () => (await stampOf(file)) !== known,
  };
}

/**
 * Returns a text that changes when the file is written, replaced or deleted, or when another volume is mounted in its
 * place. It is `missing` if the file does not exist.
 */
export async function stampOf(file: string): Promise<string> {
  try {
    const { dev, ino, size, mtimeNs } = await stat(file, { bigint: true });
    return [dev, ino, size, mtimeNs].join();
  } catch (error) {
    if ((error as { code?: string }).code === 'ENOENT') return 'missing';
    throw error;
  }
}

/** Replaces a file atomically, by writing `FILE.new` with this mode and renaming it. */
export async function replaceSmallFile(file: string, bytes: Uint8Array, mode: number): Promise<void> {
  await replaceAtomically(systemWrites, file, bytes, {
    temporary: `${file}.new`,
    prepare: ({ handle }) => handle.chmod(mode),
  });
}

/** Renames a file within its directory, and syncs the new name to disk. */
export async function moveFile(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncDirectory(dirname(to));
}

/** Creates a directory and its parents if needed, and makes the directory accessible only to its owner. */
export function createPrivateDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  // The root of a pod's volume counts as private, and only the kubelet can change its mode.
  if (effectiveAccess(statSync(path)).mode !== 0o700) chmodSync(path, 0o700);
}

/** Returns whether a path exists. Throws `file_unreadable` if that cannot be checked, as with a permission error. */
export function exists(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch (cause) {
    throw unreadable(path, cause);
  }
}

/** Like `exists`, for use in a running hub, where a synchronous call on a hung volume would stop the whole process. */
export async function existsAsync(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes((cause as { code?: string }).code ?? '')) return false;
    throw unreadable(path, cause);
  }
}

function unreadable(file: string, cause: unknown): RollcallError {
  return new RollcallError('file_unreadable', { file, reason: (cause as { code?: string }).code ?? '' }, { cause });
}

/** Deletes a file. It does nothing if the file does not exist. */
export function removeFile(path: string): void {
  rmSync(path, { force: true });
}

/** Returns the paths of the copies of the database that migrations have left in the data directory. */
export function listOldCopies(dir: string): readonly string[] {
  return readdirSync(dir)
    .filter((name) => /^(?:before-schema-\d+\.backup|hub\.db\.migrated)$/.test(name))
    .map((name) => join(dir, name));
}
