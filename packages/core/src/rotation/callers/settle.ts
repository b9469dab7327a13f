/**
 * When a caller of the old version is settled, and so stops holding a rotation. `judge` is the rule of
 * docs/concepts/callers.md. Here, "old" is the version that the rotation retires, also in a rollback.
 */

import { type Caller, callerKey, isGenericName, reportLagMs, UNVERIFIED_PROBE } from '../evidence/callers.ts';
import { retiringVersion, stayingVersion } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { mayLongPrecede } from './call-time.ts';
import { endsAfter, type History, lastCallOf, lastCallWith, tagOf, wasBehindIn, workloadOf } from './history.ts';
import { datingLagMs, isLastingName, type PodNames } from './pod-names.ts';
import {
  breakMs,
  capSinglePauses,
  findHandovers,
  type Handover,
  joinRuns,
  lastCallsOf,
  longPauses,
  OVER_A_MONTH_MS,
  OVER_A_WEEK_MS,
  overlapMs,
  type Run,
  type Timing,
} from './rhythm.ts';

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
}

/** The callers with one name. */
interface Workload {
  /** The runs of each member, joined across versions. */
  readonly runs: ReadonlyMap<History, readonly Run[]>;
  /** The members whose last call had the new version. */
  readonly switched: readonly History[];
  readonly handovers: ReadonlyMap<Run, Handover>;
  /** When no member called. A job that gets a new address for each run has no other rhythm. */
  readonly pauses: readonly number[];
}

interface OldCaller {
  readonly history: History;
  readonly workload: Workload;
  /** Its last call with the old version, and the joined run of that call. */
  readonly call: Caller;
  readonly run: Run;
  /** Its runs with the old version. */
  readonly old: readonly Run[];
  /** Those after all hosts had switched. Only these show a fault. */
  readonly late: readonly Run[];
}

/** Both times count from the last call with the old version. */
interface Hold {
  readonly settlesAfterMs: number;
  /** Until then, the status says that the hub only waits. After that, it asks a person. */
  readonly asksAfterMs: number;
  readonly isAmbiguous?: boolean;
}

const waitFor = (settlesAfterMs: number): Hold => ({ settlesAfterMs, asksAfterMs: settlesAfterMs });
const SETTLED = waitFor(0);
/** With the default quiet window, this is a little over a week. */
export const PATIENT_WINDOWS = 4;

/** The callers that hold the rotation, newest first. Of the pods of a workload, only the newest is named. */
export function findUnsettled(histories: readonly History[], terms: CallerTerms): Caller[] {
  // A wait calls no person. But after a leak it helps the intruder, and a deadline may cut it short.
  const mayWait = terms.isUnattended || (terms.rotation.reason !== 'leak' && terms.rotation.terms.deadlineMs === null);
  const unsettled = findOldCallers(histories, terms).flatMap((caller): Caller[] => {
    const { settlesAfterMs, asksAfterMs, isAmbiguous } = judge(caller, terms);
    const silentMs = Math.max(0, terms.nowMs - caller.call.atMs);
    if (silentMs >= settlesAfterMs) return [];
    const wait = mayWait && silentMs < asksAfterMs && { untilMs: caller.call.atMs + asksAfterMs };
    return [{ ...caller.call, ...wait, ...(isAmbiguous && { isAmbiguous }) }];
  });
  const newestFirst = unsettled.sort((a, b) => b.atMs - a.atMs);
  return [...Map.groupBy(newestFirst, callerKey).values()].flatMap((same) => same.slice(0, 1));
}

/** Whether the call needs a fix. Before the switch, the old version was the right one to send. */
export function isToBlame(call: Caller, terms: CallerTerms): boolean {
  if (isEarlierJob(call, terms)) return false;
  if (call.verifier.startsWith('replica:')) return call.atMs >= terms.rotation.phaseStartedAtMs;
  // A person who watches a window of seconds must see the caller before the window ends.
  const lagMs = Math.min(reportLagMs(terms.heartbeatMs), terms.isUnattended ? Infinity : terms.quietWindowMs / 20);
  return call.atMs > terms.rotation.phaseStartedAtMs + terms.delayMs + lagMs;
}

function judge(caller: OldCaller, terms: CallerTerms): Hold {
  if (hasEnded(caller, terms)) return SETTLED;
  if (hasSwitched(caller)) return waitForHiddenJob(caller, terms);
  if (isReplaced(caller, terms)) return waitForReturn(caller, terms);

  const { history, workload, late } = caller;
  const shared = hasGenericName(caller) ? capSinglePauses(workload.pauses) : workload.pauses;
  const dueMs = overdueMs([...pausesOf(caller, terms), ...shared], terms);
  if (!wasBehindIn(terms.rotation, history)) return waitFor(dueMs);
  // Only a call with the new version settles it. If it has done nothing wrong, its next run may bring that.
  return { settlesAfterMs: Infinity, asksAfterMs: terms.isUnattended && late.length === 0 ? dueMs : 0 };
}

