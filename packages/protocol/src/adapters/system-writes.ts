/** Implements `FileWrites` on the real file system. */
import { constants, type FileHandle, open, rename, unlink } from 'node:fs/promises';
import type { FileWrites } from '@rollcall/core/internal/replace-atomically';
import type { WritableFile } from '@rollcall/core/ports';

export interface SystemFile extends WritableFile {
  readonly handle: FileHandle;
}

export const systemWrites: FileWrites<SystemFile> = {
  /** The umask applies. Setting the mode afterward would fail on some disks for backups, such as FAT. */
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
