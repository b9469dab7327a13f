/**
 * Read-only file search on a live system, where files may disappear, grow, or turn out to be pipes or devices.
 * Synchronous, with one file open at a time.
 */
import { closeSync, constants, fstatSync, lstatSync, opendirSync, openSync, readSync } from 'node:fs';
import { codeOf } from './file-info.ts';

export interface FoundEntry {
  readonly kind: 'file' | 'link' | 'unread' | 'too_large';
  readonly path: string;
}

/**
 * Everything below `root`, or `root` itself if it is a file. Links are listed and not followed, so a loop does no harm. `unread`: a
 * directory that exists, but cannot be read. `too_large`: a directory whose path is too long.
 */
export function* listFiles(root: string, isSkipped: (path: string) => boolean): Generator<FoundEntry> {
  const waiting = isSkipped(root) ? [] : [root];
  for (let directory = waiting.pop(); directory !== undefined; directory = waiting.pop()) {
    try {
      for (const entry of readDirectory(directory)) {
        if (isSkipped(entry.path)) continue;
        if (entry.kind === 'directory') waiting.push(entry.path);
        else yield { kind: entry.kind, path: entry.path };
      }
    } catch (error) {
      const kind = directory === root && codeOf(error) !== 'ENOENT' ? kindOfRoot(root) : outcomeOf(error);
      if (kind !== 'gone') yield { kind, path: directory };
    }
  }
}

/** An operator chose the root, so a root that cannot be searched is always reported, unless it does not exist. */
function kindOfRoot(root: string): 'file' | 'unread' | 'gone' {
  try {
    return lstatSync(root).isFile() ? 'file' : 'unread';
  } catch (error) {
    return ['ENOENT', 'ENOTDIR'].includes(codeOf(error)) ? 'gone' : 'unread';
  }
}

/** Skips sockets, pipes and devices. Streams the entries, because a directory may have millions. */
function* readDirectory(parent: string): Generator<{ kind: 'directory' | 'file' | 'link'; path: string }> {
  const directory = opendirSync(parent, { bufferSize: 256 });
  try {
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) {
      const path = `${parent === '/' ? '' : parent}/${entry.name}`;
      if (entry.isDirectory()) yield { kind: 'directory', path };
      else if (entry.isFile()) yield { kind: 'file', path };
      else if (entry.isSymbolicLink()) yield { kind: 'link', path };
    }
  } finally {
    directory.closeSync();
  }
}

export interface ReadLimits {
  /** Larger files are not read. */
  readonly maxBytes: number;
  /** Bytes of overlap, so that a word and its delimiters always fit within one piece. */
  readonly overlap: number;
}

/**
 * Calls `visit` with the content of a file, piece by piece, until it returns `true`. A newline is added before and after the content.
 * `gone`: the file or its process does not exist anymore, or something other than a file has replaced it.
 */
export function readPieces(
  path: string,
  { maxBytes, overlap }: ReadLimits,
  visit: (piece: Buffer) => boolean,
): 'read' | 'unread' | 'too_large' | 'gone' {
  let file: number | undefined;
  try {
    // Without O_NONBLOCK, opening a pipe would wait for a writer.
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stat = fstatSync(file);
    if (!stat.isFile()) return 'gone';
    if (stat.size > maxBytes) return 'too_large';
    const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, Math.max(stat.size, MIN_BYTES)) + overlap + 2);
    piece[0] = NEWLINE;
    let filled = 1;
    // A file may grow while it is read.
    for (let total = 0; total <= maxBytes; ) {
      const read = readSync(file, piece, filled, piece.length - filled - 1, null);
      total += read;
      filled += read;
      if (read === 0) {
        piece[filled] = NEWLINE;
        visit(piece.subarray(0, filled + 1));
        return 'read';
      }
      if (filled < piece.length - 1) continue;
      if (visit(piece.subarray(0, filled))) return 'read';
      piece.copy(piece, 0, filled - overlap, filled);
      filled = overlap;
    }
    return 'too_large';
  } catch (error) {
    return outcomeOf(error);
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

const PIECE_BYTES = 1_048_576;
/** Files in /proc report a size of 0. */
const MIN_BYTES = 16_384;
const NEWLINE = 0x0a;

/**
 * `unread` blocks rotations, so it excludes errors that any user can cause with the shape of their own directories: an
 * overlong path, or an entry that was replaced with a link (`ELOOP`) or a socket (`ENXIO`) after it was listed.
 */
function outcomeOf(error: unknown): 'unread' | 'too_large' | 'gone' {
  const code = codeOf(error);
  if (code === 'ENAMETOOLONG') return 'too_large';
  return ['ENOENT', 'ESRCH', 'ENOTDIR', 'ELOOP', 'ENXIO'].includes(code) ? 'gone' : 'unread';
}
