/**
 * Runs requests one at a time. A hub has one database connection, and no rate limit fits every round-trip time. With
 * this queue, a flood delays each other query by at most one request.
 */
import type { Clock } from '@rollcall/core/ports';
import { tooMany } from './anonymous-limit.ts';

/** A request that has waited for longer than `maxWaitMs` does not run, and fails with `too_many_requests`. */
export function createRequestQueue(clock: Pick<Clock, 'monotonic'>, maxWaitMs: number) {
  let last: Promise<unknown> = Promise.resolve();
  return <T>(run: () => Promise<T>): Promise<T> => {
    const arrivedAtMs = clock.monotonic();
    const result = last.then(() => {
      if (clock.monotonic() - arrivedAtMs > maxWaitMs) throw tooMany(maxWaitMs);
      return run();
    });
    last = result.catch(() => undefined);
    return result;
  };
}
