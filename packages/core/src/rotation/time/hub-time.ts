/**
 * Computes "hub time", the clock for deadlines, so that a wrong wall clock can neither trigger a deadline early nor
 * extend it. Hub time is the stored time plus the elapsed monotonic time. It follows the wall clock forward in steps of
 * up to `limits.clockJumpMs`, and never follows it backward by itself.
 *
 * A wall clock that is further ahead is "unconfirmed". Until an operator or enough hosts confirm it, deadlines follow
 * elapsed time. A "rewind" is an operator's command that sets hub time back.
 */

import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { isWindowOpen } from '../model/window.ts';

/** One reading of both clocks of the process. */
export interface ClockReading {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** Hub time at one reading. Pass it to the next reading. */
export interface HubTime {
  /** The time used for deadlines. It is stored in the database, so a restart never sets it back. */
  readonly nowMs: number;
  /**
   * How far the wall clock is ahead of `nowMs`; negative if it is behind. 0 while the hub follows its wall clock.
   * Above 0 the wall clock is unconfirmed, and deadlines between the two times may have passed or not.
   */
  readonly aheadMs: number;
  readonly monotonicMs: number;
}

/** All that a running hub knows about its time. Only `clockTransitions` change it. */
export interface ClockState {
  readonly time: HubTime;
  /** How often an operator has set the time back. */
  readonly rewinds: number;
  /** The last stored time. After a restart, the hub continues at this time or later. */
  readonly savedMs: number;
  readonly savedMonotonic: number;
  /**
   * Whether hub time may lack the time for which the hub was down, because the wall clock was wrong at the start. The
   * hub must then move its deadlines before it catches up with its wall clock. This is set only once for each start or
   * rewind. Otherwise a wall clock that keeps jumping could postpone a deadline forever.
   */
  readonly hasMissedDowntime: boolean;
  /** The latest time that a corrected wall clock has shown. The clock can go wrong again before the hub catches up. */
  readonly correctedMs: number;
}

/** One function for each event that affects the hub's clock. Each returns the next state. */
export const clockTransitions = {
  /** The hub has started with this stored time. */
  start({ floorMs: savedMs, rewinds }: StoredTime, reading: ClockReading): ClockState {
    const time = startHubTime(savedMs, reading);
    const hasMissedDowntime = !matchesWallClock(time, reading);
    return { time, rewinds, savedMs, savedMonotonic: time.monotonicMs, hasMissedDowntime, correctedMs: 0 };
  },

  /** The hub has read its clocks. */
  read(state: ClockState, reading: ClockReading): ClockState {
    const time = readHubTime(state.time, reading, state.hasMissedDowntime);
    const hasMissedDowntime = state.hasMissedDowntime && !matchesWallClock(time, reading);
    const correctedMs = Math.max(state.correctedMs, isWallClockCorrected(time) ? time.nowMs + time.aheadMs : 0);
    const { rewinds, savedMs, savedMonotonic } = state;
    return { time, rewinds, savedMs, savedMonotonic, hasMissedDowntime, correctedMs };
  },

  /** The hub has written `saved`. Before the commit, that write may still be rolled back. */
  save(state: ClockState, saved: HubTime, isCommitted: boolean): ClockState {
    const savedMs = isCommitted ? Math.min(saved.nowMs, state.time.nowMs) : state.savedMs;
    return { ...state, savedMs, savedMonotonic: saved.monotonicMs };
  },

  /** The hub has read the time that the replicas share. */
  follow(state: ClockState, stored: StoredTime): ClockState {
    if (!supersedesTime(stored, { floorMs: state.time.nowMs, rewinds: state.rewinds })) return state;
    const time = { ...state.time, nowMs: stored.floorMs };
    const isRewound = stored.rewinds > state.rewinds;
    // The replica that stored a jump has moved the deadlines to its own time. After a rewind, this replica's wall clock
    // may still be ahead of that time, so it must move the deadlines again before it catches up.
    const hasMissedDowntime = isRewound || (state.hasMissedDowntime && !isTimeJump(state.time, time));
    const correctedMs = isRewound ? 0 : state.correctedMs;
    return { ...state, time, rewinds: stored.rewinds, savedMs: stored.floorMs, hasMissedDowntime, correctedMs };
  },

  /**
   * The wall clock was confirmed. If that sets the time back, the new time is already stored, together with `rewinds`.
   * A later time is not stored yet.
   */
  accept(state: ClockState, time: HubTime, rewinds: number = state.rewinds): ClockState {
    const savedMs = Math.min(state.savedMs, time.nowMs);
    return { ...state, time, rewinds, savedMs, hasMissedDowntime: false, correctedMs: 0 };
  },
};

/** Returns whether the two times differ by more than `limits.clockSkewMs`. */
export function isTimeJump(before: HubTime, after: HubTime): boolean {
  return Math.abs(after.nowMs - before.nowMs) > limits.clockSkewMs;
}

/**
 * Returns hub time at startup, beginning from the stored time. If that is `null` or 0, the hub is new and trusts its
 * wall clock. Throws `unavailable` if the stored time is not a finite number.
 */
export function startHubTime(storedMs: number | null, reading: ClockReading): HubTime {
  if (storedMs !== null && !Number.isFinite(storedMs)) {
    throw new RollcallError('unavailable', { because: 'hub_time_unreadable' });
  }
  return storedMs === null || storedMs === 0 ? acceptHubTime(reading) : reconcileWithWallClock(storedMs, reading);
}

/**
 * Returns hub time at the next reading. It includes all elapsed time, so setting the wall clock back extends no
 * deadline.
 *
 * A hub that started with a wrong wall clock has missed its own downtime (`hasMissedDowntime`). Catching up could pass
 * a deadline, so the corrected wall clock stays unconfirmed until the hub has moved its deadlines.
 */
export function readHubTime(state: HubTime, reading: ClockReading, hasMissedDowntime = false): HubTime {
  const elapsedMs = Math.max(0, reading.monotonicMs - state.monotonicMs);
  const expectedMs = state.nowMs + elapsedMs;
  const next = reconcileWithWallClock(expectedMs, reading);
  const jumpMs = next.nowMs - expectedMs;
  return hasMissedDowntime && jumpMs > limits.clockNoiseMs ? { ...next, nowMs: expectedMs, aheadMs: jumpMs } : next;
}

/**
 * Advances to a wall clock that is slightly ahead. Otherwise keeps `expectedMs`, and records a large offset in
 * `aheadMs`.
 */
function reconcileWithWallClock(expectedMs: number, { wallMs, monotonicMs }: ClockReading): HubTime {
  // An unreadable wall clock is ignored.
  const aheadMs = Number.isFinite(wallMs) ? wallMs - expectedMs : 0;
  if (Math.abs(aheadMs) > limits.clockJumpMs) return { nowMs: expectedMs, aheadMs, monotonicMs };
  return { nowMs: expectedMs + Math.max(0, aheadMs), aheadMs: 0, monotonicMs };
}

export interface StoredTime {
  /** The stored hub time, below which no replica may start. */
  readonly floorMs: number;
  /** How often an operator has set the time back. */
  readonly rewinds: number;
}

/** Whether a replica adopts the stored time instead of overwriting it. */
export function supersedesTime(stored: StoredTime, own: StoredTime): boolean {
  return stored.rewinds === own.rewinds ? stored.floorMs > own.floorMs : stored.rewinds > own.rewinds;
}

/** Returns hub time set to a confirmed wall clock. Only this can set hub time back. Throws `malformed_time`. */
export function acceptHubTime({ wallMs, monotonicMs }: ClockReading): HubTime {
  if (!Number.isFinite(wallMs)) throw new RollcallError('malformed_time');
  return { nowMs: wallMs, aheadMs: 0, monotonicMs };
}

/**
 * Returns whether hub time is within `limits.clockNoiseMs` of the wall clock. This is stricter than `aheadMs === 0`,
 * which is also true for a wall clock that is a few minutes behind.
 */
export function matchesWallClock({ nowMs }: HubTime, { wallMs }: ClockReading): boolean {
  return Math.abs(wallMs - nowMs) <= limits.clockNoiseMs;
}

/** Whether a wrong wall clock has come back so close to hub time that the hub may confirm it alone. */
export function isWallClockCorrected({ aheadMs }: HubTime): boolean {
  return aheadMs > 0 && aheadMs <= limits.clockJumpMs;
}

/**
 * Whether hosts confirm a wall clock that is ahead. More than half of them must agree with it, and at least
 * `limits.confirmingHosts`. `hostsAheadMs`: how far the clocks of recently seen hosts are ahead of hub time.
 */
export function isConfirmedByHosts({ aheadMs }: HubTime, hostsAheadMs: readonly number[]): boolean {
  if (aheadMs <= 0) return false;
  const agreeing = hostsAheadMs.filter((hostMs) => Math.abs(hostMs - aheadMs) <= limits.clockJumpMs).length;
  return agreeing >= limits.confirmingHosts && 2 * agreeing > hostsAheadMs.length;
}

/** Whether a deadline has passed by the unconfirmed wall clock but not by elapsed time. */
export function isInGap(untilMs: number | null, { nowMs, aheadMs }: HubTime): boolean {
  return aheadMs > 0 && isWindowOpen(untilMs, nowMs) && !isWindowOpen(untilMs, nowMs + aheadMs);
}

/**
 * Throws `hub_time_jumped` if something that ends at `endsMs` may have ended already. Without `endsMs` it throws
 * whenever the wall clock is unconfirmed.
 */
export function assertTimeTrusted(time: HubTime, endsMs: number = time.nowMs + 1): void {
  if (isInGap(endsMs, time)) throw new RollcallError('hub_time_jumped');
}

export interface Deadline {
  /** When the old version is refused; `null`: there is no deadline, or it has passed. */
  readonly untilMs: number | null;
  /** After a leak, a deadline is never extended, even if it cuts off hosts. */
  readonly leaked: boolean;
  /** Hub time when it was set. */
  readonly setAtMs: number;
}

export interface TimeChange {
  readonly beforeMs: number;
  readonly afterMs: number;
  /** `shortestDeadlineMs`, and the longest that may be set. */
  readonly shortestMs: number;
  readonly longestMs: number;
}

/**
 * Returns a deadline adjusted for a correction of hub time, or `null` if there is none. A deadline that had passed
 * stays passed. A deadline that was set while the clock was ahead keeps its remaining time. Except after a leak, the
 * result leaves hosts at least `shortestMs` to switch.
 */
export function moveDeadline({ untilMs, leaked, setAtMs }: Deadline, change: TimeChange): number | null {
  const { beforeMs, afterMs, shortestMs, longestMs } = change;
  if (untilMs === null) return null;
  if (!isWindowOpen(untilMs, beforeMs)) return Math.min(untilMs, afterMs);
  const wasSetByWrongClock = setAtMs > afterMs || untilMs > afterMs + longestMs;
  const movedMs = wasSetByWrongClock ? Math.min(untilMs, afterMs + (untilMs - beforeMs)) : untilMs;
  return leaked ? movedMs : Math.max(movedMs, afterMs + shortestMs);
}
