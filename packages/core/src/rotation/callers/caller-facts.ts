/** What the hub knows about a caller of the old version. The rules in `settling-rules.ts` see nothing else. */

import { isGenericName, reportLagMs } from '../evidence/callers.ts';
import { stayingVersion } from '../model/participant.ts';
import { mayLongPrecede } from './call-time.ts';
import { endsAfter, lastCallOf, tagOf, wasBehindIn } from './history.ts';
import { type CallerTerms, isEarlierJob, lateAfterMs, type OldCaller } from './old-callers.ts';
import { datingLagMs, isLastingName } from './pod-names.ts';
import { breakMs, capSinglePauses, lastCallsOf, longPauses, overlapMs, type Run, type Timing } from './rhythm.ts';

export interface CallerFacts {
  /** No person checks the rotation. */
  readonly isUnattended: boolean;
  /** It has sent the old version during this rotation, and not only before. */
  readonly wasSeenInRotation: boolean;
  /** It has sent the old version after all hosts had switched, allowing for the delay of reports: see `lateAfterMs`. */
  readonly wasLate: boolean;
  /** It cannot call again: its pool host has left, it ran only once in Kubernetes, or a pod with the new version has followed its own. */
  readonly hasEnded: boolean;
  /** It is a connected Compose service that is stopped, and whose next run gets the new version, as a migration does. */
  readonly isStoppedService: boolean;
  /** Its last call is known to have had the new version. Where the order of its calls is unknown, the old version counts as later. */
  readonly hasSwitched: boolean;
  /** It was late and has switched, but a second program with its address and name may have sent the new version. */
  readonly mayBeTwoPrograms: boolean;
  /** During this rotation, it sent the new version and then made a late call. */
  readonly hasAlternated: boolean;
  /** It has not switched, but another caller of its workload has sent the new version since, and can be the same program. */
  readonly isReplaced: boolean;
  /** Another caller of its workload began just as its last run with the old version ended. */
  readonly hasSuccessor: boolean;
  /** It has called for longer than a quiet window without pausing for one, as a daily job does by default. Restarts under new addresses count as one caller. */
  readonly isSteady: boolean;
  /** It has paused for longer than a quiet window, as a weekly job does. */
  readonly hasPaused: boolean;
  /** Its calls show how often the program that made the late calls runs. */
  readonly isRhythmKnown: boolean;
  /** Since its last call with the old version, a file on its host has lost its copy of that version. */
  readonly isCopyRemoved: boolean;
  /** Its last call with the old version is less than a quiet window ago. */
  readonly isRecent: boolean;
  /** How long after that call the hub would know of two more, if it kept its pace. At most a quiet window. */
  readonly twoCallsMs: number;
  /** How long after that call it is overdue: twice its longest pause plus a quiet window, and at least `PATIENT_WINDOWS` windows. */
  readonly overdueMs: number;
}

/** With the default quiet window, this is a little over a week. */
export const PATIENT_WINDOWS = 4;

export function describeCaller(caller: OldCaller, terms: CallerTerms): CallerFacts {
  const { history, workload, call, run, lateRuns, hasSwitched } = caller;
  const { quietWindowMs } = terms;
  const wasLate = lateRuns.length > 0;
  const replaced = isReplaced(caller, terms);
  return {
    isUnattended: terms.isUnattended,
    wasSeenInRotation: wasBehindIn(terms.rotation, history),
    wasLate,
    hasEnded: hasHostLeft(caller, terms) || ranOnlyOnce(caller, terms) || hasPodEnded(caller, terms),
    isStoppedService: terms.isStoppedService?.(call) === true,
    hasSwitched,
    mayBeTwoPrograms: hasSwitched && wasLate && (hasAlternated(caller, terms) || sharesDefaultName(caller, terms)),
    hasAlternated: hasAlternated(caller, terms),
    isReplaced: replaced,
    hasSuccessor: workload.successors.has(run),
    isSteady: isSteady(caller, terms),
    hasPaused: ownPauses(caller, terms).length > 0,
    isRhythmKnown: isRhythmKnown(caller, terms),
    isCopyRemoved: mayPrecede(call.atMs, terms.copyRemovedAtMs?.(call), terms),
    isRecent: terms.nowMs < call.atMs + quietWindowMs,
    twoCallsMs: Math.min(quietWindowMs, 2 * run.pauseMs + reportLagMs(terms.heartbeatMs)),
    overdueMs: overdueMs(expectedPauses(caller, replaced, terms), terms),
  };
}

