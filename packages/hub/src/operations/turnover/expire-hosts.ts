/** The job that removes the silent hosts of ephemeral pools, and `pool expire`. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { type Actor, auditChange, hubActor } from '../../audit/audit.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import { transact } from '../../database/transaction.ts';
import { readLostHosts, stopAwaiting } from '../../fleet/pools/lost-hosts.ts';
import { readPool } from '../../fleet/pools/pool-rows.ts';
import type { Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { livenessAt } from '../show-fleet/show-host.ts';
import { cleanUpPools } from './clean-up.ts';
import { depart } from './depart.ts';

type Deps = Using<'pools' | 'evidence' | 'liveness' | 'replicas'>;

const EXPIRY_CHECK_MS = 5_000;
const CLEANUP_MS = 60_000;
/** Heartbeats that must write wait for one such transaction at most. */
const HOSTS_PER_TRANSACTION = 100;

/** Call every second. Every replica watches, so that a new leader does not start the periods again. */
export async function tendPools(hub: Deps): Promise<void> {
  const { pools, registry, clock } = hub;
  const nowMs = clock.monotonic();
  const isServing =
    registry.isLoaded && hub.trust.problem === null && nowMs - registry.asNewAtMs <= limits.cachedAcceptanceMs;
  if (!isServing) return;
  pools.watch();
  const fence = registry.pools.size === 0 ? undefined : hub.replicas.lead();
  if (fence === undefined || nowMs < pools.due.expiryMs) return;
  let hasMore = false;
  for (const [name, { expired, silent, isPaused }] of pools.survey()) {
    if (isPaused && !pools.reportedPauses.has(name)) await reportPause(hub, name, silent.length);
    if (!isPaused) pools.reportedPauses.delete(name);
    if (expired.length > 0 && (await expire(hub, name, hubActor, fence)).length === HOSTS_PER_TRANSACTION)
      hasMore = true;
  }
  if (nowMs >= pools.due.cleanupMs && !(await cleanUpPools(hub, fence))) pools.due.cleanupMs = nowMs + CLEANUP_MS;
  if (!hasMore) pools.due.expiryMs = nowMs + EXPIRY_CHECK_MS;
}

export async function expirePool(
  hub: Deps,
  name: string,
  actor: Actor,
): Promise<{ expired: string[]; endedWait?: boolean }> {
  const { waitMs } = await readLostHosts(hub, hub.db, name);
  return { expired: await expireSilentHosts(hub, name, actor), ...(waitMs > 0 && { endedWait: true }) };
}

/** The operator knows that the silent hosts are gone, so this neither waits nor pauses. */
export async function expireSilentHosts(hub: Deps, name: string, actor: Actor): Promise<string[]> {
  const all: string[] = [];
  while (true) {
    const expired = await expire(hub, name, actor);
    all.push(...expired);
    if (expired.length < HOSTS_PER_TRANSACTION) return all;
  }
}

async function reportPause(hub: Deps, pool: string, silent: number): Promise<void> {
  await transact(hub.db, (tx) => auditChange(hub, tx, hubActor, 'pool.expiry_paused', pool, { silent }));
  hub.pools.reportedPauses.add(pool);
  hub.log.warn(
    'many hosts of a pool stopped sending heartbeats at once, so expiry is paused; check the network, then run `rollcall pool show NAME`',
    { pool, silent },
  );
}

async function expire(hub: Deps, name: string, actor: Actor, fence?: Fence): Promise<string[]> {
  const hosts = await commitChange(hub, async (tx) => {
    await fence?.(tx);
    const pool = await readPool(tx, hub.vault, name);
    const isAutomatic = actor === hubActor;
    if (!isAutomatic && (await stopAwaiting(hub, tx, name))) {
      await auditChange(hub, tx, actor, 'pool.changed', name, { awaitsLostHosts: false });
      if (pool.expireAfterMs === null) return [];
    }
    if (pool.expireAfterMs === null) throw new RollcallError('pool_not_ephemeral');
    // Decided under the write lock, with the heartbeats that other replicas have stored.
    const { silent = [], expired = [] } = hub.pools.survey().get(name) ?? {};
    const entries = (isAutomatic ? expired : silent)
      .flatMap((id) => hub.registry.get(id) ?? [])
      // An overloaded or lagging replica calls no host stale.
      .filter((entry) => !isAutomatic || livenessAt(hub, entry, hub.clock.monotonic()) === 'stale')
      .slice(0, HOSTS_PER_TRANSACTION);
    for (const entry of entries) await depart(hub, tx, entry, pool, 'expired', actor);
    return entries.map(({ id }) => id);
  });
  hub.nudgeRotation();
  return hosts;
}
