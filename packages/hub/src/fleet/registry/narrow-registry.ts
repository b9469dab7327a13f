import type { Clock } from '@rollcall/core/ports';
import { inSlices } from '../../transactions/in-slices.ts';
import type { HostEntry, Registry } from './registry.ts';

/** A registry whose passes visit only these hosts. No step may follow from such a pass (the whole registry guarantee). */
export function narrowRegistry(
  { registry, clock }: { readonly registry: Registry; readonly clock: Pick<Clock, 'monotonic' | 'sleep'> },
  hosts: Iterable<string>,
): Registry {
  const only = [...hosts].sort();
  const entries = (): readonly HostEntry[] => only.flatMap((id) => registry.get(id) ?? []);
  return {
    ...registry,
    only,
    entries,
    cached: entries,
    async visitAll(db, visit) {
      await (db.isTransaction ? registry.catchUpIn(db) : registry.catchUp());
      await inSlices(clock, entries(), visit);
    },
  };
}
