/** A restore can bring back a finished rotation that an operator has rolled back since. */
import type { RecordedVersion } from '../../pins/trust-record.ts';
import type { Rotation } from '../model/phases.ts';

/** Whether the trust record shows that hosts have returned to the old version of this restored rotation, and may keep it. */
export function hasLostRollback({ phase, to, terms }: Rotation, old: RecordedVersion | undefined): boolean {
  const hasDisabledOld = (phase === 'disable' || phase === 'done') && terms.deadlineMs === null;
  if (!hasDisabledOld || old === undefined) return false;
  const isStillAccepted = old.refused === null && old.expiresAtMs === undefined && old.isLeaked === undefined;
  return isStillAccepted && (old.rolledBackFrom ?? 0) >= to;
}
