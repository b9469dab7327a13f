/** Counts the hosts that have not yet proven that they send the right version of a shared token. */
import { isDrop } from '@rollcall/core/seal';
import { isSpareName } from '../../fleet/hosts/host-rows.ts';
import { statusOf } from '../../fleet/registry/registry.ts';
import type { Caches } from '../../hub.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { readPossiblyUnassigned } from '../../secrets/assignments/participants.ts';

/** Takes one query and one pass over the hosts for all secrets. */
export async function countUnproven(hub: Caches): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  const count = (secret: string): unknown => counts.set(secret, (counts.get(secret) ?? 0) + 1);
  const possiblyUnassigned = await readPossiblyUnassigned(hub.db);
  await hub.registry.visitAll(hub.db, (entry) => {
    const status = statusOf(entry);
    if (status === 'evicted' || isSpareName(entry)) return;
    for (const { secret, wanted } of entry.assignments) {
      const isSettled =
        wanted !== undefined && (wanted.ackedRevision === wanted.revision || (status === 'invited' && isDrop(wanted)));
      if (!isSettled) count(secret);
    }
    for (const secret of possiblyUnassigned(entry.id, entry.pool))
      if (assignmentOf(entry, secret) === undefined) count(secret);
  });
  return counts;
}
