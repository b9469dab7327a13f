/**
 * Decides which callers may still need the retiring version (the one that a rotation is replacing). The same rules
 * apply to callers of services, of the hub and of an issuer's database. A caller is behind if its last request used
 * that version. It is settled, and no longer blocks the rotation, once it is not expected to send that version again.
 */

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
  /** The `callerKey` of each caller whose last request used the retiring version. */
  readonly behind: ReadonlySet<string>;
  /** The `callerKey` of each caller that used the retiring version, but needs no fix. */
  readonly excused: ReadonlySet<string>;
  /** Whether the lists may be incomplete, because there were too many callers or their record was damaged. */
  readonly hasLost: boolean;
}

const shown = { most: limits.callersPerSecret, networkOf };

/** Evaluates the recorded callers of a rotation. All lists are empty unless the rotation is running. */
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
  // Only a planned, unattended rotation waits for the next run of a periodic job. After a leak, waiting for a job that
  // may never run again only helps the attacker, and a rehearsal just reports what it has seen.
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
  // `seen` contains the callers that have sent the retiring version at any time during this rotation. `behind` keeps
  // those that are not known to have sent another version since.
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

/** Returns the callers that were behind in some rotation and whose last call used this version, newest first. */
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
