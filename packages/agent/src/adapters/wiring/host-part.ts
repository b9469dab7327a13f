/** What an agent does for the host itself: its listener, lease, inventory and clock. */
import { isRollcallError } from '@rollcall/core/errors';
import { type ListenAddress, version } from '@rollcall/protocol';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { createInventory, reportOwnPod } from '../../hub/inventory.ts';
import { watchLease } from '../../hub/lease.ts';
import { createClockSync } from '../../loop/sync-clock.ts';
import { joinReports } from '../../reports/reports.ts';
import { keepCounters, takeKeptCounters } from '../../state/kept-counters.ts';
import { createHostListener } from '../listener/host-listener.ts';
import { systemProcesses } from '../system/system-processes.ts';
import type { Context, Part } from './context.ts';

export interface HostPart extends Part {
  readonly listener: ReturnType<typeof createHostListener>;
  readonly lease: ReturnType<typeof watchLease>;
  readonly inventory: ReturnType<typeof createInventory>;
  /** After an orderly stop: closes the listener, and stores its counts for the next start. */
  readonly keepCounts: () => Promise<void>;
}

export async function startHostPart(context: Context, listen: ListenAddress | undefined): Promise<HostPart> {
  const { options, place, lock, clock, log, state, ending } = context;
  // The new counter id tells the hub that some requests may not have been counted.
  const loseCounts = (error: unknown): undefined => {
    const code = isRollcallError(error) ? error.code : 'internal';
    log.warn('the agent cannot keep the request counts across a restart; check the disk', { code });
  };
  const keptCounters = await takeKeptCounters(place).catch(loseCounts);
  const listener = createHostListener(
    { clock, random: systemRandom, log, suspendedMs: () => clock.monotonic() - performance.now() },
    state(),
    { version, ...(listen && { listen }), ...(keptCounters && { keptCounters }) },
  );
  const lease = watchLease(clock, log);
  const syncClock = createClockSync({ clock, log, processes: systemProcesses }, options.clockSyncCommand, ending);
  const inventory = createInventory(clock, state, ending);
  reportOwnPod(inventory, process.env);
  return {
    listener,
    lease,
    inventory,
    reports: joinReports(listener.reports, inventory.reports),
    update(next) {
      lease.update(next);
      void syncClock(next.clock);
      listener.update(next);
    },
    async keepCounts() {
      const counters = await listener.close();
      if (counters === undefined) return;
      await lock
        .take()
        .then(() => keepCounters(place, counters))
        .catch(loseCounts);
    },
    close: async () => void (await listener.close()),
  };
}
