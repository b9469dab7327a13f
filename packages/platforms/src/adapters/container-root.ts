/** Reaches the files of a running container from its host. */
import { closeSync, constants, fstatSync, lstatSync, openSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';

const MOST_BYTES = 256 * 1024;

/**
 * The path on this host of `path` in the container of process `pid`. `undefined` if that is missing, or if any part
 * of it is a symbolic link, which would lead to the host's own files. Throws if this user may not look there.
 */
export function reachInside(pid: number, path: string): string | undefined {
  let reached = `/proc/${pid}/root`;
  for (const name of resolve('/', path).split('/').filter(Boolean)) {
    reached += `/${name}`;
    if (lstatSync(reached, { throwIfNoEntry: false })?.isSymbolicLink() !== false) return undefined;
  }
  return reached;
}

/** Returns the text of a small regular file as the running container sees it, or `undefined` if it cannot be read. */
export function readInside(pid: number, path: string): string | undefined {
  try {
    const reached = pid > 0 ? reachInside(pid, path) : undefined;
    if (reached === undefined || !lstatSync(reached).isFile()) return undefined;
    const fd = openSync(reached, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    try {
      const stats = fstatSync(fd);
      return stats.isFile() && stats.size <= MOST_BYTES ? readFileSync(fd, 'utf8') : undefined;
    } finally {
      closeSync(fd);
    }
  } catch {
    return undefined;
  }
}
