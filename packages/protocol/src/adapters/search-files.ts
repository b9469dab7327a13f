/**
 * Lists and reads files for the scan, which searches a host for copies of a secret. It only reads, and is written for a
 * live system, where files may disappear, grow, or turn out to be pipes or devices. All functions are synchronous, and
 * keep one file open at a time.
 */
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  opendirSync,
  openSync,
  readlinkSync,
  readSync,
  type Stats,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { visitLayers } from '@rollcall/core/search';
import { codeOf } from './file-info.ts';

export interface FoundEntry {
  /** `unread` is an entry that exists but cannot be read. `too_large` is an entry whose path is too long to open. */
  readonly kind: 'file' | 'link' | 'unread' | 'too_large';
  /** The path for display and filters. Bytes that are not UTF-8 become U+FFFD, so this path may not exist. */
  readonly path: string;
  /** The path to open. */
  readonly rawPath: Buffer;
}

function entryAt<Kind>(kind: Kind, rawPath: Buffer) {
  return { kind, path: rawPath.toString(), rawPath };
}

/**
 * Yields every file and symbolic link below `root`, or `root` itself if it is a file, except the paths that `isSkipped`
 * selects. Links are not followed, so a loop does no harm. A directory that cannot be listed is yielded as `unread` or
 * `too_large`, and one that has disappeared is omitted.
 */
export function* listFiles(root: string | Buffer, isSkipped: (path: string) => boolean): Generator<FoundEntry> {
  const top: Buffer = Buffer.from(root);
  const waiting = isSkipped(top.toString()) ? [] : [top];
  for (let directory = waiting.pop(); directory !== undefined; directory = waiting.pop()) {
    try {
      for (const entry of readDirectory(directory)) {
        if (isSkipped(entry.path)) continue;
        if (entry.kind === 'directory') waiting.push(entry.rawPath);
        else yield { ...entry, kind: entry.kind };
      }
    } catch (error) {
      const kind = directory === top && codeOf(error) !== 'ENOENT' ? kindOfRoot(top) : outcomeOf(error);
      if (kind !== 'gone') yield entryAt(kind, directory);
    }
  }
}

export interface ReachedEntry extends FoundEntry {
  /** The path at which the entry was found. For a followed link, this is the link, and `path` is its target. */
  readonly listedPath: string;
  /** If the entry is outside the roots: the directory, reached through a link, below which it was found. */
  readonly linkedDirectory: string | undefined;
}

/**
 * Like `listFiles`, but follows links. Yields everything below `roots`, which must be real paths, and then below each
 * directory that a link points to. A link to a file is yielded as that file, and an entry of the kind `link` has
 * nothing to read. A link to one of its own parent directories is not followed, because it could add the whole disk.
 */
export function* reachFiles(
  roots: readonly Buffer[],
  isSkipped: (path: string, isLinkTarget: boolean) => boolean,
): Generator<ReachedEntry> {
  const queue = [...roots];
  const queued = new Set(roots.map(String));
  const isQueued = (path: string): boolean => queued.has(path) || (path !== dirname(path) && isQueued(dirname(path)));
  for (const [index, root] of queue.entries()) {
    const top = root.toString();
    const linkedDirectory = index < roots.length ? undefined : top;
    for (const listed of listFiles(root, (path) => path !== top && (queued.has(path) || isSkipped(path, false)))) {
      const target = listed.kind === 'link' ? followLink(listed.rawPath) : undefined;
      const isFollowed = target !== undefined && !isSkipped(target.path, true);
      const leadsToNewDirectory = isFollowed && target.kind === 'directory' && !isQueued(target.path);
      if (leadsToNewDirectory && !isWithin(listed.path, target.path)) {
        queue.push(target.rawPath);
        queued.add(target.path);
      }
      const entry = isFollowed && target.kind !== 'directory' ? { ...target, kind: target.kind } : listed;
      yield { ...entry, listedPath: listed.path, linkedDirectory };
    }
  }
}

/** Returns whether `path` is `directory` or inside it. */
export function isWithin(path: string, directory: string): boolean {
  return directory === '/' || `${path}/`.startsWith(`${directory}/`);
}

type LinkTarget = Omit<FoundEntry, 'kind'> & { readonly kind: FoundEntry['kind'] | 'directory' };

/**
 * Returns the file or directory that a link points to, or `undefined` if it points to something else or to nothing.
 * Never throws: a link that cannot be resolved for another reason is returned as `unread` or `too_large`.
 */
function followLink(link: Buffer): LinkTarget | undefined {
  try {
    const target = resolveLink(link);
    if (target === undefined) return undefined;
    const stat = statSync(target);
    if (stat.isDirectory()) return entryAt('directory', target);
    return stat.isFile() ? entryAt('file', target) : undefined;
  } catch (error) {
    const kind = outcomeOf(error);
    return kind === 'gone' ? undefined : entryAt(kind, link);
  }
}

/**
 * Matches /proc, /sys and the entries of /dev, into which links are not followed, because any user could link to a file
 * there that even root cannot read. /dev/shm is exempt, because it contains ordinary files.
 */
const KERNEL_PATH = /^\/(?:proc$|sys$|dev\/(?!shm(?:\/|$)))/;
/** The most links that Linux follows in one path. */
const MAX_LINKS = 40;

