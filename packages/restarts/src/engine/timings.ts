/** The time limits of the health test. Each kind of driver keeps the values with which it was released. */
import { STAY_UP_MS } from '@rollcall/core/internal/units';

export interface Timings {
  /** How long a run must stay up once it is ready, if a port or a health check shows its readiness. */
  readonly stayUpMs: number;
  /** How long a run must stay up if nothing shows its readiness. */
  readonly stayUpUnseenMs: number;
  /** How long a run may take to become ready after its supervisor has reported it as started. */
  readonly readyWithinMs: number;
  /** How long a start may take if the supervisor sets no limit. */
  readonly startedWithinMs: number;
  /** How long a reload may take to load the new version. Requests are held meanwhile. */
  readonly reloadedWithinMs: number;
  /** How long a run must stay up after a reload. */
  readonly stayUpReloadedMs: number;
}

/** systemd's default limit for a start, which it cannot apply to a `Type=simple` server that is slow to listen. */
const READY_WITHIN_MS = 90_000;
const STARTED_WITHIN_MS = 300_000;
const RELOADED_WITHIN_MS = 10_000;
const STAY_UP_RELOADED_MS = 5_000;

/** Returns the timings of a connected unit or Compose service with this `--start-timeout`. */
export function unitTimings(startTimeoutMs: number): Timings {
  return {
    stayUpMs: Math.min(STAY_UP_MS, startTimeoutMs),
    stayUpUnseenMs: startTimeoutMs,
    readyWithinMs: Math.max(READY_WITHIN_MS, startTimeoutMs),
    startedWithinMs: Math.max(STARTED_WITHIN_MS, startTimeoutMs),
    reloadedWithinMs: RELOADED_WITHIN_MS,
    stayUpReloadedMs: Math.min(STAY_UP_RELOADED_MS, startTimeoutMs),
  };
}

/** The pause before the first retry of a failed restart. Each retry interrupts a program that works. */
export const RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;

/** Returns the pause after this many failures in a row. */
export function retryDelayMs(failures: number): number {
  return Math.min(MAX_RETRY_MS, RETRY_MS * 4 ** (failures - 1));
}
