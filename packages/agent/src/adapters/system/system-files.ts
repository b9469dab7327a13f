/** Implements the `Files` port. Never follows symlinks, because a state directory must not contain any. */
import fs, { constants } from 'node:fs';
import { lstat, mkdir, readdir, realpath, rename, unlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { FileStat, Files, WritableFile } from '@rollcall/core/ports';
import { judgedAccess } from '@rollcall/protocol/adapters/file-info';

// A delivery opens dozens of small files, and plain descriptors take less processor time than a `FileHandle` for each.
const open = promisify(fs.open);
const close = promisify(fs.close);
const read = promisify(fs.read);
const write = promisify(fs.write);
const fstat = promisify(fs.fstat);
const fchmod = promisify(fs.fchmod);
const fsync = promisify(fs.fsync);

export const systemFiles: Files = {
  read: async (path, maxBytes) => (await readWithPermissions(path, maxBytes)).bytes,
  stat: async (path) => {
    const stat = await lstat(path);
    return { kind: kindOf(stat), ...judgedAccess(stat), size: stat.size };
  },
  list: (path) => readdir(path),
  create: async (path, mode) => {
    const fd = await open(path, 'wx', mode);
    return closeOnError(fd, async () => {
      await fchmod(fd, mode); // override the umask
      return writable(fd);
    });
  },
  makeDirectory: async (path, mode) => {
    await mkdir(path, { mode });
    await withDirectory(path, (fd) => fchmod(fd, mode), constants.O_NOFOLLOW);
  },
  rename,
  remove: unlink,
  syncDirectory: (path) => withDirectory(path, (fd) => fsync(fd)),
};

/** Returns the real path. The directory itself may be a symlink, but its entries may not. */
export async function resolveDirectory(path: string): Promise<string> {
  return realpath(path).catch(() => resolve(path));
}

export async function readWithPermissions(path: string, maxBytes: number) {
  // With O_NONBLOCK, a FIFO in place of the file causes an error instead of a hang.
  const fd = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { size, mode, uid, gid } = await fstat(fd);
    const buffer = new Uint8Array(Math.min(size, maxBytes) + 1);
    let length = 0;
    for (;;) {
      const { bytesRead } = await read(fd, buffer, length, buffer.length - length, null);
      length += bytesRead;
      // The spare byte was filled, so the file is too large or grew during the read.
      if (length === buffer.length) throw Object.assign(new Error('file is too large'), { code: 'EFBIG' });
      if (bytesRead === 0 || length === size) return { bytes: buffer.slice(0, length), mode: mode & 0o7777, uid, gid };
    }
  } finally {
    await close(fd);
  }
}

async function withDirectory(path: string, task: (fd: number) => Promise<void>, flags = 0): Promise<void> {
  const fd = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | flags);
  try {
    await task(fd);
  } finally {
    await close(fd);
  }
}

function writable(fd: number): WritableFile {
  return {
    write: async (bytes) => (await write(fd, bytes)).bytesWritten,
    sync: () => fsync(fd),
    close: () => close(fd),
  };
}

async function closeOnError<T>(fd: number, task: () => Promise<T>): Promise<T> {
  try {
    return await task();
  } catch (error) {
    await close(fd);
    throw error;
  }
}

function kindOf(stat: { isFile(): boolean; isDirectory(): boolean; isSocket(): boolean }): FileStat['kind'] {
  if (stat.isFile()) return 'file';
  if (stat.isDirectory()) return 'directory';
  return stat.isSocket() ? 'socket' : 'other';
}
