/** Finds what keeps a rotation in its phase. The phase ends when there are no blockers. */

import type { SecretKind } from '../../secret-kinds/kind.ts';
import type { Blocker } from '../model/blocker.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import { isRunning, type Phase, type Rotation } from '../model/phases.ts';
import { isWindowOpen } from '../model/window.ts';
import { oldTokenVerifies } from '../steps/token-start.ts';
import { checkRequirements, createRequirements } from './check-requirements.ts';
import { findMissingOfMaster } from './requirements.ts';

/** The unmet requirements of the kind, sorted by name and then by code. An ended rotation has none. */
export function findBlockersOf(
  kind: SecretKind,
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): readonly Blocker[] {
  const { participants } = observations;
  if (!isRunning(rotation)) return [];
  if (isContainingLeak(rotation) && participants.length > 0 && !oldTokenVerifies(rotation, nowMs)) return [];
  const requirements = createRequirements(kind.requirements(rotation), rotation, observations, policy, nowMs);
  return sortBlockers(checkRequirements(rotation, participants, requirements));
}

/** Like `findBlockersOf`, for the master key. */
export function findMasterBlockers(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): readonly Blocker[] {
  const { hosts, verifyUntilMs } = observations;
  if (!isRunning(rotation)) return [];
  if (isContainingLeak(rotation) && hosts.length > 0 && !isWindowOpen(verifyUntilMs, nowMs)) return [];
  return sortBlockers(findMissingOfMaster(rotation, observations, policy, nowMs));
}

/** Phases that wait for hosts. In `accept`, all replicas of the hub must have the new version, even after a leak. */
const phasesWaitingForHosts: ReadonlySet<Phase> = new Set(['switch', 'observe', 'disable']);

/**
 * Whether the phase stops waiting once the hub refuses the old version, because an attacker must not delay it. An empty
 * registry still blocks.
 */
function isContainingLeak({ reason, phase }: Rotation): boolean {
  return reason === 'leak' && phasesWaitingForHosts.has(phase);
}

/** Sorts by name and code, and removes duplicates. */
export function sortBlockers(blockers: Blocker[]): readonly Blocker[] {
  const precedesNext = (blocker: Blocker, at: number) => {
    const next = blockers[at + 1];
    return next === undefined || compareBlockers(blocker, next) < 0;
  };
  // Hosts come from the registry in order. Sorting and filtering each copy the list, which is slow in a large fleet.
  return blockers.every(precedesNext) ? blockers : blockers.sort(compareBlockers).filter(precedesNext);
}

function compareBlockers(a: Blocker, b: Blocker): number {
  if (a.who !== b.who) return a.who < b.who ? -1 : 1;
  if (a.code !== b.code) return a.code < b.code ? -1 : 1;
  return 0;
}
