import type { GroupedView } from './group-keys.ts';
import { LONG_PHASE_MS } from './rest.ts';

/** Shorter than a problem must last before the webhook announces it, so that one reading alone announces nothing. */
const KEPT_HEARTBEATS = 5;
const LONGEST_MS = 50_000;

/** How long monitoring may reuse what it has read: only while the rotation has no deadline and is in a long wait. */
export function keepReadingMs({ rotation, blockers }: GroupedView, nowMs: number, heartbeatMs: number): number {
  const keptMs = Math.min(LONGEST_MS, KEPT_HEARTBEATS * heartbeatMs);
  const isQuiet = blockers.some(({ code, untilMs = 0 }) => code === 'quiet_window' && untilMs > nowMs + keptMs);
  const isLong = nowMs - rotation.phaseStartedAtMs > LONG_PHASE_MS;
  return (isQuiet || isLong) && rotation.terms.deadlineMs === null ? keptMs : 0;
}
