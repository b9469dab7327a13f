/**
 * Derives the facts about a caller that has sent the old version of a secret. From these facts alone, the rules in
 * `settling-rules.ts` decide how long the caller blocks the rotation.
 *
 * A "run" is a series of calls without a long pause. A "workload" is all callers with the same name, which count as the
 * same program. A call is "late" if it used the old version after all hosts had switched. The "quiet window" is the
 * time for which the old version must be unused before it can be disabled.
 */

import { isGenericName, reportLagMs } from '../evidence/callers.ts';
import { stayingVersion } from '../model/participant.ts';
import { mayLongPrecede } from './call-time.ts';
import { endsAfter, lastCallOf, tagOf, wasBehindIn } from './history.ts';
import { type CallerTerms, isEarlierJob, lateAfterMs, type OldCaller } from './old-callers.ts';
import { datingLagMs, isLastingName } from './pod-names.ts';
import { breakMs, capSinglePauses, lastCallsOf, longPauses, overlapMs, type Run, type Timing } from './rhythm.ts';

export interface CallerFacts {
  /** The secret's policy lets the rotation finish without an operator. */
  readonly isUnattended: boolean;
  /** The caller has sent the old version during this rotation, and not only before it. */
  readonly wasSeenInRotation: boolean;
  /** The caller has sent the old version after all hosts had switched, allowing for delayed reports (`lateAfterMs`). */
  readonly wasLate: boolean;
  /**
   * The caller cannot call again: its host has left the pool, it was a one-time Kubernetes job, or its pod has
   * terminated and its workload has since sent the new version.
   */
  readonly hasEnded: boolean;
  /**
   * The caller is a connected Compose service that is stopped, and would start with the new version. A database
   * migration is an example.
   */
  readonly isStoppedService: boolean;
  /**
   * The caller's last call is known to have used the new version. If the order of its calls is unknown, the call with
   * the old version counts as the later one.
   */
  readonly hasSwitched: boolean;
  /**
   * The caller made a late call and has switched, but the new version may have come from a second program with the same
   * address and name.
   */
  readonly mayBeTwoPrograms: boolean;
  /** During this rotation, the caller sent the new version and then made a late call. */
  readonly hasAlternated: boolean;
  /**
   * The caller has not switched, but another caller of its workload has since sent the new version, and may be the same
   * program.
   */
  readonly isReplaced: boolean;
  /** Another caller of the workload started just as this caller's last run with the old version ended. */
  readonly hasSuccessor: boolean;
  /**
   * The caller has been calling for longer than a quiet window, without a pause of that length. With the default
   * window, a daily job is steady. Restarts under new addresses count as one caller.
   */
  readonly isSteady: boolean;
  /** The caller has paused for longer than a quiet window, as a weekly job does. */
  readonly hasPaused: boolean;
  /** The recorded calls show how often the program that made the late calls runs. */
  readonly isRhythmKnown: boolean;
  /** Since the caller's last call with the old version, a copy of that version was removed from a file on its host. */
  readonly isCopyRemoved: boolean;
  /** The caller's last call with the old version was less than a quiet window ago. */
  readonly isRecent: boolean;
  /**
   * How long after that call the hub would know of two more calls at the caller's usual pace. At most a quiet window.
   */
  readonly twoCallsMs: number;
  /**
   * How long after that call the caller becomes overdue: twice its longest pause plus a quiet window, and at least
   * `PATIENT_WINDOWS` quiet windows.
   */
  readonly overdueMs: number;
}

/** The fewest quiet windows after which a silent caller is overdue. By default, this is a little over a week. */
export const PATIENT_WINDOWS = 4;

/** Returns the facts about one caller of the old version. */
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
 * Returns whether a call recorded at `atMs` may have happened before the event, or `false` if there was no event. The
 * recorded time is the latest possible one: an access log, an issuer, or an agent up to 0.5.0 can give a call the time
 * of its report.
 */
function mayPrecede(atMs: number, eventMs: number | undefined, { heartbeatMs }: Timing): boolean {
  return eventMs !== undefined && atMs <= eventMs + reportLagMs(heartbeatMs);
}

/**
 * Returns whether the caller's machine has left its pool since the last call. Returns `false` for a periodic job,
 * because that runs again on the next machine.
 */
function hasHostLeft(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload } = caller;
  const isJob = ownPauses(caller, terms).length > 0 || (workload.switched.length === 0 && workload.pauses.length > 0);
  return !isJob && mayPrecede(lastCallOf(history).atMs, history.goneAtMs, terms);
}

