/**
 * Tells the agent when a file may have changed, so that it does not have to poll the file. It implements `WatchFile`
 * with inotify(7), and watches the file and every directory above it, to notice renames along the path too.
 *
 * A watch fires once: at the first possible change, it stops and calls `onChange`, and the caller must start it again.
 * `start` resolves to false if a change could be missed, for example on NFS, and the caller must then poll.
 * Even a running watch misses a new mount over the path, so callers also read the file once a minute.
 */
import { addAbortListener } from 'node:events';
import { type FSWatcher, watch } from 'node:fs';
import { realpath, stat, statfs } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { systemCode } from '../../state/files-on-disk.ts';
import type { FileWatch, WatchFile } from '../../token-files/file-watch.ts';

/**
 * ext2 to ext4, XFS, Btrfs, F2FS, ZFS, tmpfs and OverlayFS. On other file systems, such as NFS and FUSE, this kernel
 * may not see a write.
 */
const LOCAL_TYPES: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x2fc12fc1, 0x01021994, 0x794c7630,
]);
/**
 * The number of events per minute above which a path is not watched for a minute. The limit exists because each write
 * to any file in a watched directory wakes the agent.
 */
export const MOST_EVENTS = 600;
/**
 * All watches fire after this many events, because Node does not report an overflow of the kernel's queue. An overflow
 * involves far more events than this, so it cannot go unnoticed.
 */
const EVENTS_BETWEEN_CHECKS = 1_024;

interface Subscriber {
  /** Stops the subscriber's watch, and calls its `onChange`. */
  readonly end: () => void;
}

/** One inotify watch on a file or directory, which all files below that directory share. */
interface Watched {
  readonly watcher: FSWatcher;
  /** For each subscriber, the name of the directory entry that it watches, or `undefined` if this is its file. */
  readonly subscribers: Map<Subscriber, string | undefined>;
}

/** The system calls, which tests replace. */
export interface WatchCalls {
  readonly watch: (path: string, onEvent: (name: string | null) => void) => FSWatcher;
  /** Resolves to the type of the path's file system, as in statfs(2). */
  readonly typeOf: (path: string) => Promise<number>;
}

export const systemWatchCalls: WatchCalls = {
  watch: (path, onEvent) => watch(path, { persistent: false }, (_kind, name) => onEvent(name)),
  typeOf: async (path) => (process.platform === 'linux' ? (await statfs(path)).type : 0),
};

/** Returns a function that creates a watch for a file, initially stopped. All watches close when `ending` aborts. */
export function createFileWatches(
  clock: Pick<Clock, 'monotonic'>,
  ending: AbortSignal,
  calls: WatchCalls = systemWatchCalls,
): WatchFile {
  const watched = new Map<string, Watched>();
  /** The time until which each paused path must not be watched. */
  const paused = new Map<string, number>();
  /** The number of events for each path since `countedFromMs`. */
  const counts = new Map<string, number>();
  let countedFromMs = clock.monotonic();
  let events = 0;
  addAbortListener(ending, () => {
    for (const { watcher } of watched.values()) watcher.close();
  });

  const pause = (path: string): void => void paused.set(path, clock.monotonic() + limits.tokenFileCheckMs);
  const notifyAll = (some: Iterable<Watched>): void => {
    for (const { end } of new Set([...some].flatMap(({ subscribers }) => [...subscribers.keys()]))) end();
  };

  function onEvent(path: string, target: Watched, name: string | null): void {
    const nowMs = clock.monotonic();
    if (nowMs - countedFromMs >= limits.tokenFileCheckMs) {
      counts.clear();
      countedFromMs = nowMs;
    }
    const count = (counts.get(path) ?? 0) + 1;
    counts.set(path, count);
    events += 1;
    const isBusy = count > MOST_EVENTS;
    if (isBusy) pause(path);
    // Further events of a busy directory are not counted and may overflow the queue, so fire all watches in that case.
    if (isBusy || events % EVENTS_BETWEEN_CHECKS === 0) notifyAll(watched.values());
    // An event about the watched path itself carries that path's own name.
    else if (name === null || name === basename(path)) notifyAll([target]);
    else for (const [{ end }, entry] of target.subscribers) if ((entry ?? name) === name) end();
  }

  function subscribe(subscriber: Subscriber, path: string, entry: string | undefined): void {
    let target = watched.get(path);
    if (target === undefined) {
      const watcher = calls.watch(path, (name) => onEvent(path, added, name)).on('error', () => notifyAll([added]));
      const added: Watched = { watcher, subscribers: new Map() };
      watched.set(path, added);
      target = added;
    }
    target.subscribers.set(subscriber, entry);
  }

  function isPaused(path: string): boolean {
    const untilMs = paused.get(path);
    if (untilMs !== undefined && clock.monotonic() >= untilMs) paused.delete(path);
    return paused.has(path);
  }

  return (file, onChange): FileWatch => {
    const paths = listFromRoot(file);
    /** The device and inode of the file, while it is being watched. */
    let inode: string | undefined;
    // Lets `start` notice that the watch was stopped while it was waiting.
    let stops = 0;
    const stop = (): void => {
      inode = undefined;
      stops += 1;
      for (const path of paths) {
        const target = watched.get(path);
        if (!target?.subscribers.delete(subscriber) || target.subscribers.size > 0) continue;
        target.watcher.close();
        watched.delete(path);
      }
    };
    const subscriber: Subscriber = {
      end() {
        stop();
        onChange?.();
      },
    };

    async function start(): Promise<boolean> {
      if (isPaused(file)) return false;
      const { dev, ino } = await stat(file);
      if (inode === `${dev} ${ino}`) return true;
      // A mount has hidden the file without an event. It may also have hidden directories that other watches share.
      if (inode !== undefined) notifyAll(watched.values());
      const stopsBefore = stops;
      if (!LOCAL_TYPES.has(await calls.typeOf(file))) pause(file);
      const hasLinks = (await realpath(file)) !== file;
      const skipped = paths.map(isPaused);
      if (!seesEveryChange(skipped, hasLinks) || stops !== stopsBefore || ending.aborted) return false;
      for (const [index, path] of paths.entries()) {
        const next = paths[index + 1];
        if (!skipped[index]) subscribe(subscriber, path, next && basename(next));
      }
      inode = `${dev} ${ino}`;
      return true;
    }

    return {
      start: () =>
        start().catch((error: unknown) => {
          // For example, the agent is not allowed to list a directory, or its user has reached the limit on watches.
          if (systemCode(error) !== 'ENOENT') pause(file);
          stop();
          return false;
        }),
      isWatching: () => inode !== undefined,
      stop,
    };
  };
}

/**
 * Returns whether every change is still noticed if the parts of the path marked in `skipped` are not watched. Replacing
 * a part causes an event on both that part and its directory, so one of the two watches is enough. That is not true if
 * the path contains a symbolic link, which has no events of its own.
 */
function seesEveryChange(skipped: readonly boolean[], hasLinks: boolean): boolean {
  return skipped.every((isSkipped, index) => !isSkipped || (!hasLinks && skipped[index + 1] === false));
}

/**
 * Lists a path's ancestors from the root down, followed by the path. Watching in this order ensures that a replacement
 * between the start of two watches is not missed.
 */
function listFromRoot(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [...listFromRoot(dirname(path)), path];
}
