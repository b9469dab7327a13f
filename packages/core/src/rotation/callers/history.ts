/** All that the hub remembers of one caller, in bounded memory. Merging is repeatable, so replicas can add to one stored list. */

import { limits } from '../../limits.ts';
import type { CallerRule } from '../evidence/caller-list.ts';
import { type Caller, callerKey, latestCallers, reporterOf } from '../evidence/callers.ts';
import { keepFairly } from '../evidence/keep-fairly.ts';
import { retiringVersion } from '../model/participant.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { type CallTime, follows, lastOfEachSource } from './call-time.ts';
import { breakMs, joinRuns, lastCallsOf, longPauses, type Run, type Timing } from './rhythm.ts';

/** `verifier` has seen the last call. */
export interface History extends Pick<Caller, 'address' | 'userAgent' | 'host' | 'pod' | 'verifier'> {
  /** The latest runs, ordered by their end. Never empty. */
  readonly runs: readonly Run[];
  /** The result of `breakMs` at the last call. */
  readonly breakMs: number;
  /** The last calls that two different hosts have reported, newest first. Empty if it calls only the hub. */
  readonly reports: readonly Pick<Caller, 'verifier' | 'version' | 'atMs'>[];
  /** When its machine left its pool. */
  readonly goneAtMs?: number | undefined;
}

/** Without `time`, the call happened exactly at `atMs`. */
export interface Call extends Caller {
  readonly time?: CallTime;
}

/** If more callers than this were behind in one rotation, the hub reports `callers_forgotten`. */
export const MAX_CALLERS_BEHIND: number = 2 * limits.callersPerSecret;
const RUNS_KEPT = 12;

/** The history of one call. `rotation`: the newest rotation of the secret. */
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

/** Marks the runs of a rotation. Calls while it was only planned do not count in its later phases. */
export function tagOf({ id, phase }: Rotation): string {
  return phase === 'planned' ? `${id} planned` : id;
}

/** Whether the caller has sent the retiring version during this rotation. */
export function wasBehindIn(rotation: Rotation | undefined, { runs }: History): boolean {
  if (rotation === undefined || !isRunning(rotation)) return false;
  return runs.some(({ during, wasRetiring }) => wasRetiring && during === tagOf(rotation));
}

export function lastCallOf({ address, userAgent, host, pod, verifier, runs }: History): Caller {
  const { version, untilMs: atMs } = runs.at(-1) as Run;
  return { address, userAgent, host, ...(pod !== undefined && { pod }), verifier, version, atMs };
}

/** Its last call with this version, unless a call with another one is known to be later. */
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

/** The last calls at services and issuers, newest first. */
export function recentCalls(histories: readonly History[]): readonly Caller[] {
  const calls = histories.flatMap((history) => history.reports.map((one) => ({ ...lastCallOf(history), ...one })));
  return latestCallers(calls, limits.recentCallers);
}

/** The user agent without release numbers, which a deployment changes. */
export function workloadOf({ userAgent, host }: Pick<Caller, 'userAgent' | 'host'>): string {
  return `${host ?? ''}\n${userAgent.replaceAll(/\/v?\d\S*/g, '')}`;
}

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

/** The pods of a workload share its name as their address, but each can have another version. */
export function historyKey(caller: History | Caller): string {
  return `${callerKey(caller)}\n${caller.pod ?? ''}`;
}

/** Of two runs with the same end, the one in `later` is listed last. */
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
 * Keeps the latest runs, and the last one with a retiring version. Until that rotation ends, its runs before that one stay
 * too, because only they show that two programs have alternated.
 */
function keepRuns(runs: readonly Run[]): Run[] {
  const lastRetiring = runs.findLastIndex(({ wasRetiring }) => wasRetiring);
  const tag = runs.at(-1)?.during;
  const isEvidence = ({ during }: Run, at: number): boolean =>
    tag !== undefined && during === tag && at < lastRetiring && at > lastRetiring - RUNS_KEPT;
  return runs.filter((run, at) => at >= runs.length - RUNS_KEPT || at === lastRetiring || isEvidence(run, at));
}

/** Each kind of caller has its own room, so that neither a flood of names nor the pods of a deployment displace a job. */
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
  // The room is above the limit. So a record that has dropped such a caller is over the limit, and needs no flag.
  const behind = newestFirst.filter((one) => wasBehindIn(rotation, one));
  for (const one of keepFairly(behind, 1.25 * MAX_CALLERS_BEHIND, ({ address }) => networkOf(address))) kept.add(one);
  return [...kept];
}
