/** Checks on the real file system that no other user can redirect a path. */
import { lstat, readlink, realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { findUnsafeDirectory, type PathInspector, type UnsafeDirectory } from '../files/unsafe-directory.ts';
import { codeOf, effectiveAccess } from './file-info.ts';

/** Does not follow a link in the last component. */
export async function inspectPath(path: string) {
  try {
    const found = await lstat(path);
    if (found.isSymbolicLink()) return { kind: 'link', target: await readlink(path), uid: found.uid } as const;
    const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : 'other';
    const isPodVolume = (found.mode & 0o022) !== 0 && (effectiveAccess(found).mode & 0o022) === 0;
    return {
      kind,
      mode: found.mode & 0o7777,
      uid: found.uid,
      gid: found.gid,
      ...(isPodVolume && { isPodVolume }),
    } as const;
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return { kind: 'absent' } as const;
    throw error;
  }
}

const system: PathInspector = { inspect: inspectPath };

/** The first part of an absolute path that a user other than root and `uid` can change. */
export function findUnsafePath(path: string, uid = process.getuid?.() ?? 0): Promise<UnsafeDirectory | undefined> {
  return findUnsafeDirectory(system, path, uid);
}

/**
 * Throws `directory_unsafe` if this process is root and another user can replace `directory`. Other users are exempt, because the
 * volumes of unprivileged containers are often group-writable. The caller checks the owner and mode of the directory itself.
 */
export async function assertSafeForRoot(directory: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const unsafe = await findUnsafePath(resolve(directory)).catch((error: unknown) => {
    throw new RollcallError('file_unreadable', { file: directory, cause: codeOf(error) });
  });
  const real = await realpath(directory).catch(() => undefined);
  if (unsafe === undefined || unsafe.directory === real) return;
  // A new directory in a sticky directory is safe once root has created it.
  const found = await inspectPath(unsafe.directory);
  if (real === undefined && found.kind === 'directory' && found.uid === 0 && (found.mode & 0o1000) !== 0) return;
  throw new RollcallError('directory_unsafe', { ...unsafe });
}
