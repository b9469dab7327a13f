import type { Rotation } from './phases.ts';

/** Whether the deadline is in the future. An unreadable deadline or clock means no. */
export function isWindowOpen(untilMs: number | null, nowMs: number): boolean {
  return typeof untilMs === 'number' && Number.isFinite(untilMs) && untilMs > 0 && nowMs < untilMs;
}

/** Whether more than half of the time until the deadline is over, but not all of it. */
export function isHalfOver(
  { startedAtMs }: Pick<Rotation, 'startedAtMs'>,
  untilMs: number | null,
  nowMs: number,
): boolean {
  return untilMs !== null && isWindowOpen(untilMs, nowMs) && nowMs - startedAtMs >= (untilMs - startedAtMs) / 2;
}