/** Whether an agent has reported the end of the caller's machine, job or pod. */
function hasEnded(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload, call } = caller;
  const hasLeft = lastCallOf(history).atMs <= (history.goneAtMs ?? -Infinity) + reportLagMs(terms.heartbeatMs);
  // A job with a schedule runs again on the machine that replaces its own.
  const pauses = [...pausesOf(caller, terms), ...(workload.switched.length === 0 ? workload.pauses : [])];
  if (hasLeft && pauses.length === 0) return true;
  if (isEarlierJob(call, terms) && !isLastingName(call.address)) return true;

  // The next pod can have the same copy of the token, so the workload must also have sent the new version since.
  const endMs = terms.pods?.endOf(call);
  // A pod that sent both versions may have had two programs. Only a whole later run of a CronJob shows them all.
  if (endMs === undefined || (hasSwitched(caller) && call.pod !== undefined)) return false;
  const sinceMs = hasSwitched(caller) ? endMs + datingLagMs(call.verifier) : -Infinity;
  return workload.switched.some(
    (one) => one.address === call.address && lastCallOf(one).atMs >= sinceMs && endsAfter(one.runs, caller.old),
  );
}

/** Where the order of its calls is unknown, the old version counts as later. */
function hasSwitched({ history, call }: OldCaller): boolean {
  return lastCallWith(call.version, history) === undefined;
}

/** Two programs can share an address and a name. So after a late call, the new version may have come from the other one. */
function waitForHiddenJob(caller: OldCaller, terms: CallerTerms): Hold {
  const { history, call, late } = caller;
  const { rotation, quietWindowMs, isUnattended } = terms;
  if (late[0] === undefined) return SETTLED;
  const lagMs = reportLagMs(terms.heartbeatMs);
  const withNew = history.runs.filter(
    (run) => run.during === tagOf(rotation) && run.version !== call.version && !run.wasRetiring,
  );
  // The log lines from an agent's outage all have one time, but keep their order.
  const precedesLate = (run: Run): boolean =>
    lastCallsOf(run).some((calls) => late.flatMap(lastCallsOf).some((old) => mayLongPrecede(calls, old, 2 * lagMs)));
  const hasAlternated = withNew.some((run) => run.fromMs + lagMs < call.atMs || precedesLate(run));
  const isGeneric = withNew.length > 0 && rotation.phase === 'observe' && isGenericName(call.userAgent);
  const pauses = [...pausesOf(caller, terms), ...longPauses(late, breakMs(call.verifier, terms))];
  const dueMs = overdueMs(pauses, terms);
  if (!hasAlternated && !isGeneric) return isUnattended && isSteady(caller, terms) ? waitFor(dueMs) : SETTLED;

  // A removed copy shows that a job was fixed. It settles nothing by itself, because another job may have a copy too.
  const isCopyRemoved = call.atMs <= (terms.copyRemovedAtMs?.(call) ?? -Infinity) + lagMs;
  // Otherwise, a job is taken for a monthly one until its calls show its rhythm. Beside a steady program, only its late calls do.
  const isLateAgain = call.atMs - Math.max(late[0].fromMs, switchedAtMs(terms)) > quietWindowMs;
  const isRhythmKnown = isSteady(caller, terms) ? isLateAgain : pauses.length > 0;
  // Where a person attends, that person can end the longer wait for a proven second program.
  const isDueEnough = isCopyRemoved || (isRhythmKnown && (isUnattended || !hasAlternated));
  const settlesAfterMs = isDueEnough ? dueMs : Math.max(dueMs, OVER_A_MONTH_MS);
  // Like any forgotten job, this one asks for a fix during the quiet window after each run.
  const needsFix = hasAlternated && terms.nowMs < call.atMs + quietWindowMs;
  return { settlesAfterMs, asksAfterMs: needsFix ? 0 : settlesAfterMs, isAmbiguous: true };
}

/** Whether another caller of its name has sent the new version since, and can be the same program. */
function isReplaced(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload, call, run, late } = caller;
  // An agent reports when such a pod ends. Until then, the pod must switch itself.
  if (call.pod !== undefined && isLastingName(call.address)) return false;
  // The hub does not know the rhythm of a program that calls only the hub.
  if (history.reports.length === 0) return false;
  const [isLate, isGeneric] = [late.length > 0, hasGenericName(caller)];
  // A `curl` elsewhere says nothing about a forgotten job.
  if (isLate && isGeneric && !isSteady(caller, terms)) return false;
  // With either doubt, a caller that ran beside this one is probably another program.
  const earliestMs = (isLate || isGeneric) && !workload.handovers.has(run) ? run.untilMs - overlapMs(terms) : -Infinity;
  return workload.switched.some((other) => {
    const last = workload.runs.get(other)?.at(-1);
    return last !== undefined && last.fromMs >= earliestMs && endsAfter(other.runs, caller.old);
  });
}

