/**
 * Caches reads that scan the whole registry. In a large fleet, all readers share one result per second, so that they
 * cannot slow down heartbeats. In a small fleet, every reader gets a fresh result.
 */
import { limits } from '@rollcall/core/limits';

export interface SharedReads {
  /** Returns the result for `key`. It may be up to a second old, or already being computed for another reader. */
  read<T>(key: unknown, compute: () => Promise<T>, options?: ReadOptions<T>): Promise<T>;
  /** Call after a change by an operator, so that the next read shows the change. */
  forget(): void;
}

interface ReadOptions<T> {
  /** Share the result even in a small fleet, for expensive reads. */
  readonly always?: boolean;
  /** How long to keep this result, in place of a second. */
  readonly keptMs?: (result: T) => number;
}

interface Held {
  readonly answer: Promise<unknown>;
  /** Monotonic; `undefined` while it is being computed. */
  keptUntilMs?: number;
}

export function createSharedReads(fleet: {
  readonly clock: { monotonic(): number };
  readonly registry: { readonly size: number };
}): SharedReads {
  const held = new Map<unknown, Held>();

  const isOld = ({ keptUntilMs }: Held) => keptUntilMs !== undefined && fleet.clock.monotonic() >= keptUntilMs;

  const start = <T>(key: unknown, compute: () => Promise<T>, keptMs: ReadOptions<T>['keptMs']): Promise<T> => {
    const answer = compute();
    const entry: Held = { answer };
    held.set(key, entry);
    answer.then(
      (result) => {
        entry.keptUntilMs = fleet.clock.monotonic() + (keptMs?.(result) ?? limits.sharedReadMs);
      },
      // Do not cache failures.
      () => {
        if (held.get(key) === entry) held.delete(key);
      },
    );
    return answer;
  };

  return {
    read: <T>(key: unknown, compute: () => Promise<T>, { always = false, keptMs }: ReadOptions<T> = {}) => {
      if (!always && fleet.registry.size < limits.sharedReadHosts) return compute();
      for (const [other, entry] of held) if (isOld(entry)) held.delete(other);
      return (held.get(key)?.answer as Promise<T> | undefined) ?? start(key, compute, keptMs);
    },
    forget: () => held.clear(),
  };
}
