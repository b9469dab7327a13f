/** Counts the hosts that have not yet proven that they send the right version of a shared token. */
import { isEvicted } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { isSpareName } from '../../fleet/hosts/host-rows.ts';
import { statusOf } from '../../fleet/registry/registry.ts';
import type { Using } from '../../hub.ts';
import { observeParticipants } from '../../secrets/shared-tokens/observe-participants.ts';

export type CountUnproven = (secret: string) => Promise<number>;

/** Takes one pass over the assignments in memory for all secrets. */
export async function readUnproven(hub: Using<'evidence'>): Promise<CountUnproven> {
  const counts = new Map<string, number>();
  await hub.registry.visitAll(hub.db, (entry) => {
    const status = statusOf(entry);
    if (status === 'evicted' || isSpareName(entry)) return;
    for (const { secret, wanted } of entry.assignments) {
      const isSettled =
        wanted !== undefined && (wanted.ackedRevision === wanted.revision || (status === 'invited' && isDrop(wanted)));
      if (!isSettled) counts.set(secret, (counts.get(secret) ?? 0) + 1);
    }
  });
  return async (secret) => (isAssignable(hub, secret) ? (counts.get(secret) ?? 0) : countParticipants(hub, secret));
}

/** A new participant gets no assignment of a version that the trust record rejects. */
function isAssignable({ secrets }: Using<'evidence'>, secret: string): boolean {
  const current = secrets.versions(secret).find(({ state }) => state === 'current');
  return current !== undefined && !secrets.refused(secret).includes(current.version);
}

async function countParticipants(hub: Using<'evidence'>, secret: string): Promise<number> {
  let unproven = 0;
  await observeParticipants(hub, hub.db, secret, null, (one) => {
    if (one.sends && !isEvicted(one) && one.provenVersion === null) unproven += 1;
  });
  return unproven;
}
