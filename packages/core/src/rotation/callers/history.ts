/**
 * Records the history of each caller (a program that sends a secret) in limited memory. The hub uses the histories to
 * decide which callers still block a rotation. Merging the same calls twice changes nothing, so several replicas can
 * add to one stored list.
 *
 * A history consists of "runs", which are series of calls with one version and without a long pause. A caller is
 * "behind" if it has sent the version that the running rotation retires.
 */

import { limits } from '../../limits.ts';
import type { CallerRule } from '../evidence/caller-list.ts';
import { type Caller, callerKey, latestCallers, reporterOf } from '../evidence/callers.ts';
import { keepFairly } from '../evidence/keep-fairly.ts';
import { retiringVersion } from '../model/participant.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { type CallTime, follows, lastOfEachSource } from './call-time.ts';
import { breakMs, joinRuns, lastCallsOf, longPauses, type Run, type Timing } from './rhythm.ts';

/** The recorded calls of one caller. `verifier` is the service or other verifier that saw the last call. */
export interface History extends Pick<Caller, 'address' | 'userAgent' | 'host' | 'pod' | 'verifier'> {
  /** The latest runs, ordered by their end. Never empty. */
  readonly runs: readonly Run[];
  /** The length of a pause that ends a run, as `breakMs` returned it at the last call. */
  readonly breakMs: number;
  /** The last call from each of up to two reporting hosts, newest first. Empty if the caller calls only the hub. */
  readonly reports: readonly Pick<Caller, 'verifier' | 'version' | 'atMs'>[];
  /** When the caller's machine left its pool. */
  readonly goneAtMs?: number | undefined;
}

/** A reported call. If `time` is absent, the call happened exactly at `atMs`. */
export interface Call extends Caller {
  readonly time?: CallTime;
}

/** If more callers than this were behind in one rotation, the hub reports `callers_forgotten`. */
export const MAX_CALLERS_BEHIND: number = 2 * limits.callersPerSecret;
const RUNS_KEPT = 12;

/** Returns a history that contains only this call. `rotation` is the newest rotation of the secret, if any. */
export function historyOf(call: Call, timing: Timing, rotation?: Rotation): History {
  const { address, userAgent, host, pod, verifier, version, atMs, sinceMs = atMs, time } = call;
  const during = rotation !== undefined &&
    isRunning(rotation) && { during: tagOf(rotation), wasRetiring: version === retiringVersion(rotation) };
  const runAt = (ms: number, last: CallTime | undefined): Run => {
    return { version, fromMs: ms, untilMs: ms, pauseMs: 0, ...during, ...(last && { last: [last] }) };
  };
  const first = sinceMs === atMs ? [] : [runAt(sinceMs, time)];
  return {
    address,
    userAgent,
    host,
    ...(pod !== undefined && { pod }),
    verifier,
    runs: [...first, runAt(atMs, time)],
    breakMs: breakMs(verifier, timing),
    reports: verifier.startsWith('replica:') ? [] : [{ verifier, version, atMs }],
  };
}

/**
 * Returns the tag that marks the runs during a rotation. The `planned` phase has its own tag, so that calls from that
 * phase do not count in later phases.
 */
export function tagOf({ id, phase }: Rotation): string {
  return phase === 'planned' ? `${id} planned` : id;
}

/** Returns whether the caller has sent the retiring version during this rotation, or `false` if it is not running. */
export function wasBehindIn(rotation: Rotation | undefined, { runs }: History): boolean {
  if (rotation === undefined || !isRunning(rotation)) return false;
  return runs.some(({ during, wasRetiring }) => wasRetiring && during === tagOf(rotation));
}

/** Returns the caller with the version and end time of its last run. The history must contain at least one run. */
export function lastCallOf({ address, userAgent, host, pod, verifier, runs }: History): Caller {
  const { version, untilMs: atMs } = runs.at(-1) as Run;
  return { address, userAgent, host, ...(pod !== undefined && { pod }), verifier, version, atMs };
}

/**
 * Returns the caller's last call with this version. Returns `undefined` if there is none, or if a call with another
 * version is known to be later.
 */
export function lastCallWith(version: number, history: History): Caller | undefined {
  const own = history.runs.filter((run) => run.version === version);
  const others = history.runs.filter((run) => run.version !== version);
  const reports = history.runs.at(-1)?.version === version ? [] : history.reports;
  const { verifier } = reports.find((report) => report.version === version) ?? history;
  return endsAfter(others, own) ? undefined : lastCallOf({ ...history, verifier, runs: own });
}

/** Whether each call of `earlier` is known to precede some call of `later`. */
export function endsAfter(later: readonly Run[], earlier: readonly Run[]): boolean {
  const calls = later.flatMap(lastCallsOf);
  return lastOfEachSource(earlier.flatMap(lastCallsOf)).every((one) => calls.some((call) => follows(call, one)));
}

