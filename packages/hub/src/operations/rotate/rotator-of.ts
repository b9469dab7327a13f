/** Chooses the rotator for a name. This is the only place where the engine's subjects are told apart. */
import { disablings } from '@rollcall/core/auth-methods';
import { AUTHORITY, findRecordBlockers, findReplicaBlockers, isHalfOver, phases } from '@rollcall/core/rotation';
import { masterRotator } from '../../secrets/master-key/master-rotator.ts';
import type { ObservedRotation, Rotator } from '../../secrets/rotation/rotator.ts';
import { findOwnKind } from '../../secrets/versions/kind-of.ts';
import { authMethodRotator } from './auth-method-rotator.ts';
import { authorityRotator } from './authority-rotator.ts';
import { findPoolBlockers } from './pool-blockers.ts';
import { secretRotator } from './secret-rotator.ts';

/** Rotations that are not about a stored secret. */
export const NAMED_ROTATIONS: readonly string[] = [AUTHORITY, ...disablings];

/** Every rotation also waits for the other replicas, the trust record and pools, so the result adds those blockers. */
export function rotatorOf(secret: string): Rotator {
  const byKind = { master_key: masterRotator, authority: authorityRotator, auth_method: authMethodRotator };
  const own = findOwnKind(secret);
  // Safe cast: each rotator receives only views that its own `view` returned.
  const rotator = (own === undefined ? secretRotator : byKind[own]) as Rotator;
  return {
    ...rotator,
    async view(hub, db, rotation) {
      // In this order, because a replica's row says up to when its evidence is stored.
      await hub.replicas.read(db);
      if (!db.isTransaction) await hub.updates.catchUp();
      const view = await rotator.view(hub, db, rotation);
      const waiting = [
        ...findRecordBlockers(rotation, hub.trust.writeFailure),
        ...findReplicaBlockers(rotation, hub.replicas.others(), hub.clock.now()),
        ...(await findPoolBlockers(hub, db, view)),
      ];
      return waiting.length === 0 ? view : { ...view, blockers: [...waiting, ...view.blockers] };
    },
  };
}

/**
 * Returns the hosts that the deadline will lock out unless they switch in time. Returns none until halfway to the
 * deadline, because hosts are still expected to be switching.
 */
export function hostsDeadlineWouldCutOff(view: ObservedRotation, nowMs: number): readonly string[] {
  const { rotation } = view;
  const rotator = rotatorOf(rotation.secret);
  const canStillSwitch = phases[rotation.phase].rollback !== null;
  return canStillSwitch && isHalfOver(rotation, rotator.deadline(view), nowMs) ? rotator.hostsBehind(view) : [];
}
