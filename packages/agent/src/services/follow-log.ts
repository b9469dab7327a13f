/**
 * Follows a log file from a stored position, and passes on each line once. The agent uses it for the access logs of
 * proxies, and for the logs that issuers read.
 *
 * A position consists of a file id, an offset and a mark, which is a digest of up to 256 bytes before the offset. After
 * a log rotation (by rename, compression, or copy and truncate), the follower finds the file with that mark. It reads
 * the rest of that file, and then the newer files.
 */

import { hash } from 'node:crypto';
import { concatBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { LogFollower, LogOptions, LogPosition } from '@rollcall/platforms/internal/issuers';
import { WaitingLines } from './waiting-lines.ts';

/** How long a rotated access log has to be unchanged before the agent reads the next one. */
export const ROTATED_LOG_QUIET_MS = 5_000;

/** Access to log files. Errors carry the operating system's `code`. */
export interface LogFiles {
  /** Resolves to `undefined` if the file does not exist. */
  open(path: string): Promise<LogFile | undefined>;
  /** Lists the log's rotated files, oldest first. */
  rotated(path: string): Promise<readonly string[]>;
}

export interface LogFile {
  /** Stays the same when the file is renamed. */
  readonly id: string;
  /** If true, `read` returns the decompressed content, and `size` is not the length of that content. */
  readonly isCompressed?: boolean;
  /** Whether a read ended early, because the rest cannot be decompressed. */
  isDamaged?(): boolean;
  inspect(): Promise<{ readonly size: number; readonly changedMs: number }>;
  /** Returns fewer bytes at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

export type { LogFollower, LogPosition };

interface FollowOptions extends LogOptions {
  /** The clock for the `seenAtMs` argument of `onLine`. Defaults to `now`. */
  readonly monotonic?: () => number;
}

/**
 * Creates a follower of the log at `options.path`. Without `options.from`, it starts at the end of an existing log. Its
 * `read` calls `onLine` for each new non-blank line, and `onGap` if lines may be missing. `read` resolves to whether it
 * has caught up with the live log. It rejects with the system error: `ENOENT` if there is no log, or `EAGAIN` if a
 * rotated file moved while it was being opened.
 */
export function createLogFollower(files: LogFiles, options: FollowOptions): LogFollower {
  const { path, from, now, onLine, onGap, onTruncated } = options;
  let position = from;
  let file: LogFile | undefined;
  /** The first bytes that were read from `file`. They identify a copy that ends before the position. */
  let head: Uint8Array = new Uint8Array();
  const waiting = new WaitingLines();

  const moveTo = async (next: LogFile, offset: number): Promise<void> => {
    if (file !== next) await file?.close();
    file = next;
    position = { file: next.id, offset, mark: markOf(await readBefore(next, offset)) };
    head = next.isCompressed === true ? new Uint8Array() : await next.read(0, Math.min(offset, MARK_BYTES));
  };

  /**
   * Runs `act`, and then closes every file that it opened except the current one. Node exits if it garbage-collects an
   * open file handle.
   */
  const withOpenFiles = async <T>(act: (open: LogFiles['open']) => Promise<T>): Promise<T> => {
    const opened: LogFile[] = [];
    try {
      return await act(async (wanted) => {
        const one = await files.open(wanted);
        if (one !== undefined) opened.push(one);
        return one;
      });
    } finally {
      for (const one of opened) if (one !== file) await one.close();
    }
  };

  /** Moves to the file that contains the position `at`. Returns `false` if no file does. */
  const resume = async (at: LogPosition, live: LogFile | undefined, rotated: readonly LogFile[]): Promise<boolean> => {
    const found = await findPosition(live === undefined ? rotated : [...rotated, live], at);
    // A new file can reuse the id of one that was compressed and deleted, and an empty log has no mark to tell them
    // apart.
    if (at.offset === 0 && found !== undefined && rotated.length > 0) onGap('perhaps lost');
    const isIdReliable = file !== undefined || (found !== undefined && found.isCompressed !== true);
    if (isIdReliable && live?.id === at.file && found !== live) onTruncated?.();
    const start = found === undefined ? await findShorterCopy(rotated, at, head) : { copy: found, size: at.offset };
    if (start !== undefined) await moveTo(start.copy, start.size);
    return start !== undefined;
  };

  /**
   * Opens the file that contains the last position. If none does, reports a gap and starts at the beginning of the live
   * log. Without a position, starts after the last complete line.
   */
  const find = () =>
    withOpenFiles(async (open) => {
      const live = await open(path);
      const rotated = await openAll(open, await files.rotated(path));
      if (position !== undefined && (await resume(position, live, rotated))) return;
      if (live === undefined) {
        // Once the log appears, read it from the beginning.
        position ??= NO_LOG_YET;
        throw Object.assign(new Error('no log'), { code: 'ENOENT' });
      }
      if (position === undefined) return moveTo(live, await endOfLines(live));
      if (position !== NO_LOG_YET) onGap('lost');
      return moveTo(live, 0);
    });

  /**
   * Leaves the live log unread while the rotated file may still grow. Records its current size, so that its lines can
   * be dated later. Returns `end` if it is missing or empty, and otherwise `behind`.
   */
  const postponeLiveLog = async (live: LogFile | undefined): Promise<Progress> => {
    if (live === undefined || (await firstWithContent([live])) === undefined) return 'end';
    waiting.note(live.id, { size: (await live.inspect()).size, atMs: (options.monotonic ?? now)() });
    return 'behind';
  };

  /**
   * Switches to the next newer file that has content, once nothing writes to the current one. Calls `finish` just
   * before it switches.
   */
  const openNextFile = (current: LogFile, at: LogPosition, changedMs: number, finish: () => void): Promise<Progress> =>
    withOpenFiles(async (open) => {
      const live = await open(path);
      if (live?.id === current.id) return 'end';
      // A proxy writes to a renamed log until it reopens the path, and after a reload its old workers do.
      if (current.isCompressed !== true && now() - changedMs < ROTATED_LOG_QUIET_MS) return postponeLiveLog(live);
      const rotated = await openAll(open, await files.rotated(path));
      const currentAsRotated = rotated.find(({ id }) => id === current.id) ?? (await findPosition(rotated, at));
      const newer =
        currentAsRotated === undefined
          ? await changedAfter(rotated, changedMs)
          : rotated.slice(rotated.indexOf(currentAsRotated) + 1);
      const next = await firstWithContent([...newer, live]);
      if (next === undefined) return 'end';
      // If the current file was deleted, the one after it may be gone too.
      const mayHaveSkippedFile = currentAsRotated === undefined && next !== live;
      if (current.isDamaged?.() === true || mayHaveSkippedFile) onGap('lost');
      finish();
      await moveTo(next, 0);
      return 'more';
    });

  /**
   * Passes on the complete lines in the next `length` bytes, or moves to the next file at the end of this one. If the
   * mark no longer matches, the file was truncated or overwritten, and the position is searched for again.
   */
  const readPart = async (current: LogFile, at: LogPosition, length = PART_BYTES): Promise<Progress> => {
    const { changedMs } = await current.inspect();
    const start = Math.max(0, at.offset - MARK_BYTES);
    const read = await current.read(start, at.offset - start + length);
    const before = read.subarray(0, at.offset - start);
    if (before.length < at.offset - start || markOf(before) !== at.mark) {
      waiting.forget();
      await find();
      return 'more';
    }
    const bytes = read.subarray(before.length);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    const isLong = end === 0 && bytes.length === length;
    if (isLong && length < MAX_LINE_BYTES) return readPart(current, at, MAX_LINE_BYTES);
    // An even longer line is passed on in pieces, which are malformed, so that it does not block later lines.
    if (end > 0 || isLong) {
      emitLines(at, before, isLong ? bytes : bytes.subarray(0, end));
      return 'more';
    }
    return openNextFile(current, at, changedMs, () => {
      // Nothing writes to this file anymore, so its unterminated last line is final.
      if (bytes.length > 0) emitLines(at, before, bytes);
    });
  };

  /**
   * Calls `onLine` for each line in `bytes`, and advances the position. `before` contains the bytes that precede them,
   * for the new mark. It is synchronous, so that the counts and the position are always stored together.
   */
  const emitLines = (at: LogPosition, before: Uint8Array, bytes: Uint8Array): void => {
    for (let start = 0; start < bytes.length; ) {
      const seen = waiting.beyond(at.file, at.offset + start);
      const end = (seen && bytes.indexOf(NEWLINE, seen.size - at.offset - 1) + 1) || bytes.length;
      const lines = Buffer.from(bytes.subarray(start, end)).toString('utf8').split('\n');
      for (const line of lines) if (line.trim() !== '') onLine(line, seen?.atMs);
      start = end;
    }
    const mark = markOf(concatBytes(before, bytes).slice(-MARK_BYTES));
    if (at.offset < MARK_BYTES) head = concatBytes(before, bytes).slice(0, MARK_BYTES);
    position = { ...at, offset: at.offset + bytes.length, mark };
  };

  return {
    async read() {
      if (file === undefined) await find();
      for (let parts = 0; parts < MAX_PARTS_PER_READ; parts += 1) {
        if (file === undefined || position === undefined) break;
        const progress = await readPart(file, position);
        if (progress !== 'more') return progress === 'end';
      }
      // A busy log grows between any two reads, so being within one part of the end of the live log counts as caught
      // up.
      if (file === undefined || position === undefined) return false;
      const { id } = file;
      const isNearEnd = (await file.inspect()).size - position.offset < PART_BYTES;
      return isNearEnd && withOpenFiles(async (open) => (await open(path))?.id === id);
    },
    position: () => position,
    close: async () => {
      await file?.close();
      file = undefined;
    },
  };
}

/** `more`: keep reading. `end`: all lines are read. `behind`: unread lines exist, but must wait for a later read. */
type Progress = 'more' | 'end' | 'behind';

const NEWLINE = 10;
const MARK_BYTES = 256;
const PART_BYTES = 262_144;
/** Caddy logs up to 1 MiB of headers, and JSON needs up to six bytes to escape each byte. */
const MAX_LINE_BYTES = 8_388_608;
const MAX_PARTS_PER_READ = 64;

/** The position in a log that does not exist yet. */
const NO_LOG_YET: LogPosition = { file: '', offset: 0, mark: '' };

function markOf(before: Uint8Array): string {
  return hash('sha256', before, 'hex');
}

function readBefore(file: LogFile, offset: number): Promise<Uint8Array> {
  const start = Math.max(0, offset - MARK_BYTES);
  return file.read(start, offset - start);
}

/**
 * Returns the file that has the mark at the offset, or `undefined` if none does. A copy has the same mark as its
 * original, so the original file is preferred, and then the newest copy.
 */
async function findPosition(
  files: readonly LogFile[],
  { file, offset, mark }: LogPosition,
): Promise<LogFile | undefined> {
  const copies = offset > 0 ? files.filter(({ id }) => id !== file).reverse() : [];
  for (const one of [...files.filter(({ id }) => id === file), ...copies])
    if (markOf(await readBefore(one, offset)) === mark) return one;
  return undefined;
}

async function firstWithContent(files: readonly (LogFile | undefined)[]): Promise<LogFile | undefined> {
  for (const one of files)
    if (one !== undefined && ((await one.read(0, 1)).length > 0 || one.isDamaged?.() === true)) return one;
  return undefined;
}

async function changedAfter(files: readonly LogFile[], ms: number): Promise<readonly LogFile[]> {
  const changed: LogFile[] = [];
  for (const one of files) if ((await one.inspect()).changedMs > ms) changed.push(one);
  return changed;
}

/**
 * Returns a rotated copy that starts like the log (`head`) but ends before the position, or `undefined` if there is
 * none. With `copytruncate`, the agent can read lines that were written after the copy and before the truncation. All
 * lines of such a copy have then been read already.
 */
async function findShorterCopy(files: readonly LogFile[], { offset }: LogPosition, head: Uint8Array) {
  for (const copy of files) {
    const { size } = await copy.inspect();
    const start = head.subarray(0, size);
    if (copy.isCompressed === true || size >= offset || start.length === 0) continue;
    if (markOf(await copy.read(0, start.length)) === markOf(start)) return { copy, size };
  }
  return undefined;
}

async function openAll(open: LogFiles['open'], paths: readonly string[]): Promise<readonly LogFile[]> {
  const opened: LogFile[] = [];
  for (const path of paths) {
    const one = await open(path);
    // The file was compressed or renamed just now. The next read lists it under its new name.
    if (one === undefined) throw Object.assign(new Error('a rotated log has moved'), { code: 'EAGAIN' });
    opened.push(one);
  }
  return opened;
}

/** Returns the offset after the last complete line. */
async function endOfLines(file: LogFile): Promise<number> {
  const { size } = await file.inspect();
  const start = Math.max(0, size - limits.accessLogLineBytes);
  const bytes = await file.read(start, size - start);
  return start + bytes.lastIndexOf(NEWLINE) + 1;
}
