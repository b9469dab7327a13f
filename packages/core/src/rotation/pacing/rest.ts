import { isRehearsal } from '../steps/rehearsal.ts';
import type { GroupedView } from './group-keys.ts';

/** Once a phase has lasted this long, a delay of one heartbeat interval is acceptable. */
export const LONG_PHASE_MS = 600_000;

/** How long a rotation without a step needs no attention, unless a report concerns it. At most one heartbeat interval. */
export function restMs({ rotation, blockers }: GroupedView, nowMs: number, heartbeatMs: number): number {
  const { phase, phaseStartedAtMs, terms } = rotation;
  // Batches and the time limits of a rehearsal would each add a delay.
  if (phase === 'switch' || isRehearsal(rotation)) return 0;
  if (terms.deadlineMs !== null && terms.deadlineMs - nowMs < LONG_PHASE_MS + heartbeatMs) return 0;
  const isQuiet = blockers.some(({ code, untilMs = 0 }) => code === 'quiet_window' && untilMs > nowMs + heartbeatMs);
  return isQuiet || nowMs - phaseStartedAtMs > LONG_PHASE_MS ? heartbeatMs : 0;
}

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
