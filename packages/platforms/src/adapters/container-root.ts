/** Reaches the files of a running container from its host. */
import { lstatSync } from 'node:fs';
import { resolve } from 'node:path';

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
