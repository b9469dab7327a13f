/** Decides when a rotation moves to its next phase or back, and excludes participants. */

import { RollcallError } from '../../errors.ts';
import { type DataNeed, skipsKeyGate } from '../../uses/key-gate.ts';
import type { Caller } from '../evidence/callers.ts';
import { isOnlySelfReported } from '../evidence/unverified.ts';
import { rollbackPhase } from '../model/awaited-value.ts';
import type { Blocker } from '../model/blocker.ts';
import { coverExclude } from '../model/exclude.ts';
import type { Participant } from '../model/participant.ts';
import { isRunning, type Phase, phases, type Rotation, type RotationReason } from '../model/phases.ts';
import { versionRulesOf } from '../model/version-rules.ts';
import { assertReal, isRehearsal } from './rehearsal.ts';

/**
 * Whether the phase ends without an operator. `disable` can lock out callers, so it only starts automatically with
 * `--auto=all`. No version is disabled automatically on self-reported evidence alone.
 * `callersBehind`: callers whose latest request used the old version. Only an operator may lock them out.
 */
export function continuesAutomatically(
  rotation: Rotation,
  blockers: readonly Blocker[],
  participants: readonly Participant[],
  callersBehind: readonly Caller[] = [],
): boolean {
  if (blockers.length > 0 || rotation.pausedBecause !== null) return false;
  const { next, rollback } = phases[rotation.phase];
  const disablesVersion = next === 'disable' || next === 'withdrawing';
  if (disablesVersion && participants.some((participant) => isOnlySelfReported(participant, rotation))) return false;
  // After `disable` and during a rollback, there is nothing left to decide.
  if (rollback === null) return true;
  const { auto } = rotation.terms;
  return next === 'disable' ? auto === 'all' && callersBehind.length === 0 : auto !== 'off';
}

/**
 * Moves the rotation to its next phase. `expectedPhase` is the phase that the operator saw, so that two operators
 * cannot advance it twice. The result depends only on the arguments, so the caller can repeat it after a crash.
 */
export function decideAdvance(
  rotation: Rotation,
  blockers: readonly Blocker[],
  expectedPhase: Phase,
  nowMs: number,
): Rotation {
  assertReal(rotation);
  const next = phases[rotation.phase].next;
  if (next === null || rotation.phase !== expectedPhase) {
    const code = leadsTo(rotation.phase, expectedPhase) ? 'phase_not_reached' : 'rotation_moved_on';
    throw new RollcallError(code, { phase: rotation.phase });
  }
  if (rotation.pausedBecause !== null) throw new RollcallError('rotation_paused');
  if (blockers.length > 0) {
    throw new RollcallError('phase_blocked', { blockers: [...new Set(blockers.map(({ who }) => who))] });
  }
  return { ...rotation, phase: next, phaseStartedAtMs: nowMs };
}

/**
 * Starts a rollback, even while the rotation is paused. The master key cannot be rolled back: rotate it again instead.
 * If stored data needs the secret, the rollback always starts in `reverting`, where programs re-encrypt and verify it.
 */
export function decideRollback(rotation: Rotation, nowMs: number, need: DataNeed = 'none'): Rotation {
  const back = findRollbackPhase(rotation);
  if (back === null) throw new RollcallError('no_rollback', { phase: rotation.phase });
  const phase = skipsKeyGate(need, rotation.phase, back) ? 'reverting' : back;
  return { ...rotation, phase, phaseStartedAtMs: nowMs, pausedBecause: null };
}

function findRollbackPhase(rotation: Rotation): Phase | null {
  // With a deadline there is no rollback either, because the old version will be refused then.
  const canRollBack = versionRulesOf(rotation.secret).canRollBack && rotation.terms.deadlineMs === null;
  return canRollBack ? rollbackPhase(rotation) : null;
}

/** What to offer an operator for a running rotation. */
export function listActions(
  rotation: Rotation,
  blockers: readonly Blocker[],
  isOldRevoked: boolean,
): Record<'advance' | 'pause' | 'rollBack', boolean> {
  const isOperable = rotation.pausedBecause === null && !isRehearsal(rotation);
  return {
    advance: isOperable && blockers.length === 0,
    pause: isOperable,
    rollBack: findRollbackPhase(rotation) !== null && (rotation.lacksValue === true || !isOldRevoked),
  };
}

/**
 * `rotation exclude ID NAME…`: excludes more participants from a running rotation. `participants`: all of the registry,
 * or all that have the token.
 */
export function decideExclude(rotation: Rotation, names: readonly string[], participants: readonly string[]): Rotation {
  if (!isRunning(rotation)) throw new RollcallError('rotation_moved_on', { phase: rotation.phase });
  // Only the rollback of a rehearsal may leave someone behind. Earlier, callers would switch without that verifier.
  if (rollbackPhase(rotation) !== null) assertReal(rotation);
  return {
    ...rotation,
    excluded: coverExclude({ exclude: names, excluded: rotation.excluded }, [], participants, 'would_strand'),
  };
}

/** Whether a rotation in `phase` can still enter `target`, by advancing or by a rollback. */
function leadsTo(phase: Phase, target: Phase): boolean {
  const { next, rollback } = phases[phase];
  return [next, rollback].some((later) => later !== null && (later === target || leadsTo(later, target)));
}

/**
 * Which steps of a rotation wait while the trust record cannot be written. Without the record, a restore would undo
 * them unnoticed. Deadlines, rollbacks and rotations after a leak take access away, so they never wait.
 */
export function startNeedsRecord(reason: RotationReason): boolean {
  return reason !== 'leak';
}

/** Whether the end of this phase disables a version or an auth method. A rehearsal must always be able to end. */
export function advanceNeedsRecord({ phase, reason }: Pick<Rotation, 'phase' | 'reason'>): boolean {
  const { next } = phases[phase];
  return reason === 'planned' && (next === 'disable' || next === 'withdrawing');
}

/** `writeFailure`: the error code of the last write of the trust record; `null` if it succeeded. */
export function findRecordBlockers(rotation: Rotation, writeFailure: string | null): readonly Blocker[] {
  if (writeFailure === null || !advanceNeedsRecord(rotation)) return [];
  return [{ who: 'hub', code: 'trust_record_unwritable', problem: writeFailure, sinceMs: rotation.phaseStartedAtMs }];
}
