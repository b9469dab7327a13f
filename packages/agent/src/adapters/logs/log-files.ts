/**
 * Opens log files and finds their rotated predecessors, for the log follower in `../../services/follow-log.ts`. The
 * agent follows the logs of proxies and databases to learn which credentials callers still use. In this file, "rotated"
 * refers to log rotation, and not to the rotation of a secret.
 */

import { constants } from 'node:fs';
import { type FileHandle, glob, open, readdir, readlink, realpath, stat, stat as statPath } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { findUnsafePath } from '@rollcall/protocol/adapters/safe-paths';
import type { LogFile, LogFiles } from '../../services/follow-log.ts';
import { systemCode } from '../../state/files-on-disk.ts';
import { COMPRESSED, decompressLog } from './compressed-log.ts';

/**
 * Logs that are written under a fixed name. `open` resolves to `undefined` if the path is missing or is not a regular
 * file, and decompresses a compressed log. `rotated` lists the rotated files in the same directory, oldest first.
 */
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
      const file: LogFile = {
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
      };
      return COMPRESSED.test(path) ? decompressLog(file, path) : file;
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  async rotated(path) {
    const names = new Set(await readdir(dirname(path)).catch(() => []));
    const found: RotatedFile[] = [];
    for (const name of names) {
      const uncompressedName = name.replace(COMPRESSED, '');
      // A compressed file is complete only after its original is gone.
      const isBeingCompressed = uncompressedName !== name && names.has(uncompressedName);
      if (!isRotated(uncompressedName, basename(path)) || isBeingCompressed) continue;
      const rotated = join(dirname(path), name);
      // Keep a file that has just disappeared in the list, so that the follower notices the change.
      const stat = await statPath(rotated).catch(() => undefined);
      if (stat?.isFile() === false) continue;
      found.push({ path: rotated, stamp: CADDY_STAMP.exec(name)?.[0], changedMs: stat?.mtimeMs ?? 0 });
    }
    return found.sort(byAge).map((one) => one.path);
  },
};

/**
 * Opens a log for reading. If the path is a symbolic link, follows it only if no other user can change its directory,
 * and otherwise throws `ELOOP`. The proxy's user often owns the log directory, and must not be able to choose which
 * file or device a privileged agent opens.
 */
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

interface RotatedFile {
  readonly path: string;
  /** The timestamp in the file's name, if Caddy rotated it. */
  readonly stamp: string | undefined;
  readonly changedMs: number;
}

const CADDY_STAMP = /\d{4}-\d\d-\d\dT[\d.-]*\d/;

/**
 * Sorts oldest first, by the timestamps in the names if both have one, and otherwise by modification time. logrotate
 * preserves the time of a file that it compresses. Caddy does not, and may compress a newer file first.
 */
function byAge(a: RotatedFile, b: RotatedFile): number {
  if (a.stamp === undefined || b.stamp === undefined) return a.changedMs - b.changedMs;
  return a.stamp < b.stamp ? -1 : 1;
}

/**
 * Matches logrotate's `access.log.1`, `access.log-20260131` and `access.log-2026-01-31`, and Caddy's
 * `access-2026-01-31T14-00-00.000.log`. Caddy 2.11 adds the reason: `access-2026-01-31T14-00-00.000-size.log`.
 */
function isRotated(name: string, log: string): boolean {
  if (name.startsWith(log) && /^[._-]\d[\d._-]*$/.test(name.slice(log.length))) return true;
  const extension = extname(log);
  const stem = log.slice(0, log.length - extension.length);
  const stamp = name.slice(stem.length + 1, name.length - extension.length);
  return name === `${stem}-${stamp}${extension}` && /^\d{4}-\d\d-\d\dT[\d.-]+[a-z]*$/.test(stamp);
}

/** The number of dated logs that the follower considers. If it has fallen further behind, it reports a gap. */
const NEWEST_FILES = 100;

/**
 * Logs whose writer starts each file under a new name, as PostgreSQL's logging collector does. For a path with `*`, the
 * most recently modified match is the current log, and the older matches are its rotated files. Any other path behaves
 * as in `systemLogFiles`.
 */
export const datedLogFiles: LogFiles = {
  async open(path) {
    const newest = path.includes('*') ? (await oldestFirst(path)).at(-1) : path;
    return newest === undefined ? undefined : systemLogFiles.open(newest);
  },
  rotated: async (path) =>
    path.includes('*') ? (await oldestFirst(path)).slice(-NEWEST_FILES, -1) : systemLogFiles.rotated(path),
};

async function oldestFirst(pattern: string): Promise<string[]> {
  const files = await Array.fromAsync(glob(pattern), async (path) => ({ path, changedMs: (await stat(path)).mtimeMs }));
  return files.sort((a, b) => a.changedMs - b.changedMs || (a.path < b.path ? -1 : 1)).map(({ path }) => path);
}
