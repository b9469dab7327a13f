/** Implements `WatchFile` with inotify(7), on the file and on each folder above it. */
import { addAbortListener } from 'node:events';
import { type FSWatcher, watch } from 'node:fs';
import { realpath, stat, statfs } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { systemCode } from '../../state/files-on-disk.ts';
import type { FileWatch, WatchFile } from '../../token-files/file-watch.ts';

/** ext2 to ext4, XFS, Btrfs, F2FS, ZFS, tmpfs and OverlayFS. With others, such as NFS and FUSE, this kernel may not see a write. */
const LOCAL_TYPES: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x2fc12fc1, 0x01021994, 0x794c7630,
]);
/** Each write to any file of a folder wakes the agent. A folder with more in a minute loses its watch. */
export const MOST_EVENTS = 600;
/** Node does not report an overflow of the kernel's queue. A full queue has far more events than this. */
const EVENTS_BETWEEN_CHECKS = 1_024;

interface Subscriber {
  readonly end: () => void;
}

/** One file or folder. Its subscribers have the name of their entry in the folder, or `undefined` for the file itself. */
interface Watched {
  readonly watcher: FSWatcher;
  readonly subscribers: Map<Subscriber, string | undefined>;
}

export interface WatchCalls {
  readonly watch: (path: string, onEvent: (name: string | null) => void) => FSWatcher;
  readonly typeOf: (path: string) => Promise<number>;
}

export const systemWatchCalls: WatchCalls = {
  watch: (path, onEvent) => watch(path, { persistent: false }, (_kind, name) => onEvent(name)),
  typeOf: async (path) => (process.platform === 'linux' ? (await statfs(path)).type : 0),
};

export function createFileWatches(
  clock: Pick<Clock, 'monotonic'>,
  ending: AbortSignal,
  calls: WatchCalls = systemWatchCalls,
): WatchFile {
  const watched = new Map<string, Watched>();
  /** Until when a path gets no watch. */
  const paused = new Map<string, number>();
  /** By path, since `countedFromMs`. */
  const counts = new Map<string, number>();
  let countedFromMs = clock.monotonic();
  let events = 0;
  addAbortListener(ending, () => {
    for (const { watcher } of watched.values()) watcher.close();
  });

  const pause = (path: string): void => void paused.set(path, clock.monotonic() + limits.tokenFileCheckMs);
  const endAll = (some: Iterable<Watched>): void => {
    for (const { end } of new Set([...some].flatMap(({ subscribers }) => [...subscribers.keys()]))) end();
  };

  function onEvent(path: string, one: Watched, name: string | null): void {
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
    // The further events of a busy folder are not counted, and may fill the queue.
    if (isBusy || events % EVENTS_BETWEEN_CHECKS === 0) endAll(watched.values());
    // An event of the folder itself has the folder's name.
    else if (name === null || name === basename(path)) endAll([one]);
    else for (const [{ end }, entry] of one.subscribers) if ((entry ?? name) === name) end();
  }

  function subscribe(subscriber: Subscriber, path: string, entry: string | undefined): void {
    let one = watched.get(path);
    if (one === undefined) {
      const watcher = calls.watch(path, (name) => onEvent(path, added, name)).on('error', () => endAll([added]));
      const added: Watched = { watcher, subscribers: new Map() };
      watched.set(path, added);
      one = added;
    }
    one.subscribers.set(subscriber, entry);
  }

  function isPaused(path: string): boolean {
    const untilMs = paused.get(path);
    if (untilMs !== undefined && clock.monotonic() >= untilMs) paused.delete(path);
    return paused.has(path);
  }

  return (file, onChange): FileWatch => {
    const paths = listFromRoot(file);
    /** Of the watched file. */
    let inode: string | undefined;
    let stops = 0;
    const stop = (): void => {
      inode = undefined;
      stops += 1;
      for (const path of paths) {
        const one = watched.get(path);
        if (!one?.subscribers.delete(subscriber) || one.subscribers.size > 0) continue;
        one.watcher.close();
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
      // A mount has hidden the file without an event, and perhaps also folders that other files share.
      if (inode !== undefined) endAll(watched.values());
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
          // For example, the agent may not list a folder, or its user has no watches left.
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
 * `skipped` says which parts of a path get no watch. The replacement of a part is an event of that part and of its folder,
 * so one of both suffices. A link has no events of its own.
 */
function seesEveryChange(skipped: readonly boolean[], hasLinks: boolean): boolean {
  return skipped.every((isSkipped, index) => !isSkipped || (!hasLinks && skipped[index + 1] === false));
}

/** A folder is watched before its entries, so that no replacement falls between two watches. */
function listFromRoot(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [...listFromRoot(dirname(path)), path];
}
