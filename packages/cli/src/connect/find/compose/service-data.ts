/** Decides which of the files that a Compose service can read may contain its data. */

import { posix } from 'node:path';
import { type Copy, mayBeData } from '@rollcall/core/internal/managed-files';
import type { Container } from '@rollcall/core/internal/units';
import { isWithin } from '@rollcall/protocol/adapters/search-files';

/** What a service's definition says about its files. All paths of the host are without links. */
export interface ServiceLayout {
  /** The Compose files, those with Compose's own variables, and the sources of the service's `secrets` and `configs`. */
  readonly loaded: readonly string[];
  readonly mounts: Container['Mounts'];
  /** With the keys of `settingsOf`. */
  readonly settings: ReadonlyMap<string, string>;
}

/**
 * Returns whether Rollcall must leave the file alone unless an operator names it. A program keeps its data in the folders
 * that it may write, and a record there can look exactly like a setting. So such a file counts only if the service names it,
 * or if `isOnlySource`: the service has one of its secrets in no other file or variable.
 */
export function mayBeServiceData(
  path: string,
  copies: readonly Copy[],
  layout: ServiceLayout,
  isOnlySource: boolean,
): boolean {
  const { loaded, settings } = layout;
  if (loaded.includes(path)) return false;
  const mounts = layout.mounts.filter(({ Source }) => isWithin(path, Source));
  const isEnvFile = mounts.length === 0 && copies.some((copy) => settings.has(`environment.${variableOf(copy)}`));
  if (isEnvFile) return false;
  const isNamed = mounts.some(({ Source, Destination }) => {
    const seenAs = posix.join(Destination, path.slice(Source.length));
    return (
      Source === path || [...settings.values()].some((text) => text.split(/[\s="',;]|:(?:\/\/)?/).includes(seenAs))
    );
  });
  const isWritable = mounts.some(({ RW }) => RW !== false);
  const isLikelyRead = isNamed || isOnlySource || path.startsWith('/etc/');
  return (isWritable && !isLikelyRead) || mayBeData(path, copies);
}

/** Returns the variable that the copy's line would set in an `env_file`. */
function variableOf({ layer: { text }, from }: Copy): string {
  const line = text.slice(text.lastIndexOf('\n', from) + 1, from);
  return /^\s*(?:export\s+)?([\w.-]+)\s*[=:]/.exec(line)?.[1] ?? '';
}
