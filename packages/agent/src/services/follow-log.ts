/**
 * Follows a log from a stored position and reads each line once. A position is an offset plus a mark, which is a digest
 * of the bytes before the offset. After log rotation, by rename or by copy and truncate, the agent finds the file with
 * that mark. It reads the rest of that file, then the newer files.
 */
import { hash } from 'node:crypto';
import { concatBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';

/** Errors carry the system's `code`. */
export interface LogFiles {
  /** Resolves to `undefined` if the file does not exist. */
  open(path: string): Promise<LogFile | undefined>;
  /** Lists the log's uncompressed rotated files. */
  rotated(path: string): Promise<readonly string[]>;
}

export interface LogFile {
  /** Stays the same when the file is renamed. */
  readonly id: string;
  inspect(): Promise<{ readonly size: number; readonly changedMs: number }>;
  /** Returns fewer bytes at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

export interface LogPosition {
  readonly file: string;
  readonly offset: number;
  readonly mark: string;
}

export interface LogFollower {
  /** Calls `onLine` for each new line. Rejects with the system error, including when the log does not exist. */
  read(): Promise<void>;
  /** The position after the last line passed to `onLine`, or `undefined` until the log is found. */
  position(): LogPosition | undefined;
  close(): Promise<void>;
}

interface LogOptions {
  readonly path: string;
  /** The position from the previous run. Without it, reading starts at the end of an existing log. */
  readonly from: LogPosition | undefined;
  readonly now: () => number;
  readonly onLine: (line: string) => void;
  /** Called if the last position cannot be found, which means that lines are missing. */
  readonly onGap: () => void;
}

export function createLogFollower(files: LogFiles, { path, from, now, onLine, onGap }: LogOptions): LogFollower {
  let position = from;
  let file: LogFile | undefined;
  /** The first bytes that were read from `file`. They identify a copy that ends before the position. */
  let head: Uint8Array = new Uint8Array();

  const moveTo = async (next: LogFile, offset: number): Promise<void> => {
    if (file !== next) await file?.close();
    file = next;
    position = { file: next.id, offset, mark: markOf(await readBefore(next, offset)) };
    head = await next.read(0, Math.min(offset, MARK_BYTES));
  };

  /** Closes every file that `act` opens except the current one. Node exits if it garbage-collects an open file handle. */
  const search = async <T>(act: (open: LogFiles['open']) => Promise<T>): Promise<T> => {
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

  /** Finds the file that contains the last position, or else starts at the beginning of the log. */
  const find = () =>
    search(async (open) => {
      const live = await open(path);
      const rotated = await openAll(open, await files.rotated(path));
      if (position !== undefined) {
        const found = await findPosition(live === undefined ? rotated : [live, ...rotated], position);
        if (found !== undefined) return moveTo(found, position.offset);
        const shorter = await findShorterCopy(rotated, position, head);
        if (shorter !== undefined) return moveTo(shorter.copy, shorter.size);
      }
      if (live === undefined) {
        // Once the log appears, read it from the beginning.
        position ??= NO_LOG_YET;
        throw Object.assign(new Error('no log'), { code: 'ENOENT' });
      }
      if (position === undefined) return moveTo(live, await endOfLines(live));
      if (position !== NO_LOG_YET) onGap();
      return moveTo(live, 0);
    });

  /** Switches to the next newer file. Returns `false` if the current file is still the live log. */
  const openNextFile = (current: LogFile, changedMs: number, finish: () => void): Promise<boolean> =>
    search(async (open) => {
      const live = await open(path);
      if (live === undefined || live.id === current.id) return false;
      const rotated = await openAll(open, await files.rotated(path));
      const stats = await Promise.all(rotated.map(async (one) => ({ one, ...(await one.inspect()) })));
      const newer = stats.filter(
        ({ one, ...its }) => one.id !== current.id && one.id !== live.id && its.changedMs > changedMs,
      );
      const [oldest = live] = newer.sort((a, b) => a.changedMs - b.changedMs).map(({ one }) => one);
      finish();
      await moveTo(oldest, 0);
      return true;
    });

  /** Returns whether there may be more to read. */
  const readPart = async (current: LogFile, at: LogPosition): Promise<boolean> => {
    const { changedMs } = await current.inspect();
    const start = Math.max(0, at.offset - MARK_BYTES);
    const read = await current.read(start, at.offset - start + PART_BYTES);
    const before = read.subarray(0, at.offset - start);
    if (before.length < at.offset - start || markOf(before) !== at.mark) {
      await find();
      return true;
    }
    const bytes = read.subarray(before.length);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    // A line this long is not a valid entry. Skip it so that it does not block later lines.
    const isEndless = end === 0 && bytes.length > limits.accessLogLineBytes;
    if (end > 0 || isEndless) {
      take(at, before, isEndless ? bytes : bytes.subarray(0, end));
      return true;
    }
    if (now() - changedMs < limits.rotatedLogQuietMs) return false;
    return openNextFile(current, changedMs, () => {
      // Nothing writes to this file anymore, so its unterminated last line is final.
      if (bytes.length > 0) take(at, before, bytes);
    });
  };

  /** Synchronous, so that the counts and the position are always stored together. */
  const take = (at: LogPosition, before: Uint8Array, bytes: Uint8Array): void => {
    for (const line of Buffer.from(bytes).toString('utf8').split('\n')) if (line.trim() !== '') onLine(line);
    const mark = markOf(concatBytes(before, bytes).slice(-MARK_BYTES));
    if (at.offset < MARK_BYTES) head = concatBytes(before, bytes).slice(0, MARK_BYTES);
    position = { ...at, offset: at.offset + bytes.length, mark };
  };

  return {
    async read() {
      if (file === undefined) await find();
      for (let parts = 0; parts < PARTS_AT_ONCE; parts += 1) {
        if (file === undefined || position === undefined || !(await readPart(file, position))) return;
      }
    },
    position: () => position,
    close: async () => {
      await file?.close();
      file = undefined;
    },
  };
}

const NEWLINE = 10;
const MARK_BYTES = 256;
const PART_BYTES = 262_144;
const PARTS_AT_ONCE = 64;

/** The position in a log that does not exist yet. */
const NO_LOG_YET: LogPosition = { file: '', offset: 0, mark: '' };

function markOf(before: Uint8Array): string {
  return hash('sha256', before, 'hex');
}

function readBefore(file: LogFile, offset: number): Promise<Uint8Array> {
  const start = Math.max(0, offset - MARK_BYTES);
  return file.read(start, offset - start);
}

/** Prefers the original file if it still has the mark, because a copy has the same mark. */
async function findPosition(
  files: readonly LogFile[],
  { file, offset, mark }: LogPosition,
): Promise<LogFile | undefined> {
  const marked: LogFile[] = [];
  for (const one of files) if (markOf(await readBefore(one, offset)) === mark) marked.push(one);
  return marked.find(({ id }) => id === file) ?? (offset > 0 ? marked[0] : undefined);
}

/**
 * With `copytruncate`, the agent can read lines that were written after the copy and before the truncation. The copy
 * then starts like the log but ends before the position, so all of its lines have been read.
 */
async function findShorterCopy(files: readonly LogFile[], { offset }: LogPosition, head: Uint8Array) {
  for (const copy of files) {
    const { size } = await copy.inspect();
    const start = head.subarray(0, size);
    if (size >= offset || start.length === 0) continue;
    if (markOf(await copy.read(0, start.length)) === markOf(start)) return { copy, size };
  }
  return undefined;
}

async function openAll(open: LogFiles['open'], paths: readonly string[]): Promise<readonly LogFile[]> {
  const opened: LogFile[] = [];
  for (const path of paths) {
    const one = await open(path);
    if (one !== undefined) opened.push(one);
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
