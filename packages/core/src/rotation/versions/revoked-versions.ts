/**
 * A restored database can contain versions of a shared token that were disabled or destroyed since. The trust record
 * still rejects them. These functions call such versions revoked.
 */
import { RollcallError } from '../../errors.ts';
import { stayingVersion } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { isRehearsal } from '../steps/rehearsal.ts';
import type { AssignmentSets } from './assignment-sets.ts';

/** Returns `null` if no version remains. The host then keeps the tokens that it has. */
export function withoutRevoked(sets: AssignmentSets, revoked: readonly number[]): AssignmentSets | null {
  const accept = sets.accept.filter((version) => !revoked.includes(version));
  const send = accept.includes(sets.send) ? sets.send : accept[0];
  return send === undefined ? null : { ...sets, accept, send };
}

/** Rollbacks and rehearsals end on the old version. Throws `version_revoked` if hosts must not return to it. */
export function assertMayReturnTo(version: number, revoked: readonly number[]): void {
  if (revoked.includes(version)) throw new RollcallError('version_revoked', { version });
}

export type RecordedPhase = Extract<Phase, 'disable' | 'done' | 'withdrawing' | 'rolled_back'>;

/**
 * The phase that a restored, running rotation had reached according to the trust record; `null` if the record does not
 * tell. `hasLostVersion`: the record knows a later version that is in use, so the rotation had ended.
 */
export function recordedPhase(
  rotation: Rotation,
  revoked: readonly number[],
  hasLostVersion: boolean,
): RecordedPhase | null {
  const isOldRevoked = revoked.includes(rotation.from);
  const isNewRevoked = revoked.includes(rotation.to);
  // The database has no new version to finish with.
  if (rotation.lacksValue) return isOldRevoked || hasLostVersion ? 'rolled_back' : null;
  if (!isOldRevoked && !isNewRevoked) return null;
  if (!isOldRevoked || isRehearsal(rotation) || stayingVersion(rotation) === rotation.from) {
    // A deadline would disable the old version during the rollback.
    return hasLostVersion || isOldRevoked || rotation.terms.deadlineMs !== null ? 'rolled_back' : 'withdrawing';
  }
  return hasLostVersion || isNewRevoked ? 'done' : 'disable';
}

export interface RecordedExpiry {
  readonly expiresAtMs: number;
  /** Whether the trust record already rejects the version. */
  readonly isRevoked: boolean;
}

/**
 * The deadline of a new rotation whose old version has a recorded expiry. The two must agree, or the hub would reject the
 * version before the deadline that it shows. `chosenMs`: the deadline that the operator gave, if any. After a leak, it
 * replaces the expiry, but never brings a rejected version back.
 */
export function decideRestoredDeadline(
  { reason, terms }: Pick<Rotation, 'reason' | 'terms'>,
  chosenMs: number | null,
  { expiresAtMs, isRevoked }: RecordedExpiry,
  nowMs: number,
): number | null {
  if (reason === 'rehearsal' || (reason === 'leak' && chosenMs !== null && !isRevoked)) return terms.deadlineMs;
  return Math.min(terms.deadlineMs ?? Number.POSITIVE_INFINITY, Math.max(expiresAtMs, nowMs));
}