/**
 * Like `realpath` for an absolute path, but returns `undefined` for a loop or a path through /proc, /sys or /dev. It
 * resolves one name at a time, because `realpath` can fail inside /proc without saying where. Latin-1 preserves names
 * that are not UTF-8.
 */
function resolveLink(link: Buffer): Buffer | undefined {
  const names = link.toString('latin1').split('/');
  let resolved = '/';
  let links = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const path = join(resolved, name);
    if (KERNEL_PATH.test(path) || links > MAX_LINKS) return undefined;
    const rawPath = Buffer.from(path, 'latin1');
    if (lstatSync(rawPath).isSymbolicLink()) {
      const target = readlinkSync(rawPath, 'latin1');
      links += 1;
      names.unshift(...target.split('/'));
      if (target.startsWith('/')) resolved = '/';
    } else resolved = path;
  }
  return Buffer.from(resolved, 'latin1');
}

/** Classifies a root that could not be listed. An operator chose it, so it is reported unless it does not exist. */
function kindOfRoot(root: Buffer): 'file' | 'unread' | 'gone' {
  try {
    return lstatSync(root).isFile() ? 'file' : 'unread';
  } catch (error) {
    return ['ENOENT', 'ENOTDIR'].includes(codeOf(error)) ? 'gone' : 'unread';
  }
}

/** Skips sockets, pipes and devices. Streams the entries, because a directory may have millions. */
function* readDirectory(
  parent: Buffer,
): Generator<{ kind: 'directory' | 'file' | 'link'; path: string; rawPath: Buffer }> {
  const prefix = parent.toString() === '/' ? parent : Buffer.concat([parent, Buffer.from('/')]);
  // Node's types omit the encoding `buffer`, with which each name is a Buffer.
  const directory = opendirSync(parent, { bufferSize: 256, encoding: 'buffer' as BufferEncoding });
  try {
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) {
      const path = Buffer.concat([prefix, Buffer.from(entry.name)]);
      if (entry.isDirectory()) yield entryAt('directory', path);
      else if (entry.isFile()) yield entryAt('file', path);
      else if (entry.isSymbolicLink()) yield entryAt('link', path);
    }
  } finally {
    directory.closeSync();
  }
}

export interface ReadLimits {
  /** Larger files are not read. */
  readonly maxBytes: number;
  /** Passed to `visitLayers`. */
  readonly layers?: Parameters<typeof visitLayers>[2];
  /** A buffer to reuse for the content, if the file fits. `visit` must then not keep a piece after it returns. */
  readonly scratch?: Buffer;
  /** Called with the open file before it is read. */
  readonly beforeRead?: (fd: number, stat: Stats) => void;
}

/**
 * Calls `visit` with the content of a file and with its decoded forms, piece by piece, until `visit` returns `true`.
 * Returns `read` on success, `unread` if the file cannot be read, and `too_large` if it exceeds a limit. Returns `gone`
 * if the file or its process no longer exists, or something other than a regular file has replaced it.
 */
export function readPieces(
  path: string | Buffer,
  { maxBytes, layers, scratch, beforeRead }: ReadLimits,
  visit: (piece: Buffer) => boolean,
): 'read' | 'unread' | 'too_large' | 'gone' {
  let file: number | undefined;
  try {
    // Without O_NONBLOCK, opening a pipe would wait for a writer.
    file = openWithoutAccessTime(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stat = fstatSync(file);
    if (!stat.isFile()) return 'gone';
    if (stat.size > maxBytes) return 'too_large';
    beforeRead?.(file, stat);
    const room = stat.size + MIN_BYTES;
    let content = scratch !== undefined && scratch.length >= room ? scratch : Buffer.allocUnsafe(room);
    // A file may grow while it is read.
    for (let filled = 0; filled <= maxBytes; ) {
      if (filled === content.length) content = Buffer.concat([content], 2 * filled);
      const read = readSync(file, content, filled, content.length - filled, null);
      if (read === 0) return visitLayers(content.subarray(0, filled), visit, layers);
      filled += read;
    }
    return 'too_large';
  } catch (error) {
    return outcomeOf(error);
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/**
 * Opens a file so that reading it does not update its access time, and returns the descriptor. Rollcall uses access
 * times to tell whether a program has read a managed file. Only root and the file's owner may use O_NOATIME, so for
 * other users the file is opened normally.
 */
export function openWithoutAccessTime(path: string | Buffer, flags: number): number {
  try {
    return openSync(path, flags | constants.O_NOATIME);
  } catch (error) {
    if (codeOf(error) !== 'EPERM') throw error;
    return openSync(path, flags);
  }
}

/** The room to allocate beyond a file's reported size, because files in /proc report a size of 0. */
const MIN_BYTES = 16_384;

/**
 * Classifies a file system error. `unread` blocks rotations, so it is not used for errors that any user can cause in
 * their own directories: an overlong path, or an entry that was replaced with a link (`ELOOP`) or a socket (`ENXIO`)
 * after it was listed.
 */
function outcomeOf(error: unknown): 'unread' | 'too_large' | 'gone' {
  const code = codeOf(error);
  if (code === 'ENAMETOOLONG') return 'too_large';
  return ['ENOENT', 'ESRCH', 'ENOTDIR', 'ELOOP', 'ENXIO'].includes(code) ? 'gone' : 'unread';
}
