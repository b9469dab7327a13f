/** Applies the table in `settling-rules.ts` to the callers of the old version. */

import { type Caller, callerKey, reportLagMs } from '../evidence/callers.ts';
import { describeCaller } from './caller-facts.ts';
import type { History } from './history.ts';
import { type CallerTerms, findOldCallers, isEarlierJob, type OldCaller } from './old-callers.ts';
import { findSettlingRule } from './settling-rules.ts';

/** The callers that hold the rotation, newest first, each with its rule. Of the pods of a workload, only the newest is named. */
export function findUnsettled(histories: readonly History[], terms: CallerTerms): Caller[] {
  const unsettled = findOldCallers(histories, terms).flatMap((caller) => judge(caller, terms) ?? []);
  const newestFirst = unsettled.sort((a, b) => b.atMs - a.atMs);
  return [...Map.groupBy(newestFirst, callerKey).values()].flatMap((same) => same.slice(0, 1));
}

/** Its last call with the old version, or `undefined` if it is settled. The call has `untilMs` while no person is needed. */
function judge(caller: OldCaller, terms: CallerTerms): Caller | undefined {
  const { call } = caller;
  const facts = describeCaller(caller, terms);
  const { name, wait, patience = wait, isAmbiguous } = findSettlingRule(facts);
  const silentMs = Math.max(0, terms.nowMs - call.atMs);
  if (silentMs >= wait.ms(facts)) return undefined;
  const patienceMs = mayWait(terms) ? Math.min(patience.ms(facts), wait.ms(facts)) : 0;
  return {
    ...call,
    rule: name,
    ...(caller.oldRuns.length > 1 && { runCount: caller.oldRuns.length }),
    ...(silentMs < patienceMs && { untilMs: call.atMs + patienceMs }),
    ...(isAmbiguous && { isAmbiguous }),
  };
}

/** Whether the hub may wait without asking a person. After a leak, a wait helps the intruder, and a deadline may cut it short. */
function mayWait({ isUnattended, rotation }: CallerTerms): boolean {
  return isUnattended || (rotation.reason !== 'leak' && rotation.terms.deadlineMs === null);
}

/** Whether the call needs a fix. Before the switch, the old version was the right one to send. */
export function isToBlame(call: Caller, terms: CallerTerms): boolean {
  if (isEarlierJob(call, terms)) return false;
  if (call.verifier.startsWith('replica:')) return call.atMs >= terms.rotation.phaseStartedAtMs;
  // A person who watches a window of seconds must see the caller before the window ends.
  const lagMs = Math.min(reportLagMs(terms.heartbeatMs), terms.isUnattended ? Infinity : terms.quietWindowMs / 20);
  return call.atMs > terms.rotation.phaseStartedAtMs + terms.delayMs + lagMs;
}
