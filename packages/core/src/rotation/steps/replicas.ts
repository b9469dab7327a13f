/** What rotations of every kind require of the hub's other replicas. */

import type { Blocker } from '../model/blocker.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { isHalfOver } from '../model/window.ts';

/** A rotation with a nearer deadline lets callers switch without waiting for a silent replica. */
const NEAR_DEADLINE_MS = 300_000; // 5 min

/** What a replica has loaded, by subject. */
export type Holdings = Readonly<Record<string, string>>;

interface OtherReplica {
  readonly name: string;
  readonly isSilent: boolean;
  readonly holds: Holdings;
}

/** What a replica reports once it has applied the rotation's current phase. */
export function holdingOf({ id, phase }: Rotation): Holdings {
  return { [`rotation ${id}`]: phase };
}

export function findLacks(wanted: Holdings, holds: Holdings): string[] {
  return Object.keys(wanted).filter((subject) => holds[subject] !== wanted[subject]);
}

/** A silent replica blocks too: it may still accept requests from its cache, and cannot report who sent them. */
export function findReplicaBlockers(rotation: Rotation, others: readonly OtherReplica[], nowMs: number): Blocker[] {
  if (!isRunning(rotation)) return [];
  return others.flatMap(({ name, isSilent, holds }): Blocker[] => {
    const isBehind = isSilent || findLacks(holdingOf(rotation), holds).length > 0;
    if (!isBehind || mustSwitchNow(rotation, isSilent, nowMs)) return [];
    const code = isSilent ? 'replica_silent' : 'replica_outdated';
    return [{ who: `replica:${name}`, code, sinceMs: rotation.phaseStartedAtMs }];
  });
}

/**
 * A replica must not use up the time that callers have to switch. Continuing is safe, because a replica that lacks the
 * new version asks the database before it refuses a request.
 */
function mustSwitchNow(rotation: Rotation, isSilent: boolean, nowMs: number): boolean {
  const { deadlineMs } = rotation.terms;
  if (!['planned', 'accept'].includes(rotation.phase) || deadlineMs === null) return false;
  const isNear = deadlineMs - nowMs < NEAR_DEADLINE_MS;
  return (isSilent && isNear) || isHalfOver(rotation, deadlineMs, nowMs) || nowMs >= deadlineMs;
}
