/** Judges the callers of services, of the hub and of an issuer by one rule. */

import {
  CallerList,
  type CallerTerms,
  findUnsettled,
  type History,
  historyOf,
  historyRule,
  isToBlame,
  lastCallWith,
  MAX_CALLERS_BEHIND,
  PATIENT_WINDOWS,
  wasBehindIn,
} from '@rollcall/core/internal/callers';
import { limits } from '@rollcall/core/limits';
import {
  type Caller,
  callerKey,
  callersBehind,
  isRunning,
  type Rotation,
  retiringVersion,
} from '@rollcall/core/rotation';
import { networkOf } from '@rollcall/protocol';
import type { Db } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { timingOf } from '../evidence/timing.ts';
import type { Counterpart } from '../kinds/counterpart.ts';
import { policyOf } from '../policy/policy.ts';
import { findRemovedCopies, findStoppedServices, withHosts } from './caller-hosts.ts';

export interface EvaluatedCallers {
  /** Callers that may still need the retiring version, newest first. */
  readonly unsettled: readonly Caller[];
  /** Callers whose last request used the retiring version, by `callerKey`. */
  readonly behind: ReadonlySet<string>;
  /** Callers whose use of that version needs no fix. */
  readonly excused: ReadonlySet<string>;
  readonly hasLost: boolean;
}

const shown = { most: limits.callersPerSecret, networkOf };

export async function evaluateCallers(
  hub: Using<'evidence'>,
  db: Db,
  rotation: Rotation | null,
  counterpart: Pick<Counterpart, 'delayMs' | 'observe'>,
): Promise<EvaluatedCallers> {
  if (rotation === null || !isRunning(rotation))
    return { unsettled: [], behind: new Set(), excused: new Set(), hasLost: false };
  const { secret, phase } = rotation;
  const { histories, lostAtMs = -Infinity, lostIn } = await hub.callers.of(db, secret);
  const { quietWindowMs, heartbeatMs } = timingOf(hub, secret);
  // After a leak, a wait for a job that may never return only helps the attacker. A rehearsal reports what it has seen.
  const isUnattended =
    policyOf(hub, secret).unattended === true &&
    rotation.reason === 'planned' &&
    (phase === 'observe' || phase === 'reverting');
  const delayMs = counterpart.delayMs;
  const terms: CallerTerms = {
    rotation,
    quietWindowMs,
    heartbeatMs,
    isUnattended,
    delayMs,
    pods: hub.reports.podNames(secret),
    copyRemovedAtMs: findRemovedCopies(hub, rotation),
    isStoppedService: findStoppedServices(hub, rotation),
    nowMs: hub.clock.now(),
  };
  const all = new CallerList(
    historyRule(() => rotation, networkOf),
    histories,
  );
  for (const call of counterpart.observe(rotation).callersBehind) all.note(historyOf(call, terms, rotation));
  const unsettled = callersBehind(findUnsettled(all.values(), terms), retiringVersion(rotation), shown);
  const blamed = new Set(unsettled.filter((call) => isToBlame(call, terms)).map(callerKey));
  const seen = all.values().filter((one) => wasBehindIn(rotation, one));
  const behind = listLastCalls(seen, retiringVersion(rotation));
  const isHistoryShort = isUnattended && terms.nowMs - lostAtMs < PATIENT_WINDOWS * quietWindowMs;
  return {
    unsettled: withHosts(hub, unsettled),
    behind: new Set(behind.map(callerKey)),
    excused: new Set(seen.map(callerKey).filter((key) => !blamed.has(key))),
    hasLost: seen.length > MAX_CALLERS_BEHIND || lostIn === rotation.id || isHistoryShort,
  };
}

/** The callers that were behind in some rotation, and whose last call had this version. Newest first. */
export async function callersOfVersion(
  hub: Using<'evidence'>,
  db: Db,
  secret: string,
  version: number,
): Promise<readonly Caller[]> {
  const { histories } = await hub.callers.of(db, secret);
  const seen = histories.filter(({ runs }) => runs.some(({ wasRetiring }) => wasRetiring));
  return listLastCalls(seen, version);
}

function listLastCalls(histories: readonly History[], version: number): readonly Caller[] {
  const calls = histories.flatMap((history) => lastCallWith(version, history) ?? []);
  return callersBehind(calls, version, shown);
}
