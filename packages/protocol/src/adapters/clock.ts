/** The machine's clocks as the `Clock` port. */
import { uptime } from 'node:os';
import type { Clock } from '@rollcall/core/ports';

export function createSystemClock(): Clock {
  return {
    now: () => Date.now(),
    uptime: () => uptime() * 1_000,
    monotonic: createBootTime({
      running: () => performance.now(),
      wall: () => Date.now(),
      boot: () => uptime() * 1_000,
    }),
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted) return resolve();
        const done = () => {
          clearTimeout(timer);
          signal?.removeEventListener('abort', done);
          resolve();
        };
        const timer = setTimeout(done, ms);
        signal?.addEventListener('abort', done, { once: true });
      }),
    after: (ms, task) => {
      const timer = setTimeout(task, ms);
      return () => clearTimeout(timer);
    },
  };
}

/** Clocks in milliseconds, each with a different origin. */
export interface ElapsedTimes {
  /** Stops while the machine is suspended. */
  readonly running: () => number;
  /** Can jump in either direction. */
  readonly wall: () => number;
  /** Includes suspension. Each call reads a file. */
  readonly boot: () => number;
}

/** Smaller differences do not count as a suspension: the uptime has a resolution of only 10 ms on Linux. */
const SUSPENSION_MS = 1_000;
const READ_UPTIME_EVERY_MS = 1_000;

/**
 * Elapsed time that includes suspension. The process's clock stops while a machine is suspended, but the system's uptime does not.
 * Without this, a machine that was suspended for longer than `limits.clockJumpMs` would look like one whose wall clock was set
 * forward. The uptime is read once a second, and when the wall clock has moved.
 */
export function createBootTime({ running, wall, boot }: ElapsedTimes): () => number {
  const offset = boot() - running();
  let suspendedMs = 0;
  let readAt = running();
  let wallAhead = wall() - readAt;
  return () => {
    const now = running();
    const ahead = wall() - now;
    if (now - readAt >= READ_UPTIME_EVERY_MS || Math.abs(ahead - wallAhead) >= SUSPENSION_MS / 2) {
      readAt = now;
      wallAhead = ahead;
      const missed = boot() - now - offset;
      if (missed > suspendedMs + SUSPENSION_MS) suspendedMs = missed;
    }
    return now + suspendedMs;
  };
}