/** A caller that seems replaced may instead be a job between two runs. */
function waitForReturn(caller: OldCaller, terms: CallerTerms): Hold {
  const { history, workload, run, late } = caller;
  const [pauses, isLate] = [pausesOf(caller, terms), late.length > 0];
  if (isSteady(caller, terms) && pauses.length === 0 && (!isLate || workload.handovers.has(run))) {
    const twoCallsMs = 2 * run.pauseMs + reportLagMs(terms.heartbeatMs);
    return waitFor(Math.min(terms.quietWindowMs, twoCallsMs));
  }
  // Pods reuse addresses, which looks like a pause.
  const dueMs = overdueMs(capSinglePauses(pauses), terms);
  if (isSteady(caller, terms) || !wasBehindIn(terms.rotation, history)) return waitFor(dueMs);
  // A pod that lived for an hour looks like a weekly job. A person learns of that long wait, unless already told to fix it.
  const settlesAfterMs = Math.max(dueMs, OVER_A_WEEK_MS);
  return { settlesAfterMs, asksAfterMs: isLate ? settlesAfterMs : dueMs };
}

/** The time in which a caller should have called again. It allows for one run that no verifier has reported. */
function overdueMs(pauses: readonly number[], { quietWindowMs }: Timing): number {
  return Math.max(PATIENT_WINDOWS * quietWindowMs, 2 * Math.max(0, ...pauses) + quietWindowMs);
}

function pausesOf({ history, workload }: OldCaller, terms: Timing): number[] {
  return longPauses(workload.runs.get(history) ?? [], breakMs(history.verifier, terms));
}

/** Whether it has called for longer than a quiet window without pausing for one, also across restarts under new addresses. */
function isSteady({ history, workload, call, run, late }: OldCaller, terms: CallerTerms): boolean {
  const isLong = (one: Run): boolean => {
    const { successor, sinceMs = one.fromMs } = workload.handovers.get(one) ?? {};
    const isRestartedAtSwitch = late.length === 0 && successor?.version === stayingVersion(terms.rotation);
    const untilMs = isRestartedAtSwitch ? successor.untilMs : Math.min(one.untilMs, call.atMs);
    return one.pauseMs <= breakMs(history.verifier, terms) && untilMs - sinceMs > terms.quietWindowMs;
  };
  // An outage of the hub or of a verifier splits a run, so the runs shortly before count too.
  const earliestMs = run.fromMs - PATIENT_WINDOWS * breakMs(history.verifier, terms);
  return workload.runs.get(history)?.some((one) => one.untilMs >= earliestMs && isLong(one)) === true;
}

function hasGenericName({ call }: OldCaller): boolean {
  return isGenericName(call.userAgent) && !isLastingName(call.address);
}

function isEarlierJob(call: Caller, { pods, rotation }: CallerTerms): boolean {
  return pods?.isEarlierJob(call, rotation.phaseStartedAtMs) === true;
}

/** After this time, no correct call with the old version is reported any more. */
function switchedAtMs({ rotation, delayMs, heartbeatMs }: CallerTerms): number {
  return rotation.phaseStartedAtMs + delayMs + reportLagMs(heartbeatMs);
}

function findOldCallers(histories: readonly History[], terms: CallerTerms): OldCaller[] {
  const version = retiringVersion(terms.rotation);
  const toOldCaller = (history: History, workload: Workload): OldCaller[] => {
    const old = history.runs.filter((run) => run.version === version);
    const atMs = old.at(-1)?.untilMs;
    if (atMs === undefined || !(terms.isUnattended || wasBehindIn(terms.rotation, history))) return [];
    const call = lastCallWith(version, history) ?? { ...lastCallOf(history), version, atMs };
    const run = workload.runs.get(history)?.findLast(({ fromMs }) => fromMs <= atMs) as Run;
    const late = isEarlierJob(call, terms) ? [] : old.filter(({ untilMs }) => untilMs > switchedAtMs(terms));
    return [{ history, workload, call, run, old, late }];
  };
  const callers = histories.filter(({ userAgent }) => userAgent !== UNVERIFIED_PROBE);
  return [...Map.groupBy(callers, workloadOf).values()].flatMap((sameName) => {
    const shared = describeWorkload(sameName, terms);
    return [...Map.groupBy(sameName, ({ address }) => address)].flatMap(([address, members]) => {
      // Only its own pods can replace a pod of a Kubernetes workload.
      const workload = isLastingName(address) ? describeWorkload(members, terms) : shared;
      return members.flatMap((history) => toOldCaller(history, workload));
    });
  });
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
    handovers: findHandovers(all, terms),
    pauses: longPauses(joinRuns(all, longestMs), longestMs),
  };
}
