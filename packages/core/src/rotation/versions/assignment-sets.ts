/**
 * Which versions a host accepts and sends in each phase of a rotation. Verifiers must accept every version that callers
 * send.
 */

import { retiringVersion } from '../model/participant.ts';
import { isRunning, type Phase, phases, type Rotation, type Side } from '../model/phases.ts';
import { isReenabling } from '../model/reenabling.ts';
import { versionRulesOf } from '../model/version-rules.ts';

export interface AssignmentSets {
  /** Newest first, at most two. */
  readonly accept: readonly number[];
  readonly send: number;
  /**
   * Versions that verifiers refuse. They still recognize them, so that refused callers can be named. A host also uses
   * them to test its own listener.
   */
  readonly refuse?: readonly number[];
}

/** What the assignment depends on, apart from the rotation. */
export interface AssignedHost {
  /** The host should send the new version now (`planBatch`). */
  readonly switched: boolean;
}

/**
 * The assignment of one host for one secret. It depends only on the phase, so a host that joins late gets the same one
 * as the others. Without a rotation it is the current version. `oldVerifies`: whether the old version is still
 * accepted; if not, no host gets it anymore.
 */
export function assignmentSets(
  rotation: Rotation | null,
  currentVersion: number,
  host: AssignedHost,
  oldVerifies: boolean,
): AssignmentSets {
  if (rotation === null) return { accept: [currentVersion], send: currentVersion };
  if (!oldVerifies) return { accept: [rotation.to], send: rotation.to, ...refusal(rotation, rotation.from) };
  if (isReenabling(rotation, currentVersion)) return { accept: [rotation.to, rotation.from], send: rotation.to };
  const { callerSends, verifierAccepts } = phases[rotation.phase];
  const side = host.switched ? callerSends.after : callerSends.before;
  const accept = rotation.secret === 'master' ? masterAccepts(rotation, side, verifierAccepts) : verifierAccepts;
  return {
    accept: accept.map((accepted) => versionOf(rotation, accepted)).sort((a, b) => b - a),
    send: versionOf(rotation, side),
    ...(REFUSING.has(rotation.phase) ? refusal(rotation, retiringVersion(rotation)) : {}),
  };
}

/**
 * The versions that the hub tries when it calls a host, newest first: all accepted ones that the hub has sent to this
 * host. The host may have missed the newest delivery, so the hub tries the next version after a 401.
 */
export function commandVersions(newestDelivered: number, liveVersions: readonly number[]): readonly number[] {
  return liveVersions.filter((version) => version <= newestDelivered).sort((a, b) => b - a);
}

/** Whether a verifier accepts every version that callers send. */
export function contains(accepts: readonly number[], sends: readonly number[]): boolean {
  return sends.every((version) => accepts.includes(version));
}

/**
 * The hub verifies the master key, and accepts both versions. A host gets the new version when it should send it, and
 * then accepts both too. After a leak it accepts only the new one, so that the attacker can no longer send it commands.
 */
function masterAccepts(rotation: Rotation, sends: Side, verifierAccepts: readonly Side[]): readonly Side[] {
  return sends === 'old' || rotation.reason === 'leak' ? [sends] : verifierAccepts;
}

/** Phases that end when every verifier refuses the retiring version. */
const REFUSING: ReadonlySet<Phase> = new Set(['disable', 'withdrawing']);

/** Only while the rotation is running, and not for the master key, with which hosts only verify commands. */
function refusal(rotation: Rotation, version: number): Pick<AssignmentSets, 'refuse'> {
  return versionRulesOf(rotation.secret).keepsDisabledVersions && isRunning(rotation) ? { refuse: [version] } : {};
}

function versionOf(rotation: Rotation, side: Side): number {
  return side === 'old' ? rotation.from : rotation.to;
}
