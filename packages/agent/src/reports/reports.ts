/** Collects listener and service reports for the next heartbeat. An urgent report triggers that heartbeat early. */
import type { HeartbeatReports } from '../state/agent-state.ts';

/** Reports for the next heartbeat from the parts of an agent outside `tick`. */
export interface ReportsPort {
  take(): HeartbeatReports;
  /** Called when the hub has accepted the heartbeat with these reports. */
  taken(reports: HeartbeatReports): void;
  /** Returns a signal that aborts when a report should not wait for the next scheduled heartbeat. */
  news(): AbortSignal;
}

export function joinReports(...ports: readonly ReportsPort[]): ReportsPort {
  return {
    take: () => Object.assign({}, ...ports.map((port) => port.take())),
    taken: (reports) => {
      for (const port of ports) port.taken(reports);
    },
    news: () => AbortSignal.any(ports.map((port) => port.news())),
  };
}

/** Wakes the loop by aborting the signal it waits on. If the loop is not waiting, its next wait ends immediately. */
export function createWakeup() {
  let waiting: AbortController | undefined;
  let isPending = false;
  return {
    notify: () => {
      if (waiting === undefined) isPending = true;
      waiting?.abort();
      waiting = undefined;
    },
    wait: (): AbortSignal => {
      const wasPending = isPending;
      isPending = false;
      waiting = wasPending ? undefined : new AbortController();
      return waiting?.signal ?? AbortSignal.abort();
    },
    /** The loop has stopped waiting. */
    wake: () => {
      waiting = undefined;
    },
  };
}

/** A report that needs no confirmation and never hurries a heartbeat. */
export function plainReport(take: ReportsPort['take'] = () => ({})): ReportsPort {
  return { take, taken: () => undefined, news: () => new AbortController().signal };
}

/** Hurries a heartbeat, and adds nothing to it. */
export function wakingReport(wakeup: ReturnType<typeof createWakeup>): ReportsPort {
  const take = () => {
    wakeup.wake();
    return {};
  };
  return { ...plainReport(take), news: wakeup.wait };
}
