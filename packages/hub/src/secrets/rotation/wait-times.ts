/**
 * Measures how long a rotation has waited for each blocker that should clear within minutes, such as a pending restart
 * or scan, so that `rotation status` can report the blocker as stuck. The times are kept only in memory, so they reset
 * when the hub restarts. No step of a rotation depends on them.
 */
import { HEALING_HEARTBEATS, listBriefWaits } from '@rollcall/core/internal/causes';
import type { Blocker, Rotation } from '@rollcall/core/rotation';
import { WHOLE_VIEW_EVERY_MS } from './samples.ts';

/** After a longer gap between two observations, a blocker may have cleared and returned. */
const LONGEST_GAP_MS = 1.5 * WHOLE_VIEW_EVERY_MS;
/**
 * The minimum time before a blocker counts as stuck. A short heartbeat interval does not speed up a restart or scan.
 */
const SHORTEST_STUCK_MS = 300_000;

interface PhaseWaits {
  readonly phase: string;
  readonly observedAtMs: number;
  /** When each blocker was first observed. */
  readonly sinceMs: ReadonlyMap<string, number>;
}

/** Stores, for each secret, when each short-lived blocker of the current phase was first observed. */
export class WaitTimes {
  readonly #bySecret = new Map<string, PhaseWaits>();

  /** Records the blockers of all hosts at `nowMs`, and forgets those that have cleared. */
  record(view: Parameters<typeof listBriefWaits>[0] & { readonly rotation: Rotation }, nowMs: number): void {
    const { rotation } = view;
    const phase = `${rotation.id} ${rotation.phase} ${rotation.phaseStartedAtMs}`;
    const last = this.#bySecret.get(rotation.secret);
    const isContinuous = last?.phase === phase && Math.abs(nowMs - last.observedAtMs) <= LONGEST_GAP_MS;
    const sinceMs = new Map<string, number>();
    for (const blocker of listBriefWaits(view)) {
      const key = keyOf(blocker);
      sinceMs.set(key, (isContinuous ? last.sinceMs.get(key) : undefined) ?? nowMs);
    }
    if (sinceMs.size === 0) this.#bySecret.delete(rotation.secret);
    else this.#bySecret.set(rotation.secret, { phase, observedAtMs: nowMs, sinceMs });
  }

  /**
   * Returns when the blocker was first observed, if it has lasted for at least `HEALING_HEARTBEATS` heartbeat intervals
   * and at least five minutes. Otherwise returns `undefined`.
   */
  findStuckSinceMs(secret: string, blocker: Blocker, heartbeatMs: number): number | undefined {
    const waits = this.#bySecret.get(secret);
    const sinceMs = waits?.sinceMs.get(keyOf(blocker));
    if (waits === undefined || sinceMs === undefined) return undefined;
    const expectedMs = Math.max(SHORTEST_STUCK_MS, HEALING_HEARTBEATS * heartbeatMs);
    return waits.observedAtMs - sinceMs >= expectedMs ? sinceMs : undefined;
  }

  /** Drops the times of each secret for which `isForgotten` is true. */
  forget(isForgotten: (secret: string) => boolean): void {
    for (const secret of this.#bySecret.keys()) if (isForgotten(secret)) this.#bySecret.delete(secret);
  }
}

function keyOf({ who, code, tokenFile = '' }: Blocker): string {
  return `${who} ${code} ${tokenFile}`;
}
