/** Reports the processes that open some files, with fanotify(7). It needs `CAP_SYS_ADMIN`. */
import { closeSync, fstatSync, readSync, statSync } from 'node:fs';
import { libc } from './libc.ts';

export interface OpenWatch extends Disposable {
  /** The opens since the last call. It does not wait. */
  read(): { readonly path: string; readonly pid: number }[];
}

const FAN_CLOEXEC = 1;
const FAN_NONBLOCK = 2;
const FAN_MARK_ADD = 1;
const FAN_OPEN = 0x20n;
const AT_FDCWD = -100;
/** Of `struct fanotify_event_metadata`. */
const EVENT_BYTES = 24;
const FD_AT = 16;
const PID_AT = 20;

/** `undefined` if the kernel refuses. A file that is replaced meanwhile is no longer watched. */
export function watchOpens(paths: readonly string[]): OpenWatch | undefined {
  const group = libc().fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK, 0);
  if (group < 0) return undefined;
  if (paths.some((path) => libc().fanotify_mark(group, FAN_MARK_ADD, FAN_OPEN, AT_FDCWD, path) !== 0)) {
    closeSync(group);
    return undefined;
  }
  const buffer = Buffer.alloc(256 * EVENT_BYTES);
  return {
    read() {
      const opens = [];
      for (let at = 0, end = readWaiting(group, buffer); at < end; at += buffer.readUInt32LE(at)) {
        const fd = buffer.readInt32LE(at + FD_AT);
        // The queue has overflowed.
        if (fd < 0) continue;
        opens.push({ path: pathOf(fd, paths), pid: buffer.readInt32LE(at + PID_AT) });
        closeSync(fd);
      }
      return opens;
    },
    [Symbol.dispose]: () => closeSync(group),
  };
}

/** The name of the descriptor would be that in the opener's own mounts. */
function pathOf(fd: number, paths: readonly string[]): string {
  const { dev, ino } = fstatSync(fd);
  return (
    paths.find((path) => {
      const own = statSync(path, { throwIfNoEntry: false });
      return own?.dev === dev && own.ino === ino;
    }) ?? ''
  );
}

function readWaiting(fd: number, buffer: Buffer): number {
  try {
    return readSync(fd, buffer, 0, buffer.length, null);
  } catch {
    return 0;
  }
}
