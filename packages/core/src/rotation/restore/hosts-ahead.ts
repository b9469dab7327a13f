/**
 * A host is ahead if it has applied a later assignment than the hub knows, as after a restore. This is only the host's
 * claim, so it never changes what the hub accepts.
 */
import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { isDrop } from '../../seal/assignment.ts';
import type { Rotation, RotationReason } from '../model/phases.ts';
import { versionRulesOf } from '../model/version-rules.ts';

export interface Revision {
  readonly epoch: number;
  readonly revision: number;
}

export function isAheadOf(held: Revision, issued: Revision): boolean {
  return held.epoch > issued.epoch || (held.epoch === issued.epoch && held.revision > issued.revision);
}

interface HeldAssignment extends Revision {
  readonly issuedAtMs?: number;
  /** The versions in a token file. */
  readonly file?: { readonly version: number; readonly alsoAccepts?: { readonly version: number } };
}

interface IssuedAssignment extends Revision {
  readonly secret: string;
  readonly send: number;
  readonly issuedAt: number;
  readonly ackedRevision: number;
}

/**
 * Compares the assignment that a host reports with the last one that the hub has issued to it.
 *
 * - `behind`: the host needs the delivery, even if it has proven that revision. Its disk may have been restored, or an
 *   attacker may have sent the proof.
 * - `current`: the host has this assignment, or has proven its withdrawal.
 * - `diverged`: the host has another assignment under this revision, and so ignores the hub's. The hub counts on from the
 *   stored row, which may be an earlier one that was put back.
 * - `lost_switch`: the host is ahead only by its switch in `running`. The hub can repeat that switch safely. It must,
 *   because `secret adopt` refuses while only a few hosts have switched.
 * - `ahead`: the host has any other later assignment.
 */
export function classifyAssignment(
  held: HeldAssignment | undefined,
  issued: IssuedAssignment,
  running: Pick<Rotation, 'from' | 'to'> | null = null,
): 'behind' | 'current' | 'diverged' | 'lost_switch' | 'ahead' {
  const isProven = issued.ackedRevision === issued.revision;
  if (held === undefined) return isProven && isDrop(issued) ? 'current' : 'behind';
  if (held.epoch === issued.epoch && held.revision === issued.revision) {
    if (isProven || held.issuedAtMs === undefined || !versionRulesOf(issued.secret).isShared) return 'current';
    return held.issuedAtMs !== issued.issuedAt ? 'diverged' : 'current';
  }
  if (!isAheadOf(held, issued)) return 'behind';
  const { file } = held;
  const hasSwitched = running !== null && file?.version === running.to && file.alsoAccepts?.version === running.from;
  return hasSwitched ? 'lost_switch' : 'ahead';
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
