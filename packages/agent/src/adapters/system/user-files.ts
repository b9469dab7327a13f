/** Opens the paths that a user unit names with the permissions of its user, although this process is root. */
import { closeSync, constants, fstatSync, lstatSync, openSync, readlinkSync, readSync, type Stats } from 'node:fs';
import { dirname } from 'node:path';
import type { Account } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';
import { mayRead } from '../../scan/file-access.ts';
import { listGroups } from './user-accounts.ts';

export interface UserFile {
  /** Without links. */
  readonly path: string;
  readonly stats: Stats;
  /** Absent unless it is a regular file within the limit. */
  readonly content: Buffer | undefined;
}

/** `O_PATH` of open(2), which Node does not name. It opens no device, and waits for no pipe. */
const PATH_ONLY = 0o10_000_000;

/** Returns whether the user may read the file or folder at this path, which must have no link. */
export function isReadableBy({ uid }: Account, path: string, stats = attempt(() => lstatSync(path))): boolean {
  const folders = attempt(() => listFolders(path).map((folder) => lstatSync(folder)));
  if (stats === undefined || folders === undefined || !folders.every((one) => one.isDirectory())) return false;
  return mayRead({ uid, isInGroup: (gid) => listGroups(String(uid)).includes(gid) }, stats, folders);
}

/** Reads a file, and follows links. Returns `undefined` if it does not exist, or if the user may not read it. */
export function readAsUser(owner: Account, given: string, maxBytes: number): UserFile | undefined {
  // Every step uses the one descriptor, so a link that changes meanwhile cannot lead elsewhere.
  return withDescriptor(given, PATH_ONLY, (found) => {
    const link = `/proc/self/fd/${found}`;
    const path = readlinkSync(link);
    const stats = fstatSync(found);
    if (!isReadableBy(owner, path, stats)) return undefined;
    if (!stats.isFile() || stats.size > maxBytes) return { path, stats, content: undefined };
    const buffer = Buffer.alloc(stats.size);
    const bytes = withDescriptor(link, constants.O_NONBLOCK, (file) => readSync(file, buffer)) ?? 0;
    // Taken after the read, so that new content never comes with an old time.
    return { path, stats: fstatSync(found), content: buffer.subarray(0, bytes) };
  });
}

function listFolders(path: string): string[] {
  const folder = dirname(path);
  return folder === path ? [] : [folder, ...listFolders(folder)];
}

function withDescriptor<Result>(path: string, flags: number, use: (descriptor: number) => Result): Result | undefined {
  const descriptor = attempt(() => openSync(path, flags));
  if (descriptor === undefined) return undefined;
  try {
    return attempt(() => use(descriptor));
  } finally {
    closeSync(descriptor);
  }
}
