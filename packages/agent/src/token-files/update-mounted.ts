/**
 * Keeps token files current inside containers. A token file's path is a symbolic link to a directory that contains a
 * secret, and each write points the link to a new directory. A container that has bind-mounted the path, or a file
 * below it, still sees the earlier directory.
 *
 * `watch-readers.ts` therefore calls this module to copy the current files into each earlier directory that is mounted.
 */

import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import { fieldFileNames } from '@rollcall/platforms/internal/field-formats';
import { aliasFileNames } from '../legacy/token-file-aliases.ts';
import { isDiskFull, systemCode } from '../state/files-on-disk.ts';
import { fileNames, identityFileNames } from './file-formats.ts';
import type { TokenMount } from './mounts.ts';
import type { Permissions, TokenFileStorage } from './ports.ts';
import { assertSafeParent, type PublishPorts } from './publish.ts';
import { isDirectoryName, parentOf, prefixOf } from './token-file-names.ts';

export interface MountedPorts extends PublishPorts {
  readonly random: Random;
}

export interface MountedPath {
  readonly path: string;
  /** The file names of the rendered templates in the directory. */
  readonly templates: readonly string[];
  /** The hub has withdrawn the secret from this host, so a missing path means that containers must lose it too. */
  readonly isDropped: boolean;
}

type Content = Permissions & { readonly bytes: Uint8Array };

const WITHDRAWN = 'withdrawn-';

/**
 * Copies the current files of the token file into each mounted directory, and removes obsolete files there. Returns the
 * mounts that still do not show the current content, because their source was deleted or the update failed.
 */
export async function updateMounted(
  ports: MountedPorts,
  at: MountedPath,
  mounts: readonly TokenMount[],
): Promise<readonly TokenMount[]> {
  const stale = mounts.filter(({ isDeleted }) => isDeleted);
  const attached = mounts.filter(({ isDeleted }) => !isDeleted);
  for (const directory of new Set(attached.map((mount) => mount.directory))) {
    const sharing = attached.filter((mount) => mount.directory === directory);
    if (!(await updateDirectory(ports, at, directory, sharing).catch(() => false))) stale.push(...sharing);
  }
  return stale;
}

/** Updates one mounted directory. Returns whether all of its `mounts` now show the current content. */
async function updateDirectory(
  ports: MountedPorts,
  { path, templates, isDropped }: MountedPath,
  directoryName: string,
  mounts: readonly TokenMount[],
): Promise<boolean> {
  const { files } = ports;
  const link = await files.inspect(path);
  if (link.kind === 'link' && link.target === directoryName) return true;
  const source = await files.inspectTarget(path);
  const hasSource = link.kind === 'link' && isDirectoryName(path, link.target) && source.kind === 'directory';
  if (!hasSource && !isDropped) return false;
  await assertSafeParent(ports, path);
  const directory = `${parentOf(path)}/${directoryName}`;
  const found = await files.inspect(directory);
  if (found.kind !== 'directory') return false;
  if (hasSource && !hasSamePermissions(source, found)) await files.setPermissions(directory, source);
  let isCurrent = true;
  for (const name of [...fileNames, ...fieldFileNames, ...aliasFileNames, ...identityFileNames, ...templates]) {
    const file = { path: `${directory}/${name}`, isMounted: mounts.some((mount) => mount.file === name) };
    try {
      const wanted = hasSource ? await readIfPresent(files, `${path}/${name}`) : undefined;
      if (wanted === undefined) await withdraw(ports, file, found.uid);
      else if (!(await replace(files, file, wanted, `${parentOf(path)}/${prefixOf(path)}file`))) isCurrent = false;
      if (wanted === undefined && file.isMounted && !isDropped) isCurrent = false;
    } catch {
      // Continue, because a revoked token must still be removed from the remaining files.
      isCurrent = false;
    }
  }
  return isCurrent;
}

interface MountedFile {
  readonly path: string;
  /** The file itself is mounted. Such a mount keeps its old content if the file is replaced or removed. */
  readonly isMounted: boolean;
}

/**
 * Writes `wanted` to the file, and returns whether every mount shows the new content. The file is replaced atomically,
 * unless its permissions are unchanged and it is mounted or the disk is full. Then it is overwritten in place.
 */
async function replace(
  files: TokenFileStorage,
  { path, isMounted }: MountedFile,
  wanted: Content,
  temporary: string,
): Promise<boolean> {
  const present = await readIfPresent(files, path);
  // A user who has lost access may still have the old file open, so new permissions need a new file.
  const mayOverwrite = present !== undefined && hasSamePermissions(present, wanted);
  if (mayOverwrite && Buffer.compare(present.bytes, wanted.bytes) === 0) return true;
  if (!isMounted || !mayOverwrite) {
    try {
      const permissions = { mode: wanted.mode & 0o666, uid: wanted.uid, gid: wanted.gid };
      const beforeRename = (): Promise<void> => files.setPermissions(temporary, permissions);
      await replaceAtomically(files, path, wanted.bytes, { temporary, beforeRename, sync: 'file' });
      return !isMounted;
    } catch (error) {
      if (!mayOverwrite || !isDiskFull(systemCode(error) ?? '')) throw error;
    }
  }
  const directory = await files.inspect(parentOf(path));
  if (directory.kind !== 'directory') return false;
  await files.overwrite(path, wanted.bytes, directory.uid);
  return true;
}

/**
 * Removes the file if it exists. A file that is itself mounted is overwritten with a random value instead. It is not
 * emptied, because a careless program could accept a request without a token as a match for an empty file.
 */
async function withdraw({ files, random }: MountedPorts, { path, isMounted }: MountedFile, uid: number): Promise<void> {
  const present = await readIfPresent(files, path);
  if (present === undefined) return;
  if (!isMounted) await files.remove(path);
  else if (!Buffer.from(present.bytes).toString().startsWith(WITHDRAWN))
    await files.overwrite(path, utf8(`${WITHDRAWN}${encodeHex(random(32))}`), uid);
}

async function readIfPresent(files: TokenFileStorage, path: string): Promise<Content | undefined> {
  try {
    return await files.readWithPermissions(path, limits.tokenFileMaxBytes);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function hasSamePermissions(one: Permissions, other: Permissions): boolean {
  return one.mode === other.mode && one.uid === other.uid && one.gid === other.gid;
}