/**
 * Whether a call that is dated `atMs` may have come before the event, if there was one. A date is the latest possible time.
 * An access log, an issuer and an agent up to 0.5.0 can put it as late as their report.
 */
function mayPrecede(atMs: number, eventMs: number | undefined, { heartbeatMs }: Timing): boolean {
  return eventMs !== undefined && atMs <= eventMs + reportLagMs(heartbeatMs);
}

/** Whether it has left its pool with its machine. False for a job that pauses, because that runs again on the next machine. */
function hasHostLeft(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload } = caller;
  const isJob = ownPauses(caller, terms).length > 0 || (workload.switched.length === 0 && workload.pauses.length > 0);
  return !isJob && mayPrecede(lastCallOf(history).atMs, history.goneAtMs, terms);
}

/** Whether it is a Kubernetes Job or bare pod that read its Secret before the switch. Its name never returns. */
function ranOnlyOnce({ call }: OldCaller, terms: CallerTerms): boolean {
  return !isLastingName(call.address) && isEarlierJob(call, terms);
}

/** Whether its pod has ended, and its workload has sent the new version since. The next pod could have the same copy of the token. */
function hasPodEnded({ workload, call, oldRuns, hasSwitched }: OldCaller, terms: CallerTerms): boolean {
  const endMs = terms.pods?.endOf(call);
  // A pod that sent both versions may have had two programs. Only a whole later run of a CronJob shows them all.
  if (endMs === undefined || (hasSwitched && call.pod !== undefined)) return false;
  const sinceMs = hasSwitched ? endMs + datingLagMs(call.verifier) : -Infinity;
  return workload.switched.some(
    (one) => one.address === call.address && lastCallOf(one).atMs >= sinceMs && endsAfter(one.runs, oldRuns),
  );
}

function hasAlternated(caller: OldCaller, terms: CallerTerms): boolean {
  const lateCalls = caller.lateRuns.flatMap(lastCallsOf);
  if (lateCalls.length === 0) return false;
  // The log lines from an agent's outage all have one time, but keep their order.
  const vagueMs = 2 * reportLagMs(terms.heartbeatMs);
  const isEarlierInLog = (run: Run): boolean =>
    lastCallsOf(run).some((calls) => lateCalls.some((late) => mayLongPrecede(calls, late, vagueMs)));
  return newRuns(caller, terms).some((run) => !mayPrecede(caller.call.atMs, run.fromMs, terms) || isEarlierInLog(run));
}

/** Whether the new version came under a name that any other program at its address may have too, such as `curl/8.5.0`. */
function sharesDefaultName(caller: OldCaller, terms: CallerTerms): boolean {
  const isObserving = terms.rotation.phase === 'observe';
  return isObserving && isGenericName(caller.call.userAgent) && newRuns(caller, terms).length > 0;
}

/** Its runs with the new version during this rotation. Empty at an issuer, which says itself which callers are behind. */
function newRuns({ history, call }: OldCaller, { rotation }: CallerTerms): Run[] {
  return history.runs.filter(
    (run) => run.during === tagOf(rotation) && run.version !== call.version && !run.wasRetiring,
  );
}

