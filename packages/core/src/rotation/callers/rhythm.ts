/**
 * Analyzes the times of a caller's requests: how long the caller pauses, and which caller has taken over from which.
 * The hub uses this to estimate when a caller of the old version may call again.
 *
 * Calls are grouped into "runs". A run ends with a pause longer than the "quiet window", the time for which the old
 * version must be unused before it can be disabled.
 */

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
  /** The tag (see `tagOf`) of the rotation that was running at the time. */
  readonly during?: string;
  /** Whether that rotation was retiring this version at the time. A rollback changes which version it retires. */
  readonly wasRetiring?: boolean;
  /** The candidates for the last call, one for each source. Read them with `lastCallsOf`. */
  readonly last?: readonly CallTime[];
}

export interface Timing {
  readonly quietWindowMs: number;
  readonly heartbeatMs: number;
}

export const DAY_MS = 86_400_000;
export const OVER_A_WEEK_MS: number = 8 * DAY_MS;
/** After a longer pause, a caller counts as new, unless the quiet window is very long (see `longPauses`). */
export const OVER_A_MONTH_MS: number = 35 * DAY_MS;
/**
 * The heartbeats between two reports of an issuer. Between rotations, it checks for uses every sixth heartbeat, and
 * reports them with a later one.
 */
const ISSUER_INTERVALS = 8;
/** A caller and its successor may overlap for this fraction of the quiet window, which is six minutes by default. */
const OVERLAPS_PER_WINDOW = 500;
const SOURCES_PER_RUN = 3;

/**
 * Returns how long a pause must be to end a run: the quiet window, but at least the time between two reports of the
 * verifier, because the hub cannot see shorter pauses.
 */
export function breakMs(verifier: string, { quietWindowMs, heartbeatMs }: Timing): number {
  const intervals = verifier.startsWith('issuer:') ? ISSUER_INTERVALS : limits.freshIntervals;
  return Math.max(quietWindowMs, intervals * heartbeatMs);
}

/**
 * Merges runs that are at most `longestMs` apart, and returns them in order of their start. A merged run has the
 * version with which it began. A run that already contains a longer pause, because the quiet window was longer when it
 * was recorded, is not merged with later calls.
 */
export function joinRuns(runs: readonly Run[], longestMs: number): Run[] {
  const joined: Run[] = [];
  for (const run of runs.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    const pauseMs = last === undefined ? 0 : Math.max(last.pauseMs, run.pauseMs, run.fromMs - last.untilMs);
    // Start a new run after a pause that is too long, unless the two runs overlap.
    if (last === undefined || (pauseMs > longestMs && run.fromMs > last.untilMs)) joined.push(run);
    else joined[joined.length - 1] = { ...last, ...endOf(last, run), pauseMs };
  }
  return joined;
}

/**
 * Returns the candidates for a run's last call. It adds a call at `untilMs` if `last` does not reach that time, because
 * hubs up to 0.5.0 store only `untilMs`, and a replica of such a release also extends runs that have `last`.
 */
export function lastCallsOf({ last = [], untilMs }: Run): readonly CallTime[] {
  return last.some(({ latestMs }) => latestMs >= untilMs)
    ? last
    : [{ earliestMs: untilMs, latestMs: untilMs }, ...last];
}

function endOf(first: Run, second: Run): Pick<Run, 'fromMs' | 'untilMs' | 'last'> {
  const last = lastOfEachSource([first, second].flatMap(lastCallsOf), SOURCES_PER_RUN);
  // The run that ends later may be only a repeated report of the same call, which must not extend the run.
  const untilMs = Math.min(Math.max(first.untilMs, second.untilMs), (last[0] as CallTime).latestMs);
  return { fromMs: Math.min(first.fromMs, untilMs), untilMs, last };
}

/**
 * Returns the pauses within and between joined runs that are longer than `longestMs`. It ignores a pause that exceeds
 * both 35 days and four times `longestMs`.
 */
export function longPauses(runs: readonly Run[], longestMs: number): number[] {
  return runs
    .flatMap((run, at) => [run.pauseMs, run.fromMs - (runs[at - 1]?.untilMs ?? run.fromMs)])
    .filter((pauseMs) => pauseMs > longestMs && pauseMs <= Math.max(OVER_A_MONTH_MS, 4 * longestMs));
}

/**
 * Limits each pause to eight days, unless a pause of similar length has also occurred. Use this for pauses that may
 * really be the time between two unrelated programs.
 */
export function capSinglePauses(pauses: readonly number[]): number[] {
  const recurs = (pauseMs: number): boolean =>
    pauses.filter((other) => Math.abs(other - pauseMs) < pauseMs / 8).length > 1;
  return pauses.map((pauseMs) => (recurs(pauseMs) ? pauseMs : Math.min(pauseMs, OVER_A_WEEK_MS)));
}

/** Returns for how long a caller and its successor may both be calling. */
export function overlapMs({ quietWindowMs, heartbeatMs }: Timing): number {
  return Math.max(quietWindowMs / OVERLAPS_PER_WINDOW, limits.freshIntervals * heartbeatMs);
}

export interface Succession {
  /** The run that began just as this run ended, as when a pod restarts under a new address. */
  readonly successor: Run;
  /** When the first run in this chain of successors began. */
  readonly sinceMs: number;
}

/**
 * Returns the successor of each run that has one. A run can succeed only one other run, and the oldest run is matched
 * first. A job that happens to end together with a long-running pod therefore does not get the pod's successor.
 */
export function findSuccessors(runs: readonly Run[], timing: Timing): ReadonlyMap<Run, Succession> {
  const earlyMs = overlapMs(timing);
  const lateMs = Math.max(earlyMs, reportLagMs(timing.heartbeatMs));
  const free = new Set(runs.filter(({ fromMs, untilMs }) => untilMs > fromMs).sort((a, b) => a.fromMs - b.fromMs));
  const successorOf = ({ fromMs, untilMs }: Run): Run | undefined => {
    let nearest: Run | undefined;
    for (const next of free) {
      if (next.fromMs > untilMs + lateMs) break;
      // A successor must start later than this run, start no more than `earlyMs` before its end, and outlast it.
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
