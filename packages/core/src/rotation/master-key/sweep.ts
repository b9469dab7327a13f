/**
 * Examines all registered hosts in one pass (a "sweep"), and decides whether the previous version of the master key can
 * be retired. Hosts authenticate with tokens that are derived from the master key, so retiring a version locks out
 * every host that still depends on it. A host has "proven" a version once it has authenticated with it.
 */

import { currentMasterVersion, type MasterVersion, previousMasterVersion } from '../model/master-versions.ts';
import { hasProven, isEvicted, type RegisteredHost } from '../model/registry.ts';
import { isWindowOpen } from '../model/window.ts';

type Counter =
  | 'notProvenOnCurrent'
  | 'unattributed'
  | 'withoutUsablePin'
  | 'rowsUnreadable'
  | 'unusableKey'
  | 'sendsOld'
  | 'holdingMaster'
  | 'pendingPin';

/** The condition for each counter. One host can be counted in several. */
const counters: Readonly<Record<Counter, (host: RegisteredHost, current: number | null) => boolean>> = {
  notProvenOnCurrent: (host, current) => current === null || !hasProven(host, current),
  unattributed: (host) => host.provenVersion === null,
  withoutUsablePin: (host) => host.pin !== 'usable',
  rowsUnreadable: (host) => host.unreadable.length > 0,
  unusableKey: (host) => host.unusableKey,
  sendsOld: (host) => host.sendsOld,
  holdingMaster: (host) => host.holdsMaster,
  pendingPin: (host) => host.pendingPins > 0,
};

/** Every counter is a list of host ids, in the order of the registry. */
export interface Sweep extends Readonly<Record<Counter, readonly string[]>> {
  /** The number of hosts in the registry, without spare names, which a join token lists but no machine has used. */
  readonly examined: number;
  /** The ids of all hosts. */
  readonly registry: readonly string[];
  /** The evicted hosts, which no counter includes. */
  readonly evicted: readonly string[];
  /** The number of pending keys of all hosts together. */
  readonly pendingPins: number;
  readonly currentVersion: number | null;
  readonly previousVersion: number | null;
  readonly previousVerifiesUntilMs: number | null;
  readonly previousLeaked: boolean;
  /** Whether the grace period of the previous version has ended, or there is no previous version. */
  readonly windowClosed: boolean;
}

/**
 * Examines the whole registry. Do not filter `hosts` by status, age or reachability first: invited hosts may join,
 * suspended hosts may resume, and retirement would lock out offline hosts.
 *
 * Each host is checked individually. Comparing totals would be wrong, because a removed host's leftover pin could hide
 * a host without one. `examined` lets callers reject an empty registry, which proves nothing.
 */
export function sweepRegistry(
  hosts: Iterable<RegisteredHost>,
  masterVersions: readonly MasterVersion[],
  nowMs: number,
): Sweep {
  const sweep = startSweep(masterVersions, nowMs);
  for (const host of hosts) sweep.add(host);
  return sweep.end();
}

export interface StartedSweep {
  add(host: RegisteredHost): void;
  end(): Sweep;
}

/**
 * Starts an incremental `sweepRegistry`, for a caller that pauses between hosts. Add every host, and then call `end`.
 */
export function startSweep(masterVersions: readonly MasterVersion[], nowMs: number): StartedSweep {
  const current = currentMasterVersion(masterVersions)?.version ?? null;
  const previous = previousMasterVersion(masterVersions);
  const names = Object.fromEntries(counterNames.map((name) => [name, []])) as unknown as Record<Counter, string[]>;
  const evicted: string[] = [];
  const registry: string[] = [];
  let pendingPins = 0;
  let spareNames = 0;
  return {
    add(host) {
      registry.push(host.id);
      if (host.isSpare === true) {
        spareNames += 1;
        return;
      }
      if (isEvicted(host)) {
        evicted.push(host.id);
        return;
      }
      pendingPins += host.pendingPins;
      for (const name of counterNames) if (counters[name](host, current)) names[name].push(host.id);
    },
    end: () => ({
      ...names,
      examined: registry.length - spareNames,
      registry,
      evicted,
      pendingPins,
      currentVersion: current,
      previousVersion: previous?.version ?? null,
      previousVerifiesUntilMs: previous?.verifyUntilMs ?? null,
      previousLeaked: previous?.leaked ?? false,
      windowClosed: previous === null || !isWindowOpen(previous.verifyUntilMs, nowMs),
    }),
  };
}

const counterNames = Object.keys(counters) as readonly Counter[];

/**
 * Returns whether the previous version's deadline has passed, and every host has proven the current version and has a
 * usable pinned key. Returns `false` if there is no previous version, or if the registry is empty.
 */
export function safeToRetire(sweep: Sweep): boolean {
  return (
    sweep.previousVersion !== null &&
    sweep.examined > 0 &&
    sweep.notProvenOnCurrent.length === 0 &&
    sweep.unattributed.length === 0 &&
    sweep.withoutUsablePin.length === 0 &&
    sweep.windowClosed
  );
}

/** Returns whether `retire --now` would cut off no host. Returns `false` without a previous version or any host. */
export function retireNow(sweep: Sweep): boolean {
  return sweep.previousVersion !== null && sweep.examined > 0 && strandedByRetiring(sweep).length === 0;
}

/**
 * Returns the sorted ids of the hosts that would be cut off if the previous version were refused now. After a leak, a
 * host does not count merely because it sends the old version again, since that sender may be the attacker.
 */
export function strandedByRetiring(sweep: Sweep): readonly string[] {
  const old = sweep.previousLeaked ? [] : sweep.sendsOld;
  return [...new Set([...sweep.notProvenOnCurrent, ...sweep.unattributed, ...sweep.withoutUsablePin, ...old])].sort();
}
