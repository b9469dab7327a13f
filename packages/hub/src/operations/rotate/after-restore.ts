/** Makes the rotation of a shared token wait until a restored hub knows the tokens of its hosts. */

import { limits } from '@rollcall/core/limits';
import {
  assertNoRestoreGap,
  findRestoreBlockers,
  type RestoreGap,
  type Rotation,
  waitsForRestoreGap,
} from '@rollcall/core/rotation';
import { findRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import type { Db } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import type { AuditDetails, ObservedRotation, StartInput } from '../../secrets/rotation/rotator.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

export interface RestoredView extends ObservedRotation {
  readonly restoreGap?: RestoreGap;
}

/** Replaces the blockers of each host whose tokens the hub does not know. */
export function addRestoreGap(view: TokenView, restoreGap: RestoreGap): TokenView & RestoredView {
  const blockers = findRestoreBlockers(view.rotation, restoreGap, view.participants);
  const named = new Set(blockers.map(({ who }) => who));
  return { ...view, restoreGap, blockers: [...blockers, ...view.blockers.filter(({ who }) => !named.has(who))] };
}

/** For the audit record of a rotation that starts although these hosts have not reported. */
export function describeUnreported({ unreported }: RestoreGap): AuditDetails {
  if (unreported.length === 0) return {};
  return { hostsUnreported: unreported.length, firstHostsUnreported: unreported.slice(0, limits.namesInSentence) };
}

/** Whether a new assignment could hide a lost switch. A rollback from accept would then withdraw a version that hosts send. */
export async function mayHideLostSwitch(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<boolean> {
  return rotation.phase === 'accept' && waitsForRestoreGap(rotation, await findRestoreGap(hub, db, rotation.secret));
}

/** Returns the hosts whose tokens the hub does not know. Throws `hosts_ahead` or `hosts_unreported` if they prevent this start. */
export async function checkRestoreGap(hub: Using<'evidence'>, db: Db, input: StartInput): Promise<RestoreGap> {
  const gap = await findRestoreGap(hub, db, input.secret);
  // If the trust record rejects the current version, silent hosts are known to be ahead.
  const isLost = hub.secrets.refused(input.secret).includes(hub.secrets.stateOf(input.secret).staying);
  assertNoRestoreGap(isLost ? { ahead: [...gap.ahead, ...gap.unreported], unreported: [] } : gap, input);
  return gap;
}

/** Blockers alone do not stop batches, reissued assignments, or the time limits of a rehearsal. */
export function waitsAfterRestore({ rotation, restoreGap }: RestoredView): boolean {
  return restoreGap !== undefined && waitsForRestoreGap(rotation, restoreGap);
}
