/**
 * Reads and atomically replaces a managed file: one of the operator's own files, in which the agent replaces a secret
 * and leaves the rest unchanged. Another user may own the file's directory. Every step therefore uses the opened
 * directory, through /proc/self/fd, so that a symbolic link that appears anywhere in the path cannot redirect it.
 */

import { type BigIntStats, constants } from 'node:fs';
import { type FileHandle, lstat, open, readFile, readlink, rmdir } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';
import { copyAttributes, isUnwritten } from '@rollcall/run/internal/run-files';
import { evaluateReads } from '../../managed-files/file-reads.ts';
import type { OpenFile } from '../../managed-files/managed-destination.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import { type InTurn, takeTurns } from '../../stores/take-turns.ts';

const READ = constants.O_NOFOLLOW | constants.O_NONBLOCK;
const CAUSES: Readonly<Record<string, string>> = {
  EBUSY: 'it is a mount point; mount its directory instead',
  EDQUOT: 'its disk quota is full',
  ENOSPC: 'its disk is full',
  EPERM: 'it is immutable, or the agent may not replace it or set its owner',
  ELOOP: 'its path contains a symbolic link',
  ENOENT: 'it does not exist',
  EROFS: 'its directory is read-only for the agent',
};

/** A queue for each path. A file can contain several secrets, whose updates must not overlap. */
const queues = new Map<string, InTurn>();

/**
 * Opens and reads the file, passes it to `use`, and resolves to the result. Calls for one path run one at a time.
 *
 * Rejects with `managed_file_unusable` if the file is missing, too large or not a regular file, has a symbolic link in
 * its path or a second hard link, or cannot be replaced. A `RollcallError` from `use` passes through unchanged. The
 * file's `replace` resolves to false, and changes nothing, if the file was modified after it was read.
 */
export function withFile<Result>(path: string, use: (file: OpenFile) => Promise<Result>): Promise<Result> {
  const enqueue = queues.get(path) ?? takeTurns(1);
  queues.set(path, enqueue);
  return new Promise<Result>((resolve, reject) => void enqueue(() => openFile(path, use).then(resolve, reject))).catch(
    (error: unknown) => {
      throw isRollcallError(error) ? error : unusable(causeOf(error));
    },
  );
}

async function openFile<Result>(path: string, use: (file: OpenFile) => Promise<Result>): Promise<Result> {
  await using folder = await open(dirname(path), constants.O_DIRECTORY);
  const folderPath = `/proc/self/fd/${folder.fd}`;
  if ((await readlink(folderPath)) !== dirname(path)) throw unusable('ELOOP');
  const filePath = `${folderPath}/${basename(path)}`;
  const { handle, hidesOwnReads } = await openWithoutAccessTime(filePath);
  await using file = handle;
  const stats = await file.stat({ bigint: true });
  if (!stats.isFile()) throw unusable('it is not a regular file');
  if (stats.nlink > 1n) throw unusable('it has another hard link, which would keep the old version');
  if (stats.size > limits.tokenFileMaxBytes)
    throw unusable(
      `it is larger than ${limits.tokenFileMaxBytes} bytes; move the secret into a smaller file that this one includes`,
    );
  const { buffer, bytesRead } = await file.read(Buffer.alloc(Number(stats.size)));
  // cron and patterns such as *.conf ignore this name.
  const temporary = `${folderPath}/.${basename(path)}.rollcall`;

  // Writes a temporary file, and renames it over the original only if `isWanted` resolves to true.
  const replaceIf = (content: Uint8Array, isWanted: () => Promise<boolean>): Promise<boolean> =>
    replaceAtomically(systemWrites, filePath, content, {
      temporary,
      prepare: (created) => copyPermissions(file, stats, created.handle),
      async beforeRename() {
        await using control = await open(temporary, READ);
        // If another process has the file open for writing, the rest of its output would be lost. The same test on the
        // temporary file, which has no writer, shows whether this file system supports the test.
        if (!isUnwritten(file.fd) && isUnwritten(control.fd)) throw unusable('another process is writing to it');
        return await isWanted();
      },
    });

  return await use({
    content: buffer.subarray(0, bytesRead),
    uid: Number(stats.uid),
    gid: Number(stats.gid),
    mode: Number(stats.mode),
    findReads: async () => evaluateReads({ ...stats, hidesOwnReads, mount: await findMount(file) }),
    // Performs every step but the rename, which would restart programs that watch the file, and detach the file from
    // containers that mount it.
    assertReplaceable: async (bytes) => {
      await replaceIf(Buffer.alloc(bytes, '\n'), async () => {
        if ((await mountOf(file)) !== (await mountOf(folder))) throw unusable('EBUSY');
        // Linux first checks whether the name may be removed, as it does for a rename, and only then fails with
        // ENOTDIR. So this tests the permission without changing the file.
        await rmdir(filePath).catch((error: unknown) => {
          if (causeOf(error) !== 'ENOTDIR') throw error;
        });
        return false;
      });
    },
    replace: (content, confirm) =>
      replaceIf(content, async () => {
        const now = await lstat(filePath, { bigint: true });
        const isUnchanged = now.ino === stats.ino && now.ctimeNs === stats.ctimeNs && now.size === stats.size;
        return isUnchanged && ((await confirm?.()) ?? true);
      }),
  });
}

