/** Reads the built dashboard from the single executable, or from the build of `packages/dashboard`. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { getAsset, getAssetKeys, isSea } from 'node:sea';

/** By path below the dashboard's URL, such as `index.html`. */
export type PageFiles = ReadonlyMap<string, Buffer>;

const PREFIX = 'dashboard/';

/** Empty if the dashboard has not been built. */
export function readPageFiles(): PageFiles {
  if (isSea()) {
    const keys = getAssetKeys().filter((key) => key.startsWith(PREFIX));
    return new Map(keys.map((key) => [key.slice(PREFIX.length), Buffer.from(getAsset(key))]));
  }
  // This file runs from hub/src/adapters, hub/dist/adapters or cli/dist/bundle, which are equally deep.
  const dir = join(import.meta.dirname, '../../../dashboard/dist');
  const entries = existsSync(dir) ? readdirSync(dir, { recursive: true, withFileTypes: true }) : [];
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  return new Map(paths.map((path) => [relative(dir, path), readFileSync(path)]));
}
