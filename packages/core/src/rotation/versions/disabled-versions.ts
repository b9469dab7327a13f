/**
 * The rules for the disabled versions of a shared token. Verifiers refuse a disabled version, but the hub keeps its
 * value for a while. With `secret enable`, an operator can make verifiers accept it again temporarily, for a caller
 * that the rotation missed. When the retention period ends, the hub destroys the value.
 */

import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import { retiringVersion } from '../model/participant.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { versionRulesOf } from '../model/version-rules.ts';
import { isWindowOpen } from '../model/window.ts';
import { oldTokenVerifies } from '../steps/token-start.ts';
import type { AssignmentSets } from './assignment-sets.ts';

export interface TokenVersion {
  readonly version: number;
  readonly state: 'current' | 'next' | 'previous' | 'disabled' | 'destroyed';
  /** When the version was last disabled; `null` if it is not disabled. */
  readonly disabledAtMs: number | null;
  /** When the operator's `secret enable` expires; `null` if the version is not enabled. */
  readonly enabledUntilMs: number | null;
}

/**
 * Returns whether a disabled version is enabled at `nowMs` (hub time). A missing or unreadable expiry counts as passed.
 */
export function isEnabled({ state, enabledUntilMs }: TokenVersion, nowMs: number): boolean {
  return state === 'disabled' && isWindowOpen(enabledUntilMs, nowMs);
}

/**
 * Returns whether verifiers can accept an enabled version. They accept at most two versions, and a running rotation
 * needs both, except in `planned`, while callers return from the version of a superseded rotation.
 */
export function hasRoomForEnabled(running: Rotation | null, nowMs: number): boolean {
  return running === null || (running.phase === 'planned' && oldTokenVerifies(running, nowMs));
}

/**
 * Returns an assignment's versions with the disabled versions added. The host accepts a version that an operator has
 * enabled, unless `isRotating` is set. The others go into `refuse`, so that the host can recognize their callers. Only
 * the most recently disabled are included, because each assignment carries their values.
 */
export function withDisabledVersions(
  sets: AssignmentSets,
  versions: readonly TokenVersion[],
  isRotating: boolean,
  nowMs: number,
): AssignmentSets {
  const enabled = isRotating ? [] : versions.filter((version) => isEnabled(version, nowMs)).map(numberOf);
  const accept = [...sets.accept, ...enabled].sort((a, b) => b - a);
  const disabled = versions
    .filter(({ state }) => state === 'disabled')
    .sort((a, b) => (b.disabledAtMs ?? 0) - (a.disabledAtMs ?? 0))
    .map(numberOf);
  const refuse = [...(sets.refuse ?? []), ...disabled]
    .filter((version) => !accept.includes(version))
    .slice(0, limits.refusedVersions)
    .sort((a, b) => b - a);
  return { accept, send: sets.send, ...(refuse.length === 0 ? {} : { refuse }) };
}

function numberOf({ version }: TokenVersion): number {
  return version;
}

/**
 * Returns whether the version that a rotation takes out of use is disabled or destroyed. A leaked version is destroyed,
 * so that it can never be enabled again. So is any version of a secret that keeps no disabled versions.
 */
export function endOfVersion(rotation: Rotation): 'disabled' | 'destroyed' {
  if (!versionRulesOf(rotation.secret).keepsDisabledVersions) return 'destroyed';
  return rotation.reason === 'leak' && retiringVersion(rotation) === rotation.from ? 'destroyed' : 'disabled';
}

/**
 * Returns the change that is due for a disabled version: `disable` if its temporary enabling has expired, `destroy` if
 * its retention period has ended, and `null` otherwise.
 */
export function dueChange(version: TokenVersion, nowMs: number): 'disable' | 'destroy' | null {
  if (version.state !== 'disabled' || isEnabled(version, nowMs)) return null;
  if (version.enabledUntilMs !== null) return 'disable';
  return nowMs >= destroyAtMs(version) ? 'destroy' : null;
}

/**
 * Returns when a disabled version is destroyed. If the time of disabling is unknown, it returns NaN, which is never
 * due, so that the value is not destroyed by mistake.
 */
export function destroyAtMs({ disabledAtMs }: TokenVersion): number {
  return (disabledAtMs ?? Number.NaN) + limits.disabledVersionKeptMs;
}

export interface EnableRequest {
  readonly version: number;
  readonly forMs: number;
}

/**
 * Checks that `secret enable` may enable the version, and returns when the enabling expires. Throws `version_unknown`,
 * `rotation_running`, `version_accepted`, `version_leaked`, `version_destroyed`, `version_enabled` if another version
 * is enabled, or `window_out_of_bounds`.
 */
export function decideEnable(
  versions: readonly TokenVersion[],
  rotations: readonly Rotation[],
  { version: wanted, forMs }: EnableRequest,
  nowMs: number,
): number {
  const version = findVersion(versions, wanted);
  if (rotations.some(isRunning)) throw new RollcallError('rotation_running', { hosts: [] });
  if (isLeaked(wanted, rotations)) throw new RollcallError('version_leaked', { version: wanted });
  assertDisabled(version);
  const other = versions.find((candidate) => candidate !== version && isEnabled(candidate, nowMs));
  if (other !== undefined) throw new RollcallError('version_enabled', { version: other.version });
  if (!(forMs >= 1 && forMs <= limits.enabledVersionMaxMs)) {
    throw new RollcallError('window_out_of_bounds', { minMs: 1, maxMs: limits.enabledVersionMaxMs });
  }
  return nowMs + forMs;
}

/**
 * Returns whether the version is older than the new version of any rotation after a leak. An attacker who has one
 * version often has the earlier ones too, and the version of a superseded rotation.
 */
export function isLeaked(version: number, rotations: readonly Rotation[]): boolean {
  return rotations.some(({ reason, to }) => reason === 'leak' && version < to);
}

/**
 * Checks that `secret disable` applies: the version must be temporarily enabled. Throws `version_not_enabled`,
 * `version_unknown`, `version_accepted` or `version_destroyed`.
 */
export function assertEnabled(versions: readonly TokenVersion[], wanted: number, nowMs: number): void {
  const version = findVersion(versions, wanted);
  assertDisabled(version);
  if (!isEnabled(version, nowMs)) throw new RollcallError('version_not_enabled', { version: wanted });
}

/**
 * Checks that `secret destroy` applies: the version must be disabled, and not temporarily enabled. Throws
 * `version_enabled`, `version_unknown`, `version_accepted` or `version_destroyed`.
 */
export function assertDestroyable(versions: readonly TokenVersion[], wanted: number, nowMs: number): void {
  const version = findVersion(versions, wanted);
  assertDisabled(version);
  if (isEnabled(version, nowMs)) throw new RollcallError('version_enabled', { version: wanted });
}

function findVersion(versions: readonly TokenVersion[], wanted: number): TokenVersion {
  const version = versions.find((candidate) => candidate.version === wanted);
  if (version === undefined) throw new RollcallError('version_unknown', { version: wanted });
  return version;
}

function assertDisabled({ version, state }: TokenVersion): void {
  if (state === 'destroyed') throw new RollcallError('version_destroyed', { version });
  if (state !== 'disabled') throw new RollcallError('version_accepted', { version });
}
