/** Access logs and their rotated files. */

import { constants } from 'node:fs';
import { type FileHandle, open, readdir, readlink, realpath } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { findUnsafePath } from '@rollcall/protocol/adapters/safe-paths';
import type { LogFile, LogFiles } from '../services/follow-log.ts';
import { systemCode } from '../state/files-on-disk.ts';

export const systemLogFiles: LogFiles = {
  async open(path) {
    try {
      const handle = await openLog(path);
      const stat = await handle.stat();
      if (!stat.isFile()) {
        await handle.close();
        return undefined;
      }
      const { dev, ino } = stat;
      return {
        id: `${dev}:${ino}`,
        inspect: async () => {
          const { size, mtimeMs } = await handle.stat();
          return { size, changedMs: mtimeMs };
        },
        read: async (offset, length) => {
          const buffer = new Uint8Array(length);
          let filled = 0;
          while (filled < length) {
            const { bytesRead } = await handle.read(buffer, filled, length - filled, offset + filled);
            if (bytesRead === 0) break;
            filled += bytesRead;
          }
          return buffer.subarray(0, filled);
        },
        close: () => handle.close(),
      } satisfies LogFile;
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  async rotated(path) {
    const names = await readdir(dirname(path)).catch(() => []);
    return names.filter((name) => isRotated(name, basename(path))).map((name) => join(dirname(path), name));
  },
};

/** The proxy's user often owns the log directory, and must not choose which file or device a privileged agent opens. */
async function openLog(path: string, links = 0): Promise<FileHandle> {
  try {
    // Without O_NONBLOCK, opening a pipe would wait for a writer.
    return await open(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW);
  } catch (error) {
    if (systemCode(error) !== 'ELOOP' || links >= limits.tokenFilePathLinks) throw error;
    if ((await findUnsafePath(dirname(path))) !== undefined) throw error;
    return openLog(resolve(await realpath(dirname(path)), await readlink(path)), links + 1);
  }
}

/** Matches logrotate's `access.log.1` and `access.log-20260131`, and Caddy's `access-2026-01-31T14-00-00.000.log`. */
function isRotated(name: string, log: string): boolean {
  const extension = extname(log);
  const stem = log.slice(0, log.length - extension.length);
  if (name.startsWith(log)) return /^[.-]\d+$/.test(name.slice(log.length));
  const isStamped = name.startsWith(`${stem}-`) && name.endsWith(extension);
  return isStamped && /^\d{4}-\d\d-\d\dT[\d.-]+$/.test(name.slice(stem.length + 1, name.length - extension.length));
}
