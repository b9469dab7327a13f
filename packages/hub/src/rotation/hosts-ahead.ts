/** Finds hosts that have applied a later assignment of a shared token than the hub knows, as after a restore. */
import { isAheadOf } from '@rollcall/core/rotation';
import type { HubData, HubMemory } from '../hub.ts';
import type { HostTrust } from '../registry/host-entry.ts';
import { inSlices } from '../registry/in-slices.ts';

/** Compares again, because the hub may have issued or loaded a later assignment since the host's report. */
export function secretsAhead({ reports }: HubMemory, { id, status, incarnation, assignments }: HostTrust): string[] {
  if (status !== 'active') return [];
  const { ahead = [] } = reports.of(id, incarnation);
  return ahead.flatMap((held) => {
    const wanted = assignments.find(({ secret }) => secret === held.secret)?.wanted;
    return wanted !== undefined && isAheadOf(held, wanted) ? [held.secret] : [];
  });
}

/** The sorted hosts by secret. */
export async function listHostsAhead(hub: HubData & HubMemory): Promise<ReadonlyMap<string, string[]>> {
  const bySecret = new Map<string, string[]>();
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    for (const secret of secretsAhead(hub, entry)) {
      const hosts = bySecret.get(secret) ?? [];
      hosts.push(entry.id);
      bySecret.set(secret, hosts);
    }
  });
  for (const hosts of bySecret.values()) hosts.sort();
  return bySecret;
}
