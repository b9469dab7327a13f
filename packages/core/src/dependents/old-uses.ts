/** Sums the uses of an old version for each service, in a bounded number of rows. */
import { limits } from '../limits.ts';
import type { Evidence } from '../rotation/evidence/evidence.ts';

export type OldUses = Pick<Evidence, 'uses' | 'lastUseMs'>;

/** No service can have these names, because a name has no parentheses. */
export const reservedServices = { hub: '(hub)', agents: '(agents)', other: '(other)' } as const;

export function addUses(totals: Map<string, OldUses>, service: string, { uses, lastUseMs }: OldUses): void {
  const before = totals.get(service) ?? { uses: 0, lastUseMs: null };
  totals.set(service, {
    uses: before.uses + uses,
    lastUseMs: lastUseMs === null ? before.lastUseMs : Math.max(lastUseMs, before.lastUseMs ?? 0),
  });
}

/**
 * Keeps the first names in sorted order, and sums the rest. Unlike the order of arrival or of traffic, that order is the
 * same on every replica and after a restart.
 */
export function boundServices(totals: ReadonlyMap<string, OldUses>): Map<string, OldUses> {
  const reserved: readonly string[] = Object.values(reservedServices);
  const names = [...totals.keys()].filter((name) => !reserved.includes(name)).sort();
  const kept = new Set([...reserved, ...names.slice(0, limits.servicesInMetrics)]);
  const bounded = new Map<string, OldUses>();
  for (const [name, uses] of totals) addUses(bounded, kept.has(name) ? name : reservedServices.other, uses);
  return bounded;
}
