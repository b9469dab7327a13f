/** Finds the callers of the old version, each with its workload. "Old" is the version that the rotation retires, also in a rollback. */

import { type Caller, reportLagMs, UNVERIFIED_PROBE } from '../evidence/callers.ts';
import { retiringVersion, stayingVersion } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { type History, lastCallOf, lastCallWith, wasBehindIn, workloadOf } from './history.ts';
import { isLastingName, type PodNames } from './pod-names.ts';
import { breakMs, findSuccessors, joinRuns, longPauses, type Run, type Succession, type Timing } from './rhythm.ts';

export interface CallerTerms extends Timing {
  readonly rotation: Rotation;
  /** No person checks the rotation, so the hub also waits for callers that it last saw before the start. */
  readonly isUnattended: boolean;
  /** How late an issuer learns of a use. */
  readonly delayMs: number;
  readonly nowMs: number;
  readonly pods?: PodNames;
  /** When the agent on the caller's host last found that a file had lost its copy of the old version. */
  readonly copyRemovedAtMs?: (caller: Caller) => number;
  /** Whether the caller is a connected Compose service that is stopped, and would start with the new version. */
  readonly isStoppedService?: (caller: Caller) => boolean;
}

export interface OldCaller {
  readonly history: History;
  readonly workload: Workload;
  /** Its last call with the old version, and the joined run of that call. */
  readonly call: Caller;
  readonly run: Run;
  /** Its runs with the old version. */
  readonly oldRuns: readonly Run[];
  /** Those that ended after `lateAfterMs`. Empty for a Kubernetes job that started before the switch. */
  readonly lateRuns: readonly Run[];
  /** A call with another version is known to follow each of `oldRuns`. */
  readonly hasSwitched: boolean;
}

/** The callers with one name. */
interface Workload {
  /** The runs of each member, joined across versions. */
  readonly runs: ReadonlyMap<History, readonly Run[]>;
  /** The members whose last call had the new version. */
  readonly switched: readonly History[];
  readonly successors: ReadonlyMap<Run, Succession>;
  /** When no member called. A job that gets a new address for each run has no other rhythm. */
  readonly pauses: readonly number[];
}

/** Has the callers that sent the old version during this rotation. For an unattended one, it also has those from before. */
export function findOldCallers(histories: readonly History[], terms: CallerTerms): OldCaller[] {
  const callers = histories.filter(({ userAgent }) => userAgent !== UNVERIFIED_PROBE);
  return [...Map.groupBy(callers, workloadOf).values()].flatMap((sameName) => {
    const shared = describeWorkload(sameName, terms);
    return [...Map.groupBy(sameName, ({ address }) => address)].flatMap(([address, members]) => {
      // Only its own pods can replace a pod of a Kubernetes workload.
      const workload = isLastingName(address) ? describeWorkload(members, terms) : shared;
      return members.flatMap((history) => toOldCaller(history, workload, terms) ?? []);
    });
  });
}

/** A call with the old version is late if it is dated after this time. Any earlier one may have come before all hosts had switched. */
export function lateAfterMs({ rotation, delayMs, heartbeatMs }: CallerTerms): number {
  return rotation.phaseStartedAtMs + delayMs + reportLagMs(heartbeatMs);
}

/** Whether the call came from a Kubernetes job that read its Secret before the switch. Such a job is right to send the old version. */
export function isEarlierJob(call: Caller, { pods, rotation }: CallerTerms): boolean {
  return pods?.isEarlierJob(call, rotation.phaseStartedAtMs) === true;
}

function toOldCaller(history: History, workload: Workload, terms: CallerTerms): OldCaller | undefined {
  const version = retiringVersion(terms.rotation);
  const oldRuns = history.runs.filter((run) => run.version === version);
  const atMs = oldRuns.at(-1)?.untilMs;
  if (atMs === undefined || !(terms.isUnattended || wasBehindIn(terms.rotation, history))) return undefined;
  const lastCall = lastCallWith(version, history);
  const call = lastCall ?? { ...lastCallOf(history), version, atMs };
  const run = workload.runs.get(history)?.findLast(({ fromMs }) => fromMs <= atMs) as Run;
  const lateRuns = isEarlierJob(call, terms) ? [] : oldRuns.filter(({ untilMs }) => untilMs > lateAfterMs(terms));
  return { history, workload, call, run, oldRuns, lateRuns, hasSwitched: lastCall === undefined };
}

function describeWorkload(members: readonly History[], terms: CallerTerms): Workload {
  const runs = new Map(members.map((one) => [one, joinRuns(one.runs, breakMs(one.verifier, terms))]));
  const all = [...runs.values()].flat();
  const longestMs = Math.max(...members.map(({ verifier }) => breakMs(verifier, terms)));
  const mayEndWith = (versionOf: (rotation: Rotation) => number, one: History): boolean =>
    lastCallWith(versionOf(terms.rotation), one) !== undefined;
  return {
    runs,
    switched: members.filter((one) => !mayEndWith(retiringVersion, one) && mayEndWith(stayingVersion, one)),
    successors: findSuccessors(all, terms),
    pauses: longPauses(joinRuns(all, longestMs), longestMs),
  };
}
