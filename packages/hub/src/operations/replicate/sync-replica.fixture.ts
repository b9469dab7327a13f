import { limits } from '@rollcall/core/limits';
import type { TestHub } from '../../hub.fixture.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { syncReplica } from './sync-replica.ts';

/** Lets time pass while only these replicas run the jobs that keep them in step. */
export async function runReplicas(hubs: readonly TestHub[], ms: number = 2 * limits.replicaRenewMs): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += limits.replicaRenewMs) {
    for (const wall of new Set(hubs.map((hub) => hub.wall))) await wall.advance(limits.replicaRenewMs);
    for (const hub of hubs) {
      await observeRotations(hub, new AbortController().signal);
      await hub.callers.flush();
      await hub.refused.flush();
      await syncReplica(hub);
    }
  }
}
