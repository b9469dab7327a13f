/**
 * At a leak's deadline, verifiers drop the old version. If callers switched only then, healthy hosts would refuse each
 * other until the last one had its delivery. So the accept phase stops waiting for dead and stuck hosts before that.
 */

import type { Blocker } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isHalfOver } from '../model/window.ts';
import { shortestDeadlineMs } from '../time/shortest-deadline.ts';

/** Time for callers to reload. A stuck verifier refuses them from the switch on, so it gets all the rest. */
const SWITCH_MS = 300_000; // 5 min

interface View {
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
  readonly participants?: readonly Participant[];
}

/** Returns whether the deadline is so near that callers must switch, whoever is missing. */
export function isLastChance(rotation: Rotation, nowMs: number, heartbeatMs: number): boolean {
  const { deadlineMs } = rotation.terms;
  const isNear = deadlineMs !== null && deadlineMs - nowMs <= Math.max(SWITCH_MS, shortestDeadlineMs(heartbeatMs));
  return isNear && isHalfOver(rotation, deadlineMs, nowMs);
}

export function mustSwitchNow(
  { rotation, blockers, participants = [] }: View,
  nowMs: number,
  heartbeatMs: number,
): boolean {
  const { reason, phase, pausedBecause } = rotation;
  if (reason !== 'leak' || phase !== 'accept' || pausedBecause !== null) return false;
  if (!isLastChance(rotation, nowMs, heartbeatMs)) return false;
  // An untested value, or one that no service accepts, would only start the outage earlier.
  if (blockers.some(({ who }) => who.startsWith('issuer:'))) return false;
  const blocked = new Set(blockers.map(({ who }) => who));
  // The hub is never a dead host, and callers must not switch to a version that it may refuse.
  if (participants.some(({ id, kind }) => kind === 'replica' && blocked.has(id))) return false;
  const online = participants.filter(({ kind, fresh }) => kind !== 'replica' && fresh);
  const verifiers = online.filter(({ verifies }) => verifies);
  return (verifiers.length > 0 ? verifiers : online).some(({ id }) => !blocked.has(id));
}