/** Returns the last calls at services and issuers, newest first, up to `limits.recentCallers`. */
export function recentCalls(histories: readonly History[]): readonly Caller[] {
  const calls = histories.flatMap((history) => history.reports.map((one) => ({ ...lastCallOf(history), ...one })));
  return latestCallers(calls, limits.recentCallers);
}

/**
 * Returns the key that groups callers of the same program: the host, if known, and the user agent without release
 * numbers, which change with each deployment.
 */
export function workloadOf({ userAgent, host }: Pick<Caller, 'userAgent' | 'host'>): string {
  return `${host ?? ''}\n${userAgent.replaceAll(/\/v?\d\S*/g, '')}`;
}

/** Returns the rule by which a `CallerList` identifies, merges and drops histories. */
export function historyRule(
  rotationOf: () => Rotation | undefined,
  networkOf: (address: string) => string,
): CallerRule<History> {
  return {
    keyOf: historyKey,
    merge: mergeHistories,
    capacity: 3 * MAX_CALLERS_BEHIND,
    keep: (all) => (all.length <= limits.callersPerSecret ? all : keepHistories(all, rotationOf(), networkOf)),
  };
}

/**
 * Returns the key of a caller's history. It includes the pod, because the pods of a workload all have the workload's
 * name as their address, but can each have a different version.
 */
export function historyKey(caller: History | Caller): string {
  return `${callerKey(caller)}\n${caller.pod ?? ''}`;
}

/** Merges two histories of one caller. If two runs end at the same time, the run from `later` is listed last. */
function mergeHistories(earlier: History, later: History): History {
  const kindOf = ({ version, during, wasRetiring }: Run): string => `${version} ${during} ${wasRetiring}`;
  const all = [...earlier.runs, ...later.runs].sort((a, b) => a.untilMs - b.untilMs);
  const kinds = [...Map.groupBy(all.toReversed(), kindOf).values()].reverse();
  const runs = kinds.flatMap((same) => joinRuns(same, later.breakMs)).sort((a, b) => a.untilMs - b.untilMs);
  const reports = [...later.reports, ...earlier.reports].sort((a, b) => b.atMs - a.atMs);
  return {
    ...(all.at(-1) === later.runs.at(-1) ? { ...earlier, ...later } : { ...later, ...earlier }),
    runs: keepRuns(runs),
    reports: [...Map.groupBy(reports, reporterOf).values()].flatMap((same) => same.slice(0, 1)).slice(0, 2),
  };
}

/**
 * Keeps the latest runs, and the last run with a retiring version. While the latest run belongs to a rotation, that
 * rotation's runs just before the retiring run are kept too, because only they show that two programs have alternated.
 */
function keepRuns(runs: readonly Run[]): Run[] {
  const lastRetiring = runs.findLastIndex(({ wasRetiring }) => wasRetiring);
  const tag = runs.at(-1)?.during;
  const isEvidence = ({ during }: Run, at: number): boolean =>
    tag !== undefined && during === tag && at < lastRetiring && at > lastRetiring - RUNS_KEPT;
  return runs.filter((run, at) => at >= runs.length - RUNS_KEPT || at === lastRetiring || isEvidence(run, at));
}

/**
 * Chooses the histories to keep when there are too many. Recent callers, callers with long pauses, and callers that are
 * behind each have their own quota, so that neither a flood of names nor the pods of a deployment displace a rare job.
 */
function keepHistories(
  all: readonly History[],
  rotation: Rotation | undefined,
  networkOf: (address: string) => string,
): readonly History[] {
  const newestFirst = all.toSorted((a, b) => lastCallOf(b).atMs - lastCallOf(a).atMs);
  const recent = new Set(recentCalls(all).map(historyKey));
  const rare = newestFirst.filter((one) => longPauses(joinRuns(one.runs, one.breakMs), one.breakMs).length > 0);
  const kept = new Set([
    ...newestFirst.filter((one) => recent.has(historyKey(one))),
    ...keepFairly(rare, limits.callersPerSecret / 2, workloadOf),
  ]);
  const others = newestFirst.filter((one) => !kept.has(one));
  for (const one of keepFairly(others, limits.callersPerSecret - kept.size, workloadOf)) kept.add(one);
  // This quota exceeds `MAX_CALLERS_BEHIND`. A list that has dropped such a caller is therefore over that limit, and
  // needs no separate flag to report the loss.
  const behind = newestFirst.filter((one) => wasBehindIn(rotation, one));
  for (const one of keepFairly(behind, 1.25 * MAX_CALLERS_BEHIND, ({ address }) => networkOf(address))) kept.add(one);
  return [...kept];
}
