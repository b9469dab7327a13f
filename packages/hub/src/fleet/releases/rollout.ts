/**
 * Caches the running rollout, which is an operator's request that all or some hosts upgrade their agent to one version.
 * It also limits concurrent downloads: a host needs one of this replica's download slots, and loses it when the host
 * finishes, makes no request for 10 seconds, or has to yield to another host.
 */

import { limits } from '@rollcall/core/limits';
import type { Log } from '@rollcall/core/ports';
import type { RolloutBody, UpgradeOffer } from '@rollcall/protocol';
import { type HubRecord, hubRecord } from '../../database/records.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';

/** How many hosts may download from one replica at the same time. */
export const RELEASE_DOWNLOADS = 16;
/** The length of a time slice. A downloading host yields its slot to a host that has used fewer full time slices. */
export const RELEASE_TURN_MS = 120_000;

export interface Releases {
  /** The running rollout; `undefined` if there is none, or its row is corrupt. */
  readonly rollout: Rollout | undefined;
  /** Reads the rollout from the database again, because any replica can start or stop it. */
  reload(): Promise<void>;
}

/** A rollout with its random id. An agent tries each id only once, so starting a rollout again makes hosts retry. */
type StoredRollout = RolloutBody & { readonly id: string };

export const rolloutRecord: HubRecord<StoredRollout> = hubRecord('rollout');

/** Returns the cache, with the stored rollout loaded. */
export async function createReleases({ db, vault, log }: Tables & { readonly log: Log }): Promise<Releases> {
  let known: string | undefined;
  const releases = {
    rollout: undefined as Rollout | undefined,
    async reload() {
      const found = await awaitOrUnreadable(rolloutRecord.find(db, vault));
      const id = typeof found === 'object' ? found.id : found;
      if (id === known) return;
      known = id;
      if (found === 'unreadable') log.error('the stored rollout is corrupt; run `rollcall release rollout` again');
      const isUsable = found !== undefined && found !== 'unreadable';
      releases.rollout = isUsable ? new Rollout(found) : undefined;
    },
  };
  await releases.reload();
  return releases;
}

interface Download {
  /** The time of the last request; monotonic. */
  readonly lastMs: number;
  /** How long the host has held a slot during this rollout. */
  readonly heldMs: number;
}

class Rollout {
  readonly stored: StoredRollout;
  readonly #hosts: ReadonlySet<string> | undefined;
  /** Every host that has requested a piece. */
  readonly #downloads = new Map<string, Download>();
  /** The downloads that hold a slot. Slots protect this replica's bandwidth, so replicas do not share them. */
  readonly #slots = new Map<string, Download>();

  constructor(stored: StoredRollout) {
    this.stored = stored;
    this.#hosts = stored.hosts === null ? undefined : new Set(stored.hosts);
  }

  /** Returns whether the rollout applies to this host. */
  includes(host: string): boolean {
    return this.#hosts?.has(host) ?? true;
  }

  /**
   * Returns the upgrade to offer, or `undefined` if the host already runs this version, is not included, or could not
   * get a download slot now.
   */
  offer(host: string, runningVersion: string, nowMs: number): UpgradeOffer | undefined {
    const { id, version } = this.stored;
    const isDue = runningVersion !== version && this.includes(host) && this.#hasRoom(host, nowMs);
    return isDue ? { rollout: id, version } : undefined;
  }

  /**
   * Takes or renews a download slot, if necessary from a host that has to yield. Returns `false` if none is available.
   */
  takeSlot(host: string, nowMs: number): boolean {
    if (!this.#hasRoom(host, nowMs)) return false;
    const { lastMs, heldMs } = this.#downloads.get(host) ?? { lastMs: nowMs, heldMs: 0 };
    const download = { lastMs: nowMs, heldMs: heldMs + Math.min(nowMs - lastMs, limits.answerTimeoutMs) };
    const yielding = this.#hasFreeSlot(host) ? undefined : this.#findYielding(host);
    if (yielding !== undefined) this.#slots.delete(yielding);
    this.#downloads.set(host, download);
    this.#slots.set(host, download);
    return true;
  }

  freeSlot(host: string): void {
    this.#slots.delete(host);
  }

  /** Frees the slots of silent hosts, and returns whether this host could get a slot now. */
  #hasRoom(host: string, nowMs: number): boolean {
    for (const [other, { lastMs }] of this.#slots) {
      if (nowMs - lastMs > limits.answerTimeoutMs) this.#slots.delete(other);
    }
    return this.#hasFreeSlot(host) || this.#findYielding(host) !== undefined;
  }

  #hasFreeSlot(host: string): boolean {
    return this.#slots.has(host) || this.#slots.size < RELEASE_DOWNLOADS;
  }

  /**
   * Returns a host that must give its slot to `host`, because it has used more time slices. This stops a slow or
   * hostile host from keeping others waiting. The host that yields resumes its download later.
   */
  #findYielding(host: string): string | undefined {
    const slicesOf = (id: string) => Math.floor((this.#downloads.get(id)?.heldMs ?? 0) / RELEASE_TURN_MS);
    const slices = slicesOf(host);
    for (const other of this.#slots.keys()) if (slicesOf(other) > slices) return other;
    return undefined;
  }
}
