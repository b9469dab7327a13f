/**
 * Implements `FileWrites` on the real file system: the operations (create, rename, remove and sync) with which
 * `@rollcall/core/internal/replace-atomically` replaces a file atomically.
 */
import { constants, type FileHandle, open, rename, unlink } from 'node:fs/promises';
import type { FileWrites } from '@rollcall/core/internal/replace-atomically';
import type { WritableFile } from '@rollcall/core/ports';

/** An open file that also exposes its Node handle. */
export interface SystemFile extends WritableFile {
  readonly handle: FileHandle;
}

export const systemWrites: FileWrites<SystemFile> = {
  /**
   * Creates a file, and fails if the path already exists. The umask applies to `mode`. The mode is not set again
   * afterward, because that would fail on some file systems that are used for backups, such as FAT.
   */
  async create(path, mode) {
    const handle = await open(path, 'wx', mode);
    return {
      handle,
      write: async (bytes) => (await handle.write(bytes)).bytesWritten,
      sync: () => handle.sync(),
      close: () => handle.close(),
    };
  },
  rename,
  remove: unlink,
  async syncDirectory(path) {
    const directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  },
};
