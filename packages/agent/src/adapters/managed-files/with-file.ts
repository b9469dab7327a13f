/**
 * Reads and replaces a file in a folder that another user may own. Every step goes through the opened folder, so a link
 * that appears anywhere in the path cannot lead elsewhere.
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

/** A file can have several secrets. */
const turns = new Map<string, InTurn>();

export function withFile<Result>(path: string, use: (file: OpenFile) => Promise<Result>): Promise<Result> {
  const inTurn = turns.get(path) ?? takeTurns(1);
  turns.set(path, inTurn);
  return new Promise<Result>((resolve, reject) => void inTurn(() => openFile(path, use).then(resolve, reject))).catch(
    (error: unknown) => {
      throw isRollcallError(error) ? error : unusable(causeOf(error));
    },
  );
}

async function openFile<Result>(path: string, use: (file: OpenFile) => Promise<Result>): Promise<Result> {
  await using folder = await open(dirname(path), constants.O_DIRECTORY);
  const within = `/proc/self/fd/${folder.fd}`;
  if ((await readlink(within)) !== dirname(path)) throw unusable('ELOOP');
  const own = `${within}/${basename(path)}`;
  const { handle, hidesOwnReads } = await openWithoutAccessTime(own);
  await using file = handle;
  const stats = await file.stat({ bigint: true });
  if (!stats.isFile()) throw unusable('it is not a regular file');
  if (stats.nlink > 1n) throw unusable('it has another hard link, which would keep the old version');
  if (stats.size > limits.tokenFileMaxBytes)
    throw unusable(
      `it is larger than ${limits.tokenFileMaxBytes} bytes; move the secret into a smaller file that this one includes`,
    );
  const { buffer, bytesRead } = await file.read(Buffer.alloc(Number(stats.size)));
  // cron, and patterns such as *.conf, pass over this name.
  const temporary = `${within}/.${basename(path)}.rollcall`;

  const replaceIf = (content: Uint8Array, isWanted: () => Promise<boolean>): Promise<boolean> =>
    replaceAtomically(systemWrites, own, content, {
      temporary,
      prepare: (created) => copyPermissions(file, stats, created.handle),
      async beforeRename() {
        await using control = await open(temporary, READ);
        // The rest of that process's output would be lost. The control shows whether this file system can tell.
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
    // A real rename would restart programs that watch the file, and detach it from containers that mount it.
    assertReplaceable: async (bytes) => {
      await replaceIf(Buffer.alloc(bytes, '\n'), async () => {
        if ((await mountOf(file)) !== (await mountOf(folder))) throw unusable('EBUSY');
        // Linux checks whether the name may go, as for a rename, before it finds that this is no directory.
        await rmdir(own).catch((error: unknown) => {
          if (causeOf(error) !== 'ENOTDIR') throw error;
        });
        return false;
      });
    },
    replace: (content, confirm) =>
      replaceIf(content, async () => {
        const now = await lstat(own, { bigint: true });
        const isUnchanged = now.ino === stats.ino && now.ctimeNs === stats.ctimeNs && now.size === stats.size;
        return isUnchanged && ((await confirm?.()) ?? true);
      }),
  });
}

/** Gives a file the owner, mode and attributes of `model`. Creates it empty if it does not exist. Follows no link. */
export async function makeFileLike(path: string, model: string): Promise<void> {
  await using source = await open(model, READ);
  await using folder = await open(dirname(path), constants.O_DIRECTORY);
  const within = `/proc/self/fd/${folder.fd}`;
  if ((await readlink(within)) !== dirname(path)) throw unusable('ELOOP');
  await using file = await open(`${within}/${basename(path)}`, READ | constants.O_CREAT, 0o600);
  const stats = await file.stat();
  if (!stats.isFile() || stats.nlink > 1) throw unusable('it is not a regular file, or it has another hard link');
  await copyPermissions(source, await source.stat({ bigint: true }), file);
}

/** Only root and the owner of a file may read it without a new access time. */
async function openWithoutAccessTime(path: string): Promise<{ handle: FileHandle; hidesOwnReads: boolean }> {
  try {
    return { handle: await open(path, READ | constants.O_NOATIME), hidesOwnReads: true };
  } catch (error) {
    if (causeOf(error) !== 'EPERM') throw error;
    return { handle: await open(path, READ), hidesOwnReads: false };
  }
}

/** A host with containers has thousands of mounts, and a rotation reads each managed file every second. */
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

async function mountOf({ fd }: FileHandle): Promise<string | undefined> {
  return /^mnt_id:\s*(\d+)/m.exec(await readFile(`/proc/self/fdinfo/${fd}`, 'latin1'))?.[1];
}

async function copyPermissions(model: FileHandle, stats: BigIntStats, file: FileHandle): Promise<void> {
  await file.chown(Number(stats.uid), Number(stats.gid));
  if (!copyAttributes(model.fd, file.fd)) throw unusable('its ACL or extended attributes cannot be copied');
  // The agent's sandbox forbids the setuid and setgid bits. Linux also clears them when an ordinary user writes to a program.
  await file.chmod(Number(stats.mode) & 0o1777);
}

function unusable(cause: string): RollcallError {
  return new RollcallError('managed_file_unusable', { cause: CAUSES[cause] ?? cause });
}
