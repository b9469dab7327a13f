/**
 * Replaces a file atomically, by writing a temporary file and renaming it. The agent, the hub and the command line all
 * use this. Errors from the operating system are passed on unchanged.
 */
import type { Files, WritableFile } from './ports.ts';

/**
 * The operations of `Files` that a replacement needs. `File` may offer more to `prepare`, such as a file descriptor.
 */
export interface FileWrites<File extends WritableFile = WritableFile>
  extends Pick<Files, 'rename' | 'remove' | 'syncDirectory'> {
  create(path: string, mode: number): Promise<File>;
}

export interface Replacement<File extends WritableFile = WritableFile> {
  /** The temporary file's path, which must be on the same file system as `path`. The default is `path` plus `.tmp`. */
  readonly temporary?: string;
  /** The mode with which the temporary file is created. The default is 0o600. */
  readonly mode?: number;
  /**
   * What to flush to disk. The default is `file and directory`. With `file`, a power loss may bring back the old file.
   * With `nothing`, it may also leave an incomplete file.
   */
  readonly sync?: 'file and directory' | 'file' | 'nothing';
  /** Called with the open temporary file after all content is written, to set its owner, mode and attributes. */
  readonly prepare?: (file: File) => Promise<void>;
  /** Called with the path of the closed temporary file. If it resolves to `false`, `path` is not replaced. */
  readonly beforeRename?: (temporary: string) => Promise<unknown>;
  /** Runs last, for example to read the file back. */
  readonly afterRename?: () => Promise<void>;
  /** If set, a failure leaves the temporary file in place, and the next write removes it. */
  readonly keepsLeftover?: boolean;
}

type Content = Uint8Array | AsyncIterable<Uint8Array>;

/**
 * Creates or replaces `path`. Resolves to `true`, or to `false` if `beforeRename` declined. A reader sees either the
 * old file or the complete new file, with its final owner and mode. By default, that is also true after a power loss,
 * and the new file is on disk when this resolves.
 *
 * It creates a temporary file, writes, prepares and syncs it, renames it to `path`, and syncs the directory. It does
 * not follow a symbolic link at either name. Calls with the same temporary name must not overlap.
 *
 * On failure, it removes the temporary file (unless `keepsLeftover` is set) and rethrows the error. `path` is then
 * unchanged, unless the failure came from the directory's sync or from `afterRename`.
 */
export async function replaceAtomically<File extends WritableFile>(
  files: FileWrites<File>,
  path: string,
  content: Content,
  how: Replacement<File> = {},
): Promise<boolean> {
  const { temporary = `${path}.tmp`, mode = 0o600, sync = 'file and directory' } = how;
  try {
    await fill(await createAnew(files, temporary, mode), content, how);
    if (how.beforeRename !== undefined && (await how.beforeRename(temporary)) === false) {
      await files.remove(temporary).catch(() => undefined);
      return false;
    }
    await files.rename(temporary, path);
    if (sync === 'file and directory') await files.syncDirectory(directoryOf(path));
    if (how.afterRename !== undefined) await how.afterRename();
    return true;
  } catch (error) {
    // If this fails too, the next write removes the file.
    if (how.keepsLeftover !== true) await files.remove(temporary).catch(() => undefined);
    throw error;
  }
}

/** Writes all content to a new file, calls `prepare`, and syncs the file. Closes the file even after a failure. */
export async function fill<File extends WritableFile>(
  file: File,
  content: Content,
  { prepare, sync }: Pick<Replacement<File>, 'prepare' | 'sync'> = {},
): Promise<void> {
  try {
    if (Symbol.asyncIterator in content) for await (const piece of content) await writeAll(file, piece);
    else await writeAll(file, content);
    if (prepare !== undefined) await prepare(file);
    // Never retry a failed sync: the kernel may have marked the pages clean and would report success.
    if (sync !== 'nothing') await file.sync();
  } catch (error) {
    await file.close().catch(() => undefined);
    throw error;
  }
  await file.close();
}

/** Creates the file. A leftover file is removed instead of reused, because it could be a link or be open elsewhere. */
async function createAnew<File extends WritableFile>(
  files: FileWrites<File>,
  path: string,
  mode: number,
): Promise<File> {
  try {
    return await files.create(path, mode);
  } catch (error) {
    if ((error as { readonly code?: unknown } | null)?.code !== 'EEXIST') throw error;
  }
  await files.remove(path);
  return files.create(path, mode);
}

async function writeAll(file: WritableFile, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length; ) {
    const taken = await file.write(bytes.subarray(at));
    if (taken <= 0) throw new Error('the write made no progress');
    at += taken;
  }
}

function directoryOf(path: string): string {
  const at = path.lastIndexOf('/');
  return at < 0 ? '.' : path.slice(0, Math.max(1, at));
}
