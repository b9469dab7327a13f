/** Ends the wait for the next heartbeat when the hub asks for one. That is all that a wake-up can do. */
import { limits } from '@rollcall/core/limits';
import type { Clock, TransportRequest } from '@rollcall/core/ports';
import { WAKE_HEADER } from '@rollcall/protocol';
import type { AgentState } from '../state/agent-state.ts';

/** Far below the hub's limit for heartbeats, so that no flood of wake-ups gets the host refused. */
export const WAKEUP_RATE = { everyMs: 500, burst: 10 } as const;

export interface HubWakeups {
  /** Call for each wake-up that arrives. */
  readonly notify: () => void;
  /** Call for each heartbeat. It answers all wake-ups so far, and asks for the next. */
  readonly subscribe: (request: TransportRequest) => TransportRequest;
  /** Waits until the monotonic time `untilMs`, a wake-up, or `signal`. */
  readonly wait: (
    state: Pick<AgentState, 'failures' | 'identities'>,
    untilMs: number,
    signal: AbortSignal,
  ) => Promise<void>;
}

export function createHubWakeups(clock: Pick<Clock, 'monotonic' | 'sleep'>): HubWakeups {
  let isPending = false;
  let interrupt: (() => void) | undefined;
  let allowedAtMs = Number.NEGATIVE_INFINITY;
  /** The regular heartbeat keeps its time. Otherwise hosts that were woken together would stay in step. */
  let regularAtMs = Number.NEGATIVE_INFINITY;
  let known: AgentState['identities'];

  const sleepUntil = (atMs: number, signal: AbortSignal) => clock.sleep(Math.max(0, atMs - clock.monotonic()), signal);

  const sleepUntilWoken = async (atMs: number, signal: AbortSignal): Promise<void> => {
    const woken = new AbortController();
    interrupt = () => woken.abort();
    signal.addEventListener('abort', interrupt);
    await sleepUntil(atMs, woken.signal);
    signal.removeEventListener('abort', interrupt);
    interrupt = undefined;
  };

  return {
    notify: () => {
      isPending = true;
      interrupt?.();
    },
    subscribe: (request) => {
      isPending = false;
      return { ...request, headers: { ...request.headers, [WAKE_HEADER]: '1' } };
    },
    wait: async ({ failures, identities }, untilMs, signal) => {
      // A wake-up never shortens a backoff.
      if (failures > 0 || signal.aborted) return sleepUntil(untilMs, signal);
      // The agent requests certificates before a heartbeat, so a new identity needs one more round.
      isPending ||= identities?.some((identity) => known?.includes(identity) === false) === true;
      known = identities;
      const isAhead = regularAtMs > clock.monotonic() + limits.heartbeatMinMs;
      const dueMs = isAhead ? Math.min(regularAtMs, untilMs) : untilMs;
      if (!isPending) await sleepUntilWoken(dueMs, signal);
      if (!isPending) return;
      regularAtMs = dueMs;
      if (allowedAtMs > clock.monotonic()) await sleepUntil(Math.min(allowedAtMs, dueMs), signal);
      const { everyMs, burst } = WAKEUP_RATE;
      const nowMs = clock.monotonic();
      allowedAtMs = Math.min(nowMs, Math.max(allowedAtMs, nowMs - (burst - 1) * everyMs)) + everyMs;
      isPending = false;
    },
  };
}
