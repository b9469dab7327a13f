/** What a rotation waits for in a pool as a whole. */

import { POOL_PREFIX } from '@rollcall/core/keys';
import { type Blocker, isRunning } from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import { readLostHosts } from '../../fleet/pools/lost-hosts.ts';
import type { Using } from '../../hub.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import type { ObservedRotation } from '../../secrets/rotation/rotator.ts';

export async function findPoolBlockers(hub: Using<'pools'>, db: Db, view: ObservedRotation): Promise<Blocker[]> {
  if (hub.registry.pools.size === 0 || !isRunning(view.rotation)) return [];
  return [...findPausedExpiry(hub, view), ...(await findLostHosts(hub, db, view))];
}

/** Explains why offline hosts that block the phase do not expire. */
function findPausedExpiry({ pools, registry }: Using<'pools'>, { rotation, blockers }: ObservedRotation): Blocker[] {
  const offline = blockers.filter(({ code }) => code === 'host_offline');
  const names = new Set(offline.flatMap(({ who }) => registry.get(who.split('/', 1)[0] ?? who)?.pool ?? []));
  if (names.size === 0) return [];
  return [...pools.survey()]
    .filter(([name, { isPaused }]) => isPaused && names.has(name))
    .map(([name]) => ({
      who: POOL_PREFIX + name,
      code: 'pool_expiry_paused',
      place: name,
      sinceMs: rotation.phaseStartedAtMs,
    }));
}

/** Before a deadline, waiting would lock out more hosts. */
async function findLostHosts(hub: Using<'pools'>, db: Db, { rotation }: ObservedRotation): Promise<Blocker[]> {
  if (rotation.terms.deadlineMs !== null) return [];
  const blockers: Blocker[] = [];
  for (const { name } of hub.pools.all()) {
    const who = POOL_PREFIX + name;
    const { waitMs, mayReturn } = await readLostHosts(hub, db, name);
    if (!mayReturn) break;
    if (waitMs > 0 && (await listTokensOf(db, hub.vault, who)).includes(rotation.secret))
      blockers.push({
        who,
        code: 'pool_hosts_returning',
        place: name,
        sinceMs: rotation.phaseStartedAtMs,
        untilMs: hub.clock.now() + waitMs,
      });
  }
  return blockers;
}
