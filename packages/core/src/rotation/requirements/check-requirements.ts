/** Checks everything that a phase requires of hosts or participants, in one pass over the fleet. */
import assert from 'node:assert/strict';
import type { Blocker, Reason } from '../model/blocker.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import { isExcluded } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { isEvicted, type RegisteredHost } from '../model/registry.ts';

/** What a phase requires of every participant to which the requirement applies. */
export interface Requirement<T extends RegisteredHost> {
  readonly appliesTo: (participant: T) => boolean;
  /** Why the participant does not meet the requirement yet; `null`: it does. Ignores exclusion and eviction. */
  readonly findMissing: (participant: T) => Reason | null;
  /** The blocker to report if the requirement applies to no participant; `null` if that is allowed. */
  readonly ifNoneApplies: Blocker | null;
}

/** Creates a requirement for one rotation at one moment. */
export type RequirementFactory<T extends RegisteredHost> = (
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
) => Requirement<T>;

/** The requirements of each phase that a rotation can be in. */
export type Requirements<T extends RegisteredHost> = Partial<Record<Phase, readonly RequirementFactory<T>[]>>;

export function createRequirements<T extends RegisteredHost>(
  table: Requirements<T>,
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): Requirement<T>[] {
  const factories = table[rotation.phase];
  assert(factories !== undefined, `${rotation.secret} has no phase ${rotation.phase}`);
  return factories.map((create) => create(rotation, observations, policy, nowMs));
}

/** Returns a blocker for every unmet requirement. Excluded and evicted participants never block. */
export function checkRequirements<T extends RegisteredHost>(
  rotation: Rotation,
  participants: readonly T[],
  requirements: readonly Requirement<T>[],
): Blocker[] {
  const sinceMs = rotation.phaseStartedAtMs;
  const excluded = new Set(rotation.excluded);
  const blockers: Blocker[] = [];
  const hasApplied = requirements.map(() => false);
  for (const participant of participants) {
    for (let at = 0; at < requirements.length; at += 1) {
      const { appliesTo, findMissing } = requirements[at] as Requirement<T>;
      if (!appliesTo(participant)) continue;
      hasApplied[at] = true;
      const missing = findMissing(participant);
      if (missing === null || isEvicted(participant) || isExcluded(participant.id, excluded)) continue;
      addInOrder(blockers, { who: participant.id, sinceMs, ...missing });
    }
  }
  for (const [at, { ifNoneApplies }] of requirements.entries()) {
    if (!hasApplied[at] && ifNoneApplies !== null) blockers.push(ifNoneApplies);
  }
  return blockers;
}

/**
 * Keeps the blockers of the last participant sorted by code, with one for each code. In a large fleet, this is faster
 * than sorting the whole list afterward.
 */
function addInOrder(blockers: Blocker[], blocker: Blocker): void {
  const last = blockers.at(-1);
  if (last?.who !== blocker.who || last.code < blocker.code) {
    blockers.push(blocker);
    return;
  }
  blockers.pop();
  addInOrder(blockers, blocker);
  if (last.code !== blocker.code) blockers.push(last);
}
