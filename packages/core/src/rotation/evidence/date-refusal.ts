import type { Probe } from '../model/participant.ts';

/**
 * Adds the time at which the hub first saw this answer, if it refuses a version. A repeated answer keeps its time, so that
 * a heartbeat without news writes nothing. An answer that an earlier release stored stays undated.
 */
export function dateRefusal<P extends Probe>(probe: P, before: Probe | null | undefined, nowMs: number): P {
  if (probe.refuses.length === 0) return probe;
  const refusedAtMs = before && answerOf(before) === answerOf(probe) ? before.refusedAtMs : nowMs;
  return refusedAtMs === undefined ? probe : { ...probe, refusedAtMs };
}

function answerOf({ accepts, refuses, randomRefused }: Probe): string {
  return [accepts, refuses, randomRefused].join(' ');
}
