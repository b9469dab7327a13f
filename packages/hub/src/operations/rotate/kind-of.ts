import { disablings, isDisabling } from '@rollcall/core/auth-methods';
import { AUTHORITY, findRecordBlockers, findReplicaBlockers, isHalfOver, phases } from '@rollcall/core/rotation';
import { masterKind } from '../../secrets/master-key/master-kind.ts';
import type { ObservedRotation, RotationKind } from '../../secrets/rotation/kind.ts';
import { tokenKind } from '../../secrets/shared-tokens/token-kind.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { withDataGuard } from '../encryption-key/guard-data.ts';
import { withIssuer } from '../issued-login/steps/login-kind.ts';
import { authMethodKind } from './auth-method-kind.ts';
import { authorityKind } from './authority-kind.ts';
import { withCutover } from './cutover-kind.ts';
import { withEnding } from './ending-kind.ts';
import { withPolicy } from './policy-kind.ts';
import { findPoolBlockers } from './pool-blockers.ts';
import { withRestoreGap } from './restored-kind.ts';

/** Rotations that are not about a stored secret. */
export const NAMED_ROTATIONS: readonly string[] = [AUTHORITY, ...disablings];

/** Every kind also waits for the other replicas, the trust record and pools. */
export function kindOf(secret: string): RotationKind {
  const kind = findKind(secret);
  return {
    ...kind,
    async view(hub, db, rotation) {
      // In this order, because a replica's row says up to when its evidence is stored.
      await hub.replicas.read(db);
      if (!db.isTransaction) await hub.updates.catchUp();
      const view = await kind.view(hub, db, rotation);
      const waiting = [
        ...findRecordBlockers(rotation, hub.trust.writeFailure),
        ...findReplicaBlockers(rotation, hub.replicas.others(), hub.clock.now()),
        ...(await findPoolBlockers(hub, db, view)),
      ];
      return waiting.length === 0 ? view : { ...view, blockers: [...waiting, ...view.blockers] };
    },
  };
}

function findKind(secret: string): RotationKind {
  // Safe casts: each kind receives only views that its own `view` returned.
  if (secret === MASTER) return masterKind as RotationKind;
  if (secret === AUTHORITY) return authorityKind as RotationKind;
  if (isDisabling(secret)) return authMethodKind as RotationKind;
  return withCutover(withPolicy(withEnding(withDataGuard(withIssuer(withRestoreGap(tokenKind)))))) as RotationKind;
}

// Hosts that the deadline of a running rotation will lock out unless they switch in time.

/** Returns no hosts until halfway to the deadline, because hosts are still expected to be switching. */
export function hostsDeadlineWouldCutOff(view: ObservedRotation, nowMs: number): readonly string[] {
  const { rotation } = view;
  const kind = kindOf(rotation.secret);
  const canStillSwitch = phases[rotation.phase].rollback !== null;
  return canStillSwitch && isHalfOver(rotation, kind.deadline(view), nowMs) ? kind.hostsBehind(view) : [];
}
