/** How much time hosts need to switch to a new version, depending on the heartbeat interval. */

import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';

/** How many heartbeats a rotation waits for its canary, but at most `limits.canaryMs`. */
const CANARY_HEARTBEATS = 6;
/** Heartbeats for each host after the canary: one for the delivery, one for the proof, two that may be lost. */
const DELIVERY_HEARTBEATS = 4;

/** How long a rotation waits for its canary. */
export function canaryMs(heartbeatMs: number): number {
  return Math.min(CANARY_HEARTBEATS * heartbeatMs, limits.canaryMs);
}

/**
 * The shortest safe deadline: the full time for the canary, then delivery and proof for all others. Rounded up to
 * seconds for error messages.
 */
export function shortestDeadlineMs(heartbeatMs: number): number {
  const deliveryMs = DELIVERY_HEARTBEATS * heartbeatMs * (1 + limits.heartbeatJitterShare);
  return Math.ceil((canaryMs(heartbeatMs) + deliveryMs + 2 * limits.rotationStepMs) / 1_000) * 1_000;
}

interface NewDeadline {
  readonly untilMs: number;
  readonly heartbeatMs: number;
  readonly excluded: readonly string[];
}

/**
 * Throws `window_out_of_bounds` if the deadline leaves too little time for hosts that must still switch (`behind`) and
 * are not excluded. Throws `deadline_passed` for a time well in the past, which suggests a wrong clock or time zone.
 */
export function assertTimeToSwitch(
  { untilMs, heartbeatMs, excluded }: NewDeadline,
  behind: readonly string[],
  nowMs: number,
): void {
  if (untilMs < nowMs - limits.clockSkewMs) throw new RollcallError('deadline_passed');
  const minMs = shortestDeadlineMs(heartbeatMs);
  const excludedIds = new Set(excluded);
  const hosts = behind.filter((id) => !excludedIds.has(id));
  if (hosts.length > 0 && untilMs < nowMs + minMs) throw new RollcallError('window_out_of_bounds', { minMs, hosts });
}
