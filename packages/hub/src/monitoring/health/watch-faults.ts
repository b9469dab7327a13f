/** Times the fault of each dependent. During a rolling deployment, some service is always down, but none for long. */
import { dependentId, type Health } from '@rollcall/core/internal/dependents';
import { limits } from '@rollcall/core/limits';
import type { Using } from '../../hub.ts';
import { type FaultRow, listFaults } from '../../secrets/dependents/list-faults.ts';
import { createStopwatch } from './stopwatch.ts';

export type TimedFault = FaultRow & { readonly lastedMs: number };
export type FaultWatch = () => Promise<readonly TimedFault[]>;

export interface DependentsReading {
  readonly unhealthy: readonly TimedFault[];
  /** The number of dependents, by secret and health. */
  readonly counts: ReadonlyMap<string, Partial<Record<Health, number>>>;
}
export type DependentsWatch = () => Promise<DependentsReading>;

/** A look visits every host, so a large fleet gets one a minute. */
const LARGE_FLEET_KEPT_MS = 60_000;

export function watchFaults(hub: Using<'evidence'>): FaultWatch {
  const read = watchDependents(hub);
  return async () => (await read()).unhealthy;
}

export function watchDependents(hub: Using<'evidence'>): DependentsWatch {
  const { clock, registry } = hub;
  const stopwatch = createStopwatch(clock);
  let last: DependentsReading = { unhealthy: [], counts: new Map() };
  let lastAtMs = Number.NEGATIVE_INFINITY;
  return async () => {
    if (registry.size >= limits.sharedReadHosts && clock.monotonic() - lastAtMs < LARGE_FLEET_KEPT_MS) return last;
    const counts = new Map<string, Partial<Record<Health, number>>>();
    const rows = await listFaults(hub, hub.db, ({ secret, health, count = 1 }) => {
      const byHealth = counts.get(secret) ?? {};
      byHealth[health] = (byHealth[health] ?? 0) + count;
      counts.set(secret, byHealth);
    });
    const lastedMs = stopwatch(rows.map(keyOf));
    last = { unhealthy: rows.map((row) => ({ ...row, lastedMs: lastedMs(keyOf(row)) })), counts };
    lastAtMs = clock.monotonic();
    return last;
  };
}

function keyOf(row: FaultRow): string {
  return `${row.secret} ${row.fault} ${dependentId(row)}`;
}
