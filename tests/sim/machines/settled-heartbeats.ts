/** Notes when an unchanged heartbeat skips the work for each secret, which its response does not show. */
import type { Hub } from '@rollcall/hub/parts';
import type { Coverage } from '../engine/coverage.ts';

/** Only the hub's `repeatProofs` counts the use of a secret through a counter that it has kept. */
export function watchSettledHeartbeats(coverage: Coverage, { counts }: Hub): void {
  const counterOf = counts.counter.bind(counts);
  counts.counter = (name, label) => {
    const counter = counterOf(name, label);
    if (name !== 'secret_uses') return counter;
    return {
      get count(): number {
        return counter.count;
      },
      set count(count: number) {
        coverage.note('a heartbeat skipped a settled secret');
        counter.count = count;
      },
    };
  };
}
