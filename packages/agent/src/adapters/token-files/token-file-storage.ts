/** Implements `TokenFileStorage`. Only `inspectTarget` follows symlinks. */

import { constants, type Stats } from 'node:fs';
import { open, rmdir, stat, symlink, truncate, writeFile } from 'node:fs/promises';
import { inspectPath } from '@rollcall/protocol/adapters/safe-paths';
import { systemCode } from '../../state/files-on-disk.ts';
import type { Found, TokenFileStorage } from '../../token-files/ports.ts';
import { readWithPermissions, systemFiles } from '../system/system-files.ts';
import { fingerprint } from './fingerprint.ts';
import { readMounts } from './read-mounts.ts';

export const systemTokenFileStorage: TokenFileStorage = {
  ...systemFiles,
  inspect: inspectPath,
  inspectTarget: (path) => orAbsent(async () => foundOf(await stat(path))),
  readWithPermissions,
  setPermissions: async (path, { mode, uid, gid }) => {
    const handle = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      // Set the mode first, because after chown we may no longer be allowed to.
      await handle.chmod(mode);
      if (uid !== undefined || gid !== undefined) await handle.chown(uid ?? UNCHANGED, gid ?? UNCHANGED);
      await handle.sync();
    } finally {
      await handle.close();
    }
  },
  link: symlink,
  removeDirectory: rmdir,
  overwrite,
  fingerprint,
  readMounts,
};

/** The owner of the directory can swap its entries, so every step uses the file that was checked. */
async function overwrite(path: string, bytes: Uint8Array, uid: number): Promise<void> {
  const checked = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = await checked.stat();
    if (!found.isFile() || found.uid !== uid) throw Object.assign(new Error('a foreign file'), { code: 'EPERM' });
    // Even its owner cannot open a file with the mode 0400 for writing.
    await checked.chmod(found.mode | 0o200);
    try {
      // Truncate last, so that no reader finds an empty file.
      await writeFile(`/proc/self/fd/${checked.fd}`, bytes, { flag: 'r+' });
      await truncate(`/proc/self/fd/${checked.fd}`, bytes.length);
    } finally {
      await checked.chmod(found.mode);
    }
  } finally {
    await checked.close();
  }
}

/** Tells chown(2) to keep the current id. */
const UNCHANGED = -1;

async function orAbsent(inspect: () => Promise<Found>): Promise<Found> {
  try {
    return await inspect();
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return { kind: 'absent' };
    throw error;
  }
}

function foundOf(found: Stats): Found {
  const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : 'other';
  return { kind, mode: found.mode & 0o7777, uid: found.uid, gid: found.gid };
}
