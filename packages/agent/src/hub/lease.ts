/** The host's view of its lease. It is kept in memory only, so a copy of the disk has no lease. */
import { createHash } from 'node:crypto';
import { hostLeaseEndMs } from '@rollcall/core/liveness';
import type { Clock, Log } from '@rollcall/core/ports';
import type { AgentLease, LeaseGrant } from '@rollcall/protocol';
import type { AgentState } from '../state/agent-state.ts';

const LEASE_WATCH_MS = 1_000;

/** Identifies this machine until it reboots, so that a restart of the agent keeps the fencing number. */
export function leaseHolderOf(bootId: string | Uint8Array, directory: string): string {
  return createHash('sha256').update(bootId).update(directory).digest().toString('base64url', 0, 16);
}

/** A response without a grant leaves the earlier one to run out. */
export function renewLease({ lease, askedAt }: AgentState, grant: LeaseGrant | undefined): AgentState['lease'] {
  if (grant === undefined || askedAt === undefined) return lease;
  return { fencingNumber: grant.fencingNumber, endsAtMs: hostLeaseEndMs(askedAt.monotonicMs, grant.timeoutMs) };
}

export function describeLease({ lease }: Pick<AgentState, 'lease'>, monotonicMs: number): AgentLease {
  if (lease === undefined) return { state: 'none', fencingNumber: null, remainingMs: 0 };
  const remainingMs = Math.max(0, Math.floor(lease.endsAtMs - monotonicMs));
  return { state: remainingMs > 0 ? 'held' : 'lost', fencingNumber: lease.fencingNumber, remainingMs };
}

export interface LeaseWatch {
  read(): AgentLease;
  update(state: Pick<AgentState, 'lease'>): void;
  close(): void;
}

/** Logs each change. Runs outside the agent's loop, so a hanging request or write cannot hide a loss. */
export function watchLease(clock: Pick<Clock, 'monotonic' | 'after'>, log: Pick<Log, 'info' | 'warn'>): LeaseWatch {
  let lease: AgentState['lease'];
  let cancel: (() => void) | undefined;
  const read = () => describeLease({ lease }, clock.monotonic());
  let last = read();
  const check = () => {
    const now = read();
    const { state, fencingNumber, remainingMs } = now;
    if (state !== last.state || fencingNumber !== last.fencingNumber) {
      if (state === 'held') log.info('acquired the lease', { fencingNumber });
      else
        log.warn('the host lost the lease, because the hub did not renew it in time; run `rollcall agent status`', {
          fencingNumber,
        });
    }
    last = now;
    cancel?.();
    // Timers stop during a suspend, so one long timer would fire late.
    cancel = clock.after(Math.min(state === 'held' ? remainingMs : Infinity, LEASE_WATCH_MS), check);
  };
  check();
  return {
    read,
    update: (state) => {
      if (state.lease === lease) return;
      lease = state.lease;
      check();
    },
    close: () => cancel?.(),
  };
}
