/**
 * Writes and removes token files on disk. A token file is a symlink to a sibling directory that contains a secret's
 * files. The callers decide what to write.
 *
 * A write is atomic: it creates and syncs a new directory, and then renames a new symlink over the old one. A program
 * that opens the path gets either the old directory or the new one, each with matching tokens, even after a crash.
 */

import { RollcallError } from '@rollcall/core/errors';
import { fill } from '@rollcall/core/internal/replace-atomically';
import { fieldFileNames } from '@rollcall/platforms/internal/field-formats';
import { findUnsafeDirectory } from '@rollcall/protocol';
import { aliasFileNames } from '../legacy/token-file-aliases.ts';
import { isDiskFull, systemCode } from '../state/files-on-disk.ts';
import { fileNames, identityFileNames } from './file-formats.ts';
import { inspectDirectory, type LiveContent } from './live-token-file.ts';
import type { TokenMount } from './mounts.ts';
import type { TokenFileRecord, WantedTokenFile, WrittenTokenFile } from './plan-token-file.ts';
import type { TokenFileStorage } from './ports.ts';
import { type Projection, withdrawn } from './project-assignment.ts';
import { isDirectoryName, newLinkPath, parentOf } from './token-file-names.ts';

export interface PublishPorts {
  readonly files: TokenFileStorage;
  /** The user that the agent runs as. */
  readonly uid: number;
}

type Place = Pick<TokenFileRecord, 'path' | 'templates'>;

/**
 * What the path should have: the files of a secret (`content`), empty token lists (`empty`), or nothing (`absent`).
 *
 * Removing the files does not make a program stop accepting a token: a library keeps its last tokens while it cannot
 * read the file, and nginx and Caddy keep their old configuration if a map is missing. That is why `empty` exists.
 */
type Plan = FilesPlan | { readonly kind: 'absent' };

type FilesPlan = ({ readonly kind: 'content'; readonly projection: Projection } | { readonly kind: 'empty' }) & {
  /** Base name of the new directory. */
  readonly directory: string;
  readonly permissions: Omit<WantedTokenFile, 'projection'>;
  /**
   * What is at the path now. With `nothing`, the write fails if a file has appeared there. With `revoked`, the old
   * files may be removed to make room on a full disk.
   */
  readonly replaces: 'nothing' | 'valid' | 'revoked';
};

/**
 * Makes the path match the plan. After a write, returns the new directory's content as it was read back. Throws
 * `token_file_parent_unsafe`, `token_file_owner_refused`, a system error, or an `Error` if the content read back
 * differs.
 *
 * After a failed write, the path has its old files or the new ones. The exception is a full disk: files with a revoked
 * token are then removed to make room, and stay removed if the new files still do not fit.
 */
export async function publish(ports: PublishPorts, place: Place, plan: FilesPlan): Promise<LiveContent>;
export async function publish(ports: PublishPorts, place: Place, plan: Plan): Promise<unknown>;
export async function publish(ports: PublishPorts, place: Place, plan: Plan): Promise<LiveContent | undefined> {
  const { files } = ports;
  await assertSafeParent(ports, place.path);
  if (plan.kind === 'absent') return removeTokenFile(files, place);
  let written: LiveContent;
  try {
    written = await makeDirectory(files, `${parentOf(place.path)}/${plan.directory}`, plan);
    await switchLink(files, place.path, plan);
  } catch (error) {
    if (plan.replaces !== 'revoked' || !isDiskFull(systemCode(error) ?? '')) throw error;
    await removeTokenFile(files, place);
    return publish(ports, place, { ...plan, replaces: 'nothing' });
  }
  await files.syncDirectory(parentOf(place.path));
  return written;
}

/**
 * Throws `token_file_parent_unsafe` if another user can change a directory above `path`. Removals need this check too:
 * a user who swaps a directory for a link could make the agent delete files anywhere.
 */
export async function assertSafeParent({ files, uid }: PublishPorts, path: string): Promise<void> {
  const unsafe = await findUnsafeDirectory(files, parentOf(path), uid);
  if (unsafe !== undefined) throw new RollcallError('token_file_parent_unsafe', { cause: unsafe.fix, ...unsafe });
}

/** Creates the directory and returns its digest and permissions. No link points to it yet. */
async function makeDirectory(files: TokenFileStorage, directory: string, plan: FilesPlan): Promise<LiveContent> {
  const { content, digest } = plan.kind === 'content' ? plan.projection : withdrawn;
  const { mode, ...owners } = plan.permissions;
  await files.makeDirectory(directory, PRIVATE_DIRECTORY);
  const changesOwner = owners.uid !== undefined || owners.gid !== undefined;
  // Write the files concurrently, so that the file system can combine the syncs.
  const writes = [...content].map(async ([name, bytes]) => {
    const path = `${directory}/${name}`;
    await fill(await files.create(path, changesOwner ? PRIVATE_FILE : mode), bytes);
    if (changesOwner) await setPermissions(files, path, { mode, ...owners });
  });
  // After a failure, the caller removes the directory, so no write may still be running.
  await Promise.allSettled(writes);
  await Promise.all(writes);
  await setPermissions(files, directory, { mode: directoryMode(mode), ...owners });
  const [written] = await Promise.all([
    inspectDirectory(files, directory),
    files.syncDirectory(directory),
    files.syncDirectory(parentOf(directory)),
  ]);
  if (written?.digest !== digest) throw new Error('read-back verification failed');
  return written;
}

