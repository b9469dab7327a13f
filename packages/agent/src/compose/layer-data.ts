/** Decides which of a container's own files would be lost if Compose created it again. */
import { posix } from 'node:path';
import { isWithin } from '@rollcall/protocol/adapters/search-files';

/** From the engine's `GET /containers/ID/changes`. */
export interface Change {
  readonly Path: string;
  readonly Kind: number;
}

const ADDED = 1;
const DELETED = 2;
/** No program may expect these to last. */
const TEMPORARY = /^\/(?:tmp|run|dev|var\/(?:tmp|run|lock|cache))(?:\/|$)|\/(?:__pycache__|\.cache)(?:\/|$)|\.pid$/;
const LOGS = '/var/log';

/** The changed paths outside `spared`, without the folders that only lead to others. Some may still be folders. */
export function listOwnPaths(changes: readonly Change[], spared: readonly string[]): string[] {
  const parents = new Set(changes.map(({ Path }) => posix.dirname(Path)));
  return changes.flatMap(({ Path, Kind }) =>
    Kind === DELETED || parents.has(Path) || TEMPORARY.test(Path) || spared.some((one) => isWithin(Path, one))
      ? []
      : Path,
  );
}

/** What consent to lose this path covers: its outermost folder that the image lacks, or else only the path itself. */
export function scopeOf(path: string, changes: readonly Change[]): string {
  if (isWithin(path, LOGS)) return LOGS;
  const added = changes.filter(({ Path, Kind }) => Kind === ADDED && isWithin(path, Path));
  return added.reduce((outer, { Path }) => (Path.length < outer.length ? Path : outer), path);
}
