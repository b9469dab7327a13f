/** Shares the event loop fairly, and measures its load. */
import type { Server } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setImmediate as turn } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import type { KyselyPlugin } from 'kysely';

const TURN_MS = 20;
/** The time of the first query in this turn of the event loop. */
let busySinceMs: number | undefined;

/**
 * Yields to the event loop after each large result, and after `TURN_MS` of work between small ones. SQLite is
 * synchronous, so a series of queries would otherwise block other tasks. Writing a file takes many turns.
 */
export const yieldAfterPages: KyselyPlugin = {
  transformQuery: ({ node }) => node,
  transformResult: async ({ result }) => {
    if (busySinceMs === undefined) {
      busySinceMs = performance.now();
      setImmediate(() => {
        busySinceMs = undefined;
      });
    }
    if (result.rows.length >= limits.storeBatchRows || performance.now() - busySinceMs > TURN_MS) await turn();
    return result;
  },
};

/**
 * The returned function resolves once the event loop has read from every socket that is ready, or `groupSize` callers
 * are waiting. They then continue together, so a busy hub runs each step for many requests in a row
 * (docs/design/replicas.md#heartbeats).
 */
export function createAfterReads(groupSize = Number.POSITIVE_INFINITY): () => Promise<void> {
  let waiting: (() => void)[] = [];
  const release = () => {
    for (const resolve of waiting) resolve();
    waiting = [];
  };
  return () =>
    new Promise((resolve) => {
      if (waiting.length === 0) setImmediate(release);
      if (waiting.push(resolve) >= groupSize) release();
    });
}

/**
 * Like `createAfterReads`, but tasks also wait until the earlier ones have ended, for at most `maxWaitMs`. Clients that
 * are out of step would otherwise stay so, and each would cost a sync of the disk.
 */
export function createGroupRunner(groupSize: number, maxWaitMs: number): <T>(task: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let running = 0;
  let timer: NodeJS.Timeout | undefined;
  const release = (): void => {
    clearTimeout(timer);
    running += waiting.length;
    for (const resolve of waiting.splice(0)) resolve();
  };
  return async (task) => {
    await new Promise<void>((resolve) => {
      if (waiting.push(resolve) >= groupSize) release();
      else if (waiting.length > 1) return;
      else if (running === 0) setImmediate(release);
      else timer = setTimeout(release, maxWaitMs);
    });
    try {
      return await task();
    } finally {
      running -= 1;
      if (running === 0 && waiting.length > 0) setImmediate(release);
    }
  };
}

/** Reports the utilization of the event loop, from 0 to 1, while `server` is listening. */
export function watchLoad(server: Server, observe: (utilization: number) => void): void {
  server.once('listening', () => {
    let last = performance.eventLoopUtilization();
    const timer = setInterval(() => {
      const now = performance.eventLoopUtilization();
      observe(performance.eventLoopUtilization(now, last).utilization);
      last = now;
    }, limits.loadSampleMs).unref();
    server.once('close', () => clearInterval(timer));
  });
}
