/**
 * Selects the rotator for a name. A rotator implements the steps of a rotation for one subject: a stored secret, the
 * master key, the certificate authority, or the disabling of an auth method. The rotation engine distinguishes between
 * these subjects only here.
 */
import { disablings } from '@rollcall/core/auth-methods';
import { AUTHORITY, findRecordBlockers, findReplicaBlockers, isHalfOver, phases } from '@rollcall/core/rotation';
import { masterRotator } from '../../secrets/master-key/master-rotator.ts';
import type { ObservedRotation, Rotator } from '../../secrets/rotation/rotator.ts';
import { findOwnKind } from '../../secrets/versions/kind-of.ts';
import { authMethodRotator } from './auth-method-rotator.ts';
import { authorityRotator } from './authority-rotator.ts';
import { findPoolBlockers } from './pool-blockers.ts';
import { secretRotator } from './secret-rotator.ts';

/** The names of the rotations that concern no stored secret: the authority, and the disabling of each auth method. */
export const NAMED_ROTATIONS: readonly string[] = [AUTHORITY, ...disablings];

/**
 * Returns the rotator for `secret`. Its `view` also reports the blockers that apply to every subject: those from an
 * unwritable trust record, from other replicas of the hub, and from host pools.
 */
export function rotatorOf(secret: string): Rotator {
  const byKind = { master_key: masterRotator, authority: authorityRotator, auth_method: authMethodRotator };
  const own = findOwnKind(secret);
  // Safe cast: each rotator receives only views that its own `view` returned.
  const rotator = (own === undefined ? secretRotator : byKind[own]) as Rotator;
  return {
    ...rotator,
    async view(hub, db, rotation) {
      // Read the replicas' rows before the evidence, because each row states up to when that replica has stored its
      // evidence.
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
