/** Writes that all kinds of rotation share. Call them in the transaction of the change. */

import { RollcallError } from '@rollcall/core/errors';
import { isRehearsal, type Rotation } from '@rollcall/core/rotation';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics, Hub } from '../../hub.ts';
import { updateRotation } from './rotations.ts';
import type { AuditDetails } from './rotator.ts';

/** Throws `rotation_moved_on` if the rotation is no longer in the phase `seen`, because someone else changed it. */
export async function storeRotation(
  hub: Pick<Hub, 'vault'>,
  tx: Tx,
  rotation: Rotation,
  seen: Rotation['phase'],
): Promise<void> {
  if (!(await updateRotation(tx, hub.vault, rotation, seen)))
    throw new RollcallError('rotation_moved_on', { phase: seen });
}

/** Starts the disable phase without regard to blockers or a pause. It cannot be rolled back. */
export function disableAtOnce(rotation: Rotation, nowMs: number): Rotation {
  return { ...rotation, phase: 'disable', phaseStartedAtMs: nowMs, pausedBecause: null };
}

export async function recordRotation(
  hub: Basics,
  tx: Tx,
  rotation: Rotation,
  actor: Actor,
  action: string,
  details: AuditDetails,
): Promise<void> {
  const { secret, from, to, phase } = rotation;
  const name = isRehearsal(rotation) ? action.replace('rotation.', 'rehearsal.') : action;
  await auditChange(hub, tx, actor, name, rotation.id, { secret, from, to, phase, ...details });
}
