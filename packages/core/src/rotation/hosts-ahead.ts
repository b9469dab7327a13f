/**
 * A host is ahead if it has applied a later assignment than the hub knows, as after a restore. This is only the host's
 * claim, so it never changes what the hub accepts.
 */
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';
import type { RotationReason } from './phases.ts';

export interface Revision {
  readonly epoch: number;
  readonly revision: number;
}

export function isAheadOf(held: Revision, issued: Revision): boolean {
  return held.epoch > issued.epoch || (held.epoch === issued.epoch && held.revision > issued.revision);
}

/** A restore leaves most hosts ahead. Fewer hosts may be lying. */
export function isMajority(hosts: number, holders: number): boolean {
  return hosts * 2 > holders;
}

/** An upper bound for the versions that only the host knows, because each new version comes with a new revision. */
export function countLostVersions(held: Revision, issued: Revision): number {
  return Math.min(Math.max(held.revision - issued.revision, 0), limits.lostVersions);
}

/**
 * A start or a rollback replaces the tokens of hosts that are ahead with older ones. Throws `hosts_ahead` unless the
 * operator has confirmed that. A leak needs no confirmation, because a host must not delay its rotation.
 */
export function assertMayOverwrite(
  ahead: readonly string[],
  { reason, overwrite = false }: { readonly reason: RotationReason; readonly overwrite?: boolean },
): void {
  if (ahead.length > 0 && !overwrite && reason !== 'leak') throw new RollcallError('hosts_ahead', { hosts: ahead });
}
