/** Implements the `Files` port. Never follows symlinks, because a state directory must not contain any. */

import { constants } from 'node:fs';
import { type FileHandle, lstat, mkdir, open, readdir, realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { FileStat, Files } from '@rollcall/core/ports';
import { effectiveAccess } from '@rollcall/protocol/adapters/file-info';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';

export const systemFiles: Files = {
  ...systemWrites,
  read: async (path, maxBytes) => (await readWithPermissions(path, maxBytes)).bytes,
  stat: async (path) => {
    const stat = await lstat(path);
    return { kind: kindOf(stat), ...effectiveAccess(stat), size: stat.size };
  },
  list: (path) => readdir(path),
  create: async (path, mode) => {
    const file = await systemWrites.create(path, mode);
    return closeOnError(file.handle, async () => {
      await file.handle.chmod(mode); // override the umask
      return file;
    });
  },
  makeDirectory: async (path, mode) => {
    await mkdir(path, { mode });
    await using directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    await directory.chmod(mode);
  },
};

/** Returns the real path. The directory itself may be a symlink, but its entries may not. */
export async function resolveDirectory(path: string): Promise<string> {
  return realpath(path).catch(() => resolve(path));
}

export async function readWithPermissions(path: string, maxBytes: number) {
  // With O_NONBLOCK, a FIFO in place of the file causes an error instead of a hang.
  const handle = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { size, mode, uid, gid } = await handle.stat();
    const buffer = new Uint8Array(Math.min(size, maxBytes) + 1);
    let length = 0;
    for (;;) {
      const { bytesRead } = await handle.read(buffer, length, buffer.length - length);
      length += bytesRead;
      // The spare byte was filled, so the file is too large or grew during the read.
      if (length === buffer.length) throw Object.assign(new Error('file is too large'), { code: 'EFBIG' });
      if (bytesRead === 0 || length === size) return { bytes: buffer.slice(0, length), mode: mode & 0o7777, uid, gid };
    }
  } finally {
    await handle.close();
  }
}

async function closeOnError<T>(handle: FileHandle, task: () => Promise<T>): Promise<T> {
  try {
    return await task();
  } catch (error) {
    await handle.close();
    throw error;
  }
}

function kindOf(stat: { isFile(): boolean; isDirectory(): boolean; isSocket(): boolean }): FileStat['kind'] {
  if (stat.isFile()) return 'file';
  if (stat.isDirectory()) return 'directory';
  return stat.isSocket() ? 'socket' : 'other';
}