async function switchLink(files: TokenFileStorage, path: string, { directory, replaces }: FilesPlan): Promise<void> {
  if (replaces === 'nothing') await files.link(directory, path);
  else await files.rename(await makeLink(files, path, directory), path);
}

/**
 * Removes directories left over from crashes and earlier writes. Keeps the link's target, `alsoKeep`, mounted
 * directories, and those with other names or unknown files. Throws `token_file_parent_unsafe` or a system error.
 */
export async function clearLeftovers(
  ports: PublishPorts,
  { path, templates }: Place,
  alsoKeep?: Pick<WrittenTokenFile, 'directory' | 'former'>,
): Promise<void> {
  const { files } = ports;
  await assertSafeParent(ports, path);
  const found = await files.inspect(path);
  const keep = new Set([found.kind === 'link' && found.target, alsoKeep?.directory, alsoKeep?.former]);
  const leftovers = (await files.list(parentOf(path))).filter((name) => isDirectoryName(path, name) && !keep.has(name));
  const mounts = leftovers.length === 0 ? [] : await attachedMounts(files, path);
  for (const name of leftovers) {
    if (!mounts.some(({ directory }) => directory === name))
      await removeAgentDirectory(files, `${parentOf(path)}/${name}`, { templates, alsoFromShared: false });
  }
}

/**
 * Removes the link, if an agent created it, and then the token file's directories, including one that a program may
 * still be reading. The link is removed first, so that no program opens a half-empty directory. Can be repeated after a
 * crash.
 */
async function removeTokenFile(files: TokenFileStorage, { path, templates }: Place): Promise<undefined> {
  const found = await files.inspect(path);
  if (found.kind === 'link' && isDirectoryName(path, found.target)) {
    await files.remove(path);
    await files.syncDirectory(parentOf(path));
  }
  if ((await files.inspectTarget(parentOf(path))).kind === 'absent') return;
  const all = await attachedMounts(files, path);
  for (const name of await files.list(parentOf(path))) {
    const mounts = all.filter(({ directory }) => directory === name);
    if (isDirectoryName(path, name))
      await removeAgentDirectory(files, `${parentOf(path)}/${name}`, { templates, alsoFromShared: true, mounts });
  }
  await files.syncDirectory(parentOf(path));
}

/**
 * Returns the mounts of the token file's directories and files, except those whose source was already removed. A source
 * that is mounted must be kept, because nothing can update the mount after its removal.
 */
async function attachedMounts(files: TokenFileStorage, path: string): Promise<readonly TokenMount[]> {
  return (await (await files.readMounts()).of(path)).filter(({ isDeleted }) => !isDeleted);
}

/**
 * Removes a directory that an agent wrote. A directory with unknown files or mounts is kept. In that case,
 * `alsoFromShared` still deletes the agent's own files from it, except mounted ones.
 */
async function removeAgentDirectory(
  files: TokenFileStorage,
  directory: string,
  {
    templates,
    alsoFromShared,
    mounts = [],
  }: {
    readonly templates: readonly string[];
    readonly alsoFromShared: boolean;
    readonly mounts?: readonly TokenMount[];
  },
): Promise<void> {
  if ((await files.inspect(directory)).kind !== 'directory') return;
  const known: readonly string[] = [
    ...fileNames,
    ...fieldFileNames,
    ...aliasFileNames,
    ...identityFileNames,
    ...templates,
  ];
  const names = await files.list(directory);
  const ours = names.filter((name) => known.includes(name) && !mounts.some(({ file }) => file === name));
  const isShared = ours.length < names.length || mounts.length > 0;
  if (isShared && !alsoFromShared) return;
  for (const name of ours) await files.remove(`${directory}/${name}`);
  if (isShared) await files.syncDirectory(directory);
  else await files.removeDirectory(directory);
}

/** Until the files are complete, only the agent can read them. */
const PRIVATE_DIRECTORY = 0o700;
const PRIVATE_FILE = 0o600;

async function setPermissions(
  files: TokenFileStorage,
  path: string,
  permissions: Parameters<TokenFileStorage['setPermissions']>[1],
): Promise<void> {
  try {
    await files.setPermissions(path, permissions);
  } catch (error) {
    const isRefused = systemCode(error) === 'EPERM' && (permissions.uid !== undefined || permissions.gid !== undefined);
    throw isRefused ? new RollcallError('token_file_owner_refused', { cause: 'EPERM' }, { cause: error }) : error;
  }
}

/** Returns the directory's mode for files of `mode`. The group can enter the directory if it can read the files. */
function directoryMode(mode: number): number {
  return (mode & 0o040) === 0 ? 0o700 : 0o750;
}

/** Creates the temporary link to `directory`, replacing one that was left over, and returns its path. */
async function makeLink(files: TokenFileStorage, path: string, directory: string): Promise<string> {
  const link = newLinkPath(path);
  try {
    await files.link(directory, link);
  } catch (error) {
    if (systemCode(error) !== 'EEXIST' || (await files.inspect(link)).kind !== 'link') throw error;
    await files.remove(link);
    await files.link(directory, link);
  }
  return link;
}
