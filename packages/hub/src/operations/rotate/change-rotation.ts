/** Operator commands for a running rotation of any kind: pause, resume, exclude and set-deadline. */

import { RollcallError } from '@rollcall/core/errors';
import { endPause, refusingVerifier } from '@rollcall/core/internal/return-hosts';
import { assertReal, decideExclude, isRunning, type Rotation } from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics, Using } from '../../hub.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import type { DeadlineInput, RotationChange } from '../../secrets/rotation/rotator.ts';
import { recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import { refresh } from '../../transactions/refresh.ts';
import { rotatorOf } from './rotator-of.ts';

type Deps = Using<'evidence' | 'replicas'>;

/** Stops further hosts from switching. Deadlines still apply while the rotation is paused. */
export function pauseRotation(hub: Basics, id: string, reason: string, actor: Actor): Promise<void> {
  return changeRunning(hub, id, actor, 'rotation.paused', async (_tx, rotation) => {
    assertReal(rotation);
    // The pause of a return ends by itself, and an operator may want it to last.
    const returnedFor = refusingVerifier(rotation);
    if (rotation.pausedBecause !== null && returnedFor === undefined) throw new RollcallError('rotation_paused');
    return {
      rotation: { ...rotation, pausedBecause: { reason, ...(returnedFor && { returnedFor }) } },
      details: { because: reason },
    };
  });
}

export function resumeRotation(hub: Basics, id: string, actor: Actor): Promise<void> {
  return changeRunning(hub, id, actor, 'rotation.resumed', async (_tx, rotation) => {
    if (rotation.pausedBecause === null) throw new RollcallError('rotation_not_paused');
    return { rotation: endPause(rotation), details: {} };
  });
}

/** Stops waiting for these participants. They remain listed as excluded after the rotation ends. */
export async function excludeRotation(
  hub: Deps,
  id: string,
  { exclude, reason }: { readonly exclude: readonly string[]; readonly reason: string },
  actor: Actor,
): Promise<void> {
  await changeRunning(hub, id, actor, 'rotation.excluded', async (tx, rotation) => {
    const rotator = rotatorOf(rotation.secret);
    const participants = rotator.participants(await rotator.view(hub, tx, rotation));
    return { rotation: decideExclude(rotation, exclude, participants), details: { exclude, because: reason } };
  });
  // Restart turns read the exclusions from the cache.
  await hub.secrets.reload();
}

/** A deadline can be moved earlier, but never later. */
export async function setDeadline(hub: Deps, id: string, input: DeadlineInput, actor: Actor): Promise<void> {
  await changeRunning(hub, id, actor, 'rotation.deadline_set', async (tx, rotation) => {
    const rotator = rotatorOf(rotation.secret);
    const change = rotator.decideDeadline(hub, await rotator.view(hub, tx, rotation), input);
    await hub.clock.save(tx);
    return change;
  });
  await refresh(hub);
}

async function changeRunning(
  hub: Basics,
  id: string,
  actor: Actor,
  action: string,
  decide: (tx: Tx, rotation: Rotation) => Promise<RotationChange>,
): Promise<void> {
  await transact(hub.db, async (tx) => {
    const before = await readRotation(hub, tx, id);
    const { phase } = before;
    if (!isRunning(before)) throw new RollcallError('rotation_moved_on', { phase });
    const { rotation, details } = await decide(tx, before);
    await storeRotation(hub, tx, rotation, phase);
    await recordRotation(hub, tx, rotation, actor, action, details);
  });
  hub.nudgeRotation();
}