function isReplaced(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload, call, run, oldRuns, lateRuns, hasSwitched } = caller;
  if (hasSwitched) return false;
  // An agent reports when such a pod ends. Until then, the pod must switch itself.
  if (call.pod !== undefined && isLastingName(call.address)) return false;
  // The hub does not know the rhythm of a program that calls only the hub.
  if (history.reports.length === 0) return false;
  const wasLate = lateRuns.length > 0;
  const isNameless = hasOnlyDefaultName(caller);
  // A `curl` elsewhere says nothing about a forgotten job.
  if (wasLate && isNameless && !isSteady(caller, terms)) return false;
  // With either doubt, a caller that ran beside this one is probably another program.
  const mustFollow = (wasLate || isNameless) && !workload.successors.has(run);
  const earliestMs = mustFollow ? run.untilMs - overlapMs(terms) : -Infinity;
  return workload.switched.some((other) => {
    const last = workload.runs.get(other)?.at(-1);
    return last !== undefined && last.fromMs >= earliestMs && endsAfter(other.runs, oldRuns);
  });
}

/** Whether neither its own name nor a Kubernetes workload tells it from unrelated programs. */
function hasOnlyDefaultName({ call }: OldCaller): boolean {
  return isGenericName(call.userAgent) && !isLastingName(call.address);
}

function isSteady({ history, workload, call, run, lateRuns }: OldCaller, terms: CallerTerms): boolean {
  const isLong = (one: Run): boolean => {
    const { successor, sinceMs = one.fromMs } = workload.successors.get(one) ?? {};
    const isRestartedAtSwitch = lateRuns.length === 0 && successor?.version === stayingVersion(terms.rotation);
    const untilMs = isRestartedAtSwitch ? successor.untilMs : Math.min(one.untilMs, call.atMs);
    return one.pauseMs <= breakMs(history.verifier, terms) && untilMs - sinceMs > terms.quietWindowMs;
  };
  // An outage of the hub or of a verifier splits a run, so the runs shortly before count too.
  const earliestMs = run.fromMs - PATIENT_WINDOWS * breakMs(history.verifier, terms);
  return workload.runs.get(history)?.some((one) => one.untilMs >= earliestMs && isLong(one)) === true;
}

/** It takes one pause. A steady program hides the pauses of a job beside it, so there it takes late calls over more than a quiet window. */
function isRhythmKnown(caller: OldCaller, terms: CallerTerms): boolean {
  const [firstLate] = caller.lateRuns;
  if (firstLate === undefined) return false;
  if (!isSteady(caller, terms)) return ownPauses(caller, terms).length + latePauses(caller, terms).length > 0;
  return caller.call.atMs - Math.max(firstLate.fromMs, lateAfterMs(terms)) > terms.quietWindowMs;
}

/** The longest pause counts twice, which allows for one run that no verifier has reported. */
function overdueMs(pauses: readonly number[], { quietWindowMs }: Timing): number {
  return Math.max(PATIENT_WINDOWS * quietWindowMs, 2 * Math.max(0, ...pauses) + quietWindowMs);
}

/** The pauses after which the old version may come again. */
function expectedPauses(caller: OldCaller, replaced: boolean, terms: Timing): number[] {
  const own = ownPauses(caller, terms);
  // The program that has switched fills the pauses of one that has not.
  if (caller.hasSwitched) return [...own, ...latePauses(caller, terms)];
  // Pods reuse addresses, which looks like a pause.
  if (replaced) return capSinglePauses(own);
  const { pauses } = caller.workload;
  return [...own, ...(hasOnlyDefaultName(caller) ? capSinglePauses(pauses) : pauses)];
}

function ownPauses({ history, workload }: OldCaller, terms: Timing): number[] {
  return longPauses(workload.runs.get(history) ?? [], breakMs(history.verifier, terms));
}

function latePauses({ call, lateRuns }: OldCaller, terms: Timing): number[] {
  return longPauses(lateRuns, breakMs(call.verifier, terms));
}