/**
 * Returns whether the caller is a Kubernetes Job or bare pod that read its Secret before the switch. Its name is never
 * used again.
 */
function ranOnlyOnce({ call }: OldCaller, terms: CallerTerms): boolean {
  return !isLastingName(call.address) && isEarlierJob(call, terms);
}

/**
 * Returns whether the caller's pod has terminated, and its workload has since sent the new version. Termination alone
 * is not enough, because the next pod could have the same copy of the token.
 */
function hasPodEnded({ workload, call, oldRuns, hasSwitched }: OldCaller, terms: CallerTerms): boolean {
  const endMs = terms.pods?.endOf(call);
  // A pod that sent both versions may have contained two programs. Only a complete later run of a CronJob shows that
  // all of them have switched.
  const mayHaveTwoPrograms = hasSwitched && call.pod !== undefined;
  if (endMs === undefined || mayHaveTwoPrograms) return false;
  const sinceMs = hasSwitched ? endMs + datingLagMs(call.verifier) : -Infinity;
  return workload.switched.some(
    (one) => one.address === call.address && lastCallOf(one).atMs >= sinceMs && endsAfter(one.runs, oldRuns),
  );
}

function hasAlternated(caller: OldCaller, terms: CallerTerms): boolean {
  const lateCalls = caller.lateRuns.flatMap(lastCallsOf);
  if (lateCalls.length === 0) return false;
  // Log lines from a period when the agent was down all have the same time, but their order is still known.
  const vagueMs = 2 * reportLagMs(terms.heartbeatMs);
  const isEarlierInLog = (run: Run): boolean =>
    lastCallsOf(run).some((calls) => lateCalls.some((late) => mayLongPrecede(calls, late, vagueMs)));
  return newRuns(caller, terms).some((run) => !mayPrecede(caller.call.atMs, run.fromMs, terms) || isEarlierInLog(run));
}

/**
 * Returns whether the new version was sent under a generic name, such as `curl/8.5.0`, that another program at the same
 * address may also use. This applies only in the observe phase.
 */
function sharesDefaultName(caller: OldCaller, terms: CallerTerms): boolean {
  const isObserving = terms.rotation.phase === 'observe';
  return isObserving && isGenericName(caller.call.userAgent) && newRuns(caller, terms).length > 0;
}

/**
 * Returns the caller's runs with the new version during this rotation. It is empty for the callers of an issuer,
 * because an issuer itself reports which callers still use the old version.
 */
function newRuns({ history, call }: OldCaller, { rotation }: CallerTerms): Run[] {
  return history.runs.filter(
    (run) => run.during === tagOf(rotation) && run.version !== call.version && !run.wasRetiring,
  );
}

function isReplaced(caller: OldCaller, terms: CallerTerms): boolean {
  const { history, workload, call, run, oldRuns, lateRuns, hasSwitched } = caller;
  if (hasSwitched) return false;
  // An agent reports when a pod of a lasting workload terminates. Until then, the pod itself must switch.
  if (call.pod !== undefined && isLastingName(call.address)) return false;
  // The hub does not know how often a program calls if it calls only the hub.
  if (history.reports.length === 0) return false;
  const wasLate = lateRuns.length > 0;
  const isNameless = hasOnlyDefaultName(caller);
  // If `curl` sends the new version from elsewhere, that says nothing about a forgotten job that also uses `curl`.
  if (wasLate && isNameless && !isSteady(caller, terms)) return false;
  // After a late call, or with a generic name, the replacement must have started after this caller. One that ran at the
  // same time is probably a different program.
  const mustFollow = (wasLate || isNameless) && !workload.successors.has(run);
  const earliestMs = mustFollow ? run.untilMs - overlapMs(terms) : -Infinity;
  return workload.switched.some((other) => {
    const last = workload.runs.get(other)?.at(-1);
    return last !== undefined && last.fromMs >= earliestMs && endsAfter(other.runs, oldRuns);
  });
}

/** Returns whether neither the caller's name nor a Kubernetes workload distinguishes it from unrelated programs. */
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

/**
 * Returns whether the hub knows how often the program that made the late calls runs. One observed pause is enough. A
 * steady program hides the pauses of a job with the same name and address, so in that case the late calls must span
 * more than a quiet window.
 */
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

/** Returns the observed pauses after which the caller may send the old version again. */
function expectedPauses(caller: OldCaller, replaced: boolean, terms: Timing): number[] {
  const own = ownPauses(caller, terms);
  // The calls of a program that has switched hide the pauses of one that has not, so add the pauses between late calls.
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
