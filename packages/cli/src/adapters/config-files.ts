/**
 * Implements `ConfigFiles` on the real file system. Commands such as `rollcall agent join` and `rollcall service
 * connect` use it to read and write configuration files, usually as root. The interface is documented in
 * `../config/config-files.ts`.
 */

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  chmod,
  constants,
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  realpath,
  rm,
  rmdir,
  stat,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { unreadableFile } from '@rollcall/core/text';
import { codeOf } from '@rollcall/protocol/adapters/file-info';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';
import type { ConfigFile, ConfigFiles } from '../config/config-files.ts';
import { usageError } from '../usage-error.ts';

export const nodeConfigFiles: ConfigFiles = {
  uid: process.getuid?.() ?? 0,
  list: (directory) =>
    readdir(directory).catch((error: unknown) => {
      if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return [];
      throw unreadableFile(directory, error, 0);
    }),
  read,
  put,
  async append(path, before, text) {
    await edit(path, before, (file) => file.write(text, before.length));
    return () => edit(path, Buffer.concat([before, Buffer.from(text)]), (file) => file.truncate(before.length));
  },
  async touch(path) {
    await makeDirectory(dirname(path));
    await writeFile(path, '', { flag: 'wx', mode: 0o640 }).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST') throw error;
    });
  },
  realPath: (path) => realpath(path),
  makeDirectory,
  remove: (path) => rm(path, { force: true }),
  removeTree: (path) => rm(path, { force: true, recursive: true }),
  removeIfEmpty: (directory) => rmdir(directory).catch(() => undefined),
};

/** Returns the file, with its owner and group unless it is world-readable, or `undefined` if it does not exist. */
async function read(path: string): Promise<ConfigFile | undefined> {
  try {
    const [{ mode, uid, gid }, text] = await Promise.all([stat(path), readFile(path, 'utf8')]);
    if ((mode & 0o004) !== 0) return { path, text };
    return { path, text, readers: { owner: String(uid), group: (mode & 0o040) === 0 ? undefined : String(gid) } };
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/**
 * Applies `change` to the file in place, if the file still contains exactly `content`. Throws a usage error otherwise.
 * The content is compared through the open file, because the file's owner can replace the path with a link at any time.
 */
async function edit(path: string, content: Buffer, change: (file: FileHandle) => Promise<unknown>): Promise<void> {
  await using file = await open(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  if ((await file.stat()).size !== content.length || !content.equals(await file.readFile()))
    throw usageError(`${path} has changed since the plan was made`, 'Repeat the command.');
  await change(file);
  await file.sync();
}

/**
 * Atomically writes the file, and creates its directory. Returns `false` if the content, owner and mode were already as
 * requested. Without `readers`, the file is world-readable. Throws if the path is not safe for root to write.
 */
async function put({ path, text, readers }: ConfigFile): Promise<boolean> {
  await assertSafeForRoot(path);
  await makeDirectory(dirname(path));
  return replaceAtomically(systemWrites, path, Buffer.from(text), {
    temporary: join(dirname(path), `.${randomUUID()}`),
    sync: 'file',
    async beforeRename(temporary) {
      if (readers === undefined) await chmod(temporary, 0o644);
      else await setReaders(temporary, readers);
      return (await readMetadataAndContent(temporary)) !== (await readMetadataAndContent(path).catch(() => undefined));
    },
  });
}

/**
 * Sets the file's owner and group, and lets the group read it. Throws a usage error if that change of ownership fails.
 * It runs chown(1), which resolves names through nsswitch.conf, as Node cannot.
 */
async function setReaders(path: string, { owner = '', group }: NonNullable<ConfigFile['readers']>): Promise<void> {
  const accounts = group === undefined ? owner : `${owner}:${group}`;
  if (accounts === '') return;
  await promisify(execFile)('chown', ['--', accounts, path]).catch(() => {
    throw usageError(`cannot change the owner of a file to ${accounts}`, 'Check --owner and --group.');
  });
  if (group !== undefined) await chmod(path, 0o640);
}

/** Returns the mode, owner, group and content as one string, for comparing two files. */
async function readMetadataAndContent(path: string): Promise<string> {
  const { mode, uid, gid } = await stat(path);
  return `${mode} ${uid} ${gid} ${await readFile(path, 'utf8')}`;
}

/**
 * Creates the directory and its missing parents with mode 0755, regardless of the umask, because programs of other
 * users read the files in it.
 */
async function makeDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o755 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await chmod(made, 0o755);
}
