/** The versions of the master key, and which of them the hub accepts now. */

import assert from 'node:assert/strict';
import { isWindowOpen } from './window.ts';

/** A stored version. Destroyed versions are not included. */
export interface MasterVersion {
  readonly version: number;
  readonly state: 'current' | 'previous';
  /** When the hub refuses a previous version, by its clock. `null`, 0 or unreadable: it refuses it already. */
  readonly verifyUntilMs: number | null;
  /** It was replaced after a leak, so its callers may be attackers. */
  readonly leaked: boolean;
}

/** The accepted versions, newest first: the current one, and the previous one until its deadline. */
export function liveMasterVersions<V extends MasterVersion>(masterVersions: readonly V[], nowMs: number): readonly V[] {
  const current = currentMasterVersion(masterVersions);
  const previous = previousMasterVersion(masterVersions);
  const live: V[] = [];
  if (current !== null) live.push(current);
  if (previous !== null && isWindowOpen(previous.verifyUntilMs, nowMs)) live.push(previous);
  return live;
}

export function currentMasterVersion<V extends MasterVersion>(masterVersions: readonly V[]): V | null {
  const current = masterVersions.filter((masterVersion) => masterVersion.state === 'current');
  assert(current.length <= 1, 'at most one version may be current');
  return current[0] ?? null;
}

/** The newest previous version. Older ones are never accepted, even if they were not destroyed. */
export function previousMasterVersion<V extends MasterVersion>(masterVersions: readonly V[]): V | null {
  let newest: V | null = null;
  for (const masterVersion of masterVersions) {
    if (masterVersion.state !== 'previous') continue;
    if (newest === null || masterVersion.version > newest.version) newest = masterVersion;
  }
  return newest;
}
