/** What the times of calls show: how long a caller pauses, and which caller has taken over from which. */

import { limits } from '../../limits.ts';
import { reportLagMs } from '../evidence/callers.ts';
import { type CallTime, lastOfEachSource } from './call-time.ts';

/** Calls with one version, so close together that no quiet window fits between two of them. */
export interface Run {
  readonly version: number;
  readonly fromMs: number;
  readonly untilMs: number;
  /** The longest time between two of the calls. */
  readonly pauseMs: number;
  /** The tag of the rotation that was running. */
  readonly during?: string;
  /** That rotation was retiring this version at the time. A rollback changes which version it retires. */
  readonly wasRetiring?: boolean;
  /** The calls of which one was the last. Read them with `lastCallsOf`. */
  readonly last?: readonly CallTime[];
}

export interface Timing {
  readonly quietWindowMs: number;
  readonly heartbeatMs: number;
}

export const DAY_MS = 86_400_000;
export const OVER_A_WEEK_MS: number = 8 * DAY_MS;
/** After a longer pause, a caller counts as new. */
export const OVER_A_MONTH_MS: number = 35 * DAY_MS;
/** Between rotations, an issuer looks every sixth heartbeat, and reports with a later one. */
const ISSUER_INTERVALS = 8;
/** Six minutes of the default quiet window. */
const OVERLAPS_PER_WINDOW = 500;
const SOURCES_PER_RUN = 3;

/** The pause that ends a run. The hub cannot see pauses that are shorter than the time between two reports. */
export function breakMs(verifier: string, { quietWindowMs, heartbeatMs }: Timing): number {
  const intervals = verifier.startsWith('issuer:') ? ISSUER_INTERVALS : limits.freshIntervals;
  return Math.max(quietWindowMs, intervals * heartbeatMs);
}

/** A joined run has the version with which it began. A run from the time of a longer quiet window stays apart from later calls. */
export function joinRuns(runs: readonly Run[], longestMs: number): Run[] {
  const joined: Run[] = [];
  for (const run of runs.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    const pauseMs = last === undefined ? 0 : Math.max(last.pauseMs, run.pauseMs, run.fromMs - last.untilMs);
    if (last === undefined || (pauseMs > longestMs && run.fromMs > last.untilMs)) joined.push(run);
    else joined[joined.length - 1] = { ...last, ...endOf(last, run), pauseMs };
  }
  return joined;
}

/** Up to 0.5.0, a hub stored only `untilMs`. A replica of such a release also extends runs that have `last`. */
export function lastCallsOf({ last = [], untilMs }: Run): readonly CallTime[] {
  return last.some(({ latestMs }) => latestMs >= untilMs)
    ? last
    : [{ earliestMs: untilMs, latestMs: untilMs }, ...last];
}

function endOf(first: Run, second: Run): Pick<Run, 'fromMs' | 'untilMs' | 'last'> {
  const last = lastOfEachSource([first, second].flatMap(lastCallsOf), SOURCES_PER_RUN);
  // The run that ends later may only repeat a call.
  const untilMs = Math.min(Math.max(first.untilMs, second.untilMs), (last[0] as CallTime).latestMs);
  return { fromMs: Math.min(first.fromMs, untilMs), untilMs, last };
}

/** The pauses of joined runs that a quiet window would not outlast. */
export function longPauses(runs: readonly Run[], longestMs: number): number[] {
  return runs
    .flatMap((run, at) => [run.pauseMs, run.fromMs - (runs[at - 1]?.untilMs ?? run.fromMs)])
    .filter((pauseMs) => pauseMs > longestMs && pauseMs <= Math.max(OVER_A_MONTH_MS, 4 * longestMs));
}

/** For pauses that may lie between two unrelated programs. One of several weeks counts in full only if it has recurred. */
export function capSinglePauses(pauses: readonly number[]): number[] {
  const recurs = (pauseMs: number): boolean =>
    pauses.filter((other) => Math.abs(other - pauseMs) < pauseMs / 8).length > 1;
  return pauses.map((pauseMs) => (recurs(pauseMs) ? pauseMs : Math.min(pauseMs, OVER_A_WEEK_MS)));
}

/** How long a caller and its successor may both call. */
export function overlapMs({ quietWindowMs, heartbeatMs }: Timing): number {
  return Math.max(quietWindowMs / OVERLAPS_PER_WINDOW, limits.freshIntervals * heartbeatMs);
}

export interface Succession {
  /** Began just as the run ended, as a restarted pod does under a new address. */
  readonly successor: Run;
  /** Since when the run and its predecessors have called. */
  readonly sinceMs: number;
}

/**
 * The successor of each run that has one. A run succeeds only one other, and the oldest chooses first. So a job that ends
 * together with a pod does not get the pod's successor.
 */
export function findSuccessors(runs: readonly Run[], timing: Timing): ReadonlyMap<Run, Succession> {
  const earlyMs = overlapMs(timing);
  const lateMs = Math.max(earlyMs, reportLagMs(timing.heartbeatMs));
  const free = new Set(runs.filter(({ fromMs, untilMs }) => untilMs > fromMs).sort((a, b) => a.fromMs - b.fromMs));
  const successorOf = ({ fromMs, untilMs }: Run): Run | undefined => {
    let nearest: Run | undefined;
    for (const next of free) {
      if (next.fromMs > untilMs + lateMs) break;
      if (next.fromMs <= fromMs || next.fromMs < untilMs - earlyMs || next.untilMs <= untilMs) continue;
      if (nearest === undefined || Math.abs(next.fromMs - untilMs) < Math.abs(nearest.fromMs - untilMs)) nearest = next;
    }
    return nearest;
  };
  const successors = new Map<Run, Succession>();
  for (const first of free) {
    let run: Run | undefined = first;
    while (run !== undefined) {
      free.delete(run);
      const successor = successorOf(run);
      if (successor !== undefined) successors.set(run, { successor, sinceMs: first.fromMs });
      run = successor;
    }
  }
  return successors;
}
