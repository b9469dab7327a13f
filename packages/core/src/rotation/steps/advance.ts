/**
 * Decides when a rotation moves to its next phase or starts a rollback, and which participants it stops waiting for.
 * These are pure functions: the hub stores the rotation that they return. `model/phases.ts` describes the phases.
 */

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
 * Returns whether the hub may end the current phase without an operator. It never may while the rotation is blocked or
 * paused. Otherwise:
 * - No version is disabled automatically if any verifier is probed only by its own agent.
 * - Phases without a rollback (`planned`, `disable`, and those of a rollback) otherwise always continue.
 * - Entering `disable` can lock out callers, so it requires `--auto=all` and no `callersBehind`, which are the callers
 *   whose latest request used the old version. Only an operator may lock those out.
 * - Any other step requires only that `auto` is not `off`.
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
  // In a phase without a rollback, there is nothing for an operator to decide.
  if (rollback === null) return true;
  const { auto } = rotation.terms;
  return next === 'disable' ? auto === 'all' && callersBehind.length === 0 : auto !== 'off';
}

/**
 * Returns the rotation in its next phase. `expectedPhase` is the phase that the operator saw, so that two operators
 * cannot advance it twice. The result depends only on the arguments, so the caller can repeat it after a crash.
 *
 * Throws `phase_not_reached` or `rotation_moved_on` if the rotation is in another phase or has ended. Also throws
 * `only_a_rehearsal`, `rotation_paused` or `phase_blocked`.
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
 * Returns the rotation in the first phase of its rollback, and lifts any pause. If stored data needs the secret, the
 * rollback starts in `reverting`, where programs re-encrypt and verify that data.
 *
 * Throws `no_rollback` if the phase has no rollback, if the rotation has a deadline, or for the master key, which must
 * be rotated again instead.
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

/** Returns which commands to offer an operator for a running rotation. */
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
 * Returns the rotation with `names` added to its excluded participants, for `rotation exclude ID NAME…`. `participants`
 * lists all hosts of the registry, or all participants that have the token. Throws `rotation_moved_on` if the rotation
 * has ended, `exclude_unknown` for an unknown name, and `only_a_rehearsal` for a rehearsal that is not rolling back
 * yet.
 */
export function decideExclude(rotation: Rotation, names: readonly string[], participants: readonly string[]): Rotation {
  if (!isRunning(rotation)) throw new RollcallError('rotation_moved_on', { phase: rotation.phase });
  // A rehearsal allows exclusions only during its rollback. Before that, callers would switch without that verifier.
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
 * Returns whether the start of a rotation must wait while the hub cannot write its trust record, the file that keeps a
 * restore of the database from undoing changes unnoticed. A rotation after a leak never waits, and neither do deadlines
 * and the start of a rollback, because they take access away.
 */
export function startNeedsRecord(reason: RotationReason): boolean {
  return reason !== 'leak';
}

/**
 * Returns whether ending this phase must wait for the trust record, because it disables a version or an auth method in
 * a planned rotation. A rehearsal must always be able to end, so it never waits.
 */
export function advanceNeedsRecord({ phase, reason }: Pick<Rotation, 'phase' | 'reason'>): boolean {
  const { next } = phases[phase];
  return reason === 'planned' && (next === 'disable' || next === 'withdrawing');
}

/**
 * Returns the blocker `trust_record_unwritable` if the phase needs the trust record and its last write failed.
 * `writeFailure` is the error code of that write, or `null` if it succeeded.
 */
export function findRecordBlockers(rotation: Rotation, writeFailure: string | null): readonly Blocker[] {
  if (writeFailure === null || !advanceNeedsRecord(rotation)) return [];
  return [{ who: 'hub', code: 'trust_record_unwritable', problem: writeFailure, sinceMs: rotation.phaseStartedAtMs }];
}