/**
 * Gives the file at `path` the owner, mode and attributes of `model`, and creates it empty if it does not exist.
 * Rejects if its path contains a symbolic link, if it is not a regular file, or if it has a second hard link.
 */
export async function makeFileLike(path: string, model: string): Promise<void> {
  await using source = await open(model, READ);
  await using folder = await open(dirname(path), constants.O_DIRECTORY);
  const folderPath = `/proc/self/fd/${folder.fd}`;
  if ((await readlink(folderPath)) !== dirname(path)) throw unusable('ELOOP');
  await using file = await open(`${folderPath}/${basename(path)}`, READ | constants.O_CREAT, 0o600);
  const stats = await file.stat();
  if (!stats.isFile() || stats.nlink > 1) throw unusable('it is not a regular file, or it has another hard link');
  await copyPermissions(source, await source.stat({ bigint: true }), file);
}

/**
 * Opens a file for reading without updating its access time, if possible. Only root and the file's owner may do that,
 * and `hidesOwnReads` tells whether it worked.
 */
async function openWithoutAccessTime(path: string): Promise<{ handle: FileHandle; hidesOwnReads: boolean }> {
  try {
    return { handle: await open(path, READ | constants.O_NOATIME), hidesOwnReads: true };
  } catch (error) {
    if (causeOf(error) !== 'EPERM') throw error;
    return { handle: await open(path, READ), hidesOwnReads: false };
  }
}

/** Mounts are cached, because a host with containers has thousands, and a rotation reads each file every second. */
const MOUNTS_MAX_AGE_MS = 60_000;
const mountLines = new Map<string | undefined, { readonly line: string | undefined; readonly atMs: number }>();

/** Returns the line of the file's mount in /proc/self/mountinfo, or `undefined` if it has none. */
async function findMount(file: FileHandle): Promise<string | undefined> {
  const id = await mountOf(file);
  const known = mountLines.get(id);
  if (known !== undefined && performance.now() - known.atMs < MOUNTS_MAX_AGE_MS) return known.line;
  const lines = (await readFile('/proc/self/mountinfo', 'latin1').catch(() => '')).split('\n');
  const line = lines.find((one) => one.startsWith(`${id} `));
  mountLines.set(id, { line, atMs: performance.now() });
  return line;
}

/** Resolves to the id of the mount that contains an open file. */
async function mountOf({ fd }: FileHandle): Promise<string | undefined> {
  return /^mnt_id:\s*(\d+)/m.exec(await readFile(`/proc/self/fdinfo/${fd}`, 'latin1'))?.[1];
}

async function copyPermissions(model: FileHandle, stats: BigIntStats, file: FileHandle): Promise<void> {
  await file.chown(Number(stats.uid), Number(stats.gid));
  if (!copyAttributes(model.fd, file.fd)) throw unusable('its ACL or extended attributes cannot be copied');
  // Omit the setuid and setgid bits, which the agent's sandbox forbids. Linux also clears them when an ordinary user
  // writes to a program.
  await file.chmod(Number(stats.mode) & 0o1777);
}

function unusable(cause: string): RollcallError {
  return new RollcallError('managed_file_unusable', { cause: CAUSES[cause] ?? cause });
}
