/**
 * The clock by which the hub decides deadlines and expiry. Its time is stored in the database, so that neither a
 * restart nor a wall clock that is set back postpones a deadline. Replicas (hub processes that share the database)
 * follow the stored time, so they agree even if their wall clocks do not.
 *
 * The clock does not follow a large jump of the wall clock. The wall clock is then "unconfirmed" until it is right
 * again or its time is accepted. `clockTransitions` in core contains those rules, and this file adds the storage.
 */

import { RollcallError } from '@rollcall/core/errors';
import { parseJson } from '@rollcall/core/json';
import type { Clock } from '@rollcall/core/ports';
import {
  acceptHubTime,
  clockTransitions,
  type HubTime,
  isInGap,
  isTimeJump,
  type StoredTime,
  supersedesTime,
} from '@rollcall/core/rotation';
import { readMeta, writeMeta } from '../../database/meta.ts';
import type { Db } from '../../database/schema.ts';
import { readSnapshot, transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export interface HubClock {
  /** Returns the hub's time in Unix milliseconds. It never goes back, unless an earlier time is accepted. */
  now(): number;
  /** Milliseconds since an arbitrary start, for durations. */
  monotonic(): number;
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Returns the full reading, including whether the wall clock is unconfirmed. */
  read(): HubTime;
  /** Returns whether a deadline has passed according to an unconfirmed wall clock, but not yet according to `now`. */
  mayHavePassed(deadlineMs: number | null): boolean;
  /** The monotonic time at which this clock was created. */
  readonly startedMonotonic: number;
  /** The stored time that this process resumed from, or 0 on the first start. */
  readonly resumedFromMs: number;
  /** The time that was last stored. After a restart, the clock continues at this time or later. */
  readonly savedMs: number;
  /** Monotonic time of the last `save`. */
  readonly savedMonotonic: number;
  /**
   * Stores the current time, unless the database already has a time that supersedes it. Call it in the transaction of
   * any change that depends on the time. To set the clock, pass the new `time` here first, and then to `accept`.
   */
  save(db: Db, time?: HubTime): Promise<void>;
  /** Returns the time according to the wall clock alone, in the form that `save` and `accept` take. */
  wallTime(): HubTime;
  /**
   * Sets the clock to a confirmed time. This is the only way to set it back. Store an earlier time with `save` first.
   */
  accept(accepted: HubTime): void;
  /**
   * Reads the time and the epoch (a counter that increases after a restore or when time is set back) that other
   * replicas have stored, and returns a function that adopts both. A jump in time moves deadlines, so call that
   * function only after the current deadlines have been loaded.
   */
  prepareToFollow(db: Db): Promise<() => void>;
  /**
   * Adds a listener that is called each time the stored time is adopted, with the epoch and whether the time jumped.
   */
  onFollow(listener: (epoch: number, hasJumped: boolean) => void): void;
  /** Runs `change` without following the stored time meanwhile, so that `change` decides when its new time applies. */
  adjust<T>(change: () => Promise<T>): Promise<T>;
}

/** The stored time of a hub that was never started. */
export const NO_FLOOR = 0;

/** Returns a clock that resumes from the stored time. Throws if that time is missing or corrupt. */
export async function createHubClock(db: Db, vault: Vault, clock: Clock): Promise<HubClock> {
  // Rounded, because row MACs support only integers.
  const reading = () => ({ wallMs: clock.now(), monotonicMs: Math.floor(clock.monotonic()) });
  const resumed = await readStored(db, vault);
  let state = clockTransitions.start(resumed, reading());
  /** For a time that is saved but not yet accepted, the value of `rewinds` that `save` has stored with it. */
  const savedRewinds = new WeakMap<HubTime, number>();
  const listeners: Parameters<HubClock['onFollow']>[0][] = [];
  let adjusting = 0;
  const read = () => {
    state = clockTransitions.read(state, reading());
    return state.time;
  };
  return {
    now: () => read().nowMs,
    monotonic: () => clock.monotonic(),
    sleep: (ms, signal) => clock.sleep(ms, signal),
    read,
    mayHavePassed: (deadlineMs) => {
      const now = read();
      return isInGap(deadlineMs, { ...now, aheadMs: Math.max(now.aheadMs, state.correctedMs - now.nowMs) });
    },
    startedMonotonic: state.time.monotonicMs,
    resumedFromMs: resumed.floorMs,
    get savedMs() {
      return state.savedMs;
    },
    get savedMonotonic() {
      return state.savedMonotonic;
    },
    wallTime: () => acceptHubTime(reading()),
    accept: (accepted) => {
      state = clockTransitions.accept(state, accepted, savedRewinds.get(accepted));
    },
    save: async (handle, accepted) => {
      const saved = await transact(handle, async (tx) => {
        const found = await awaitOrUnreadable(readStored(tx, vault));
        const { rewinds } = state;
        const stored = found === 'unreadable' ? { floorMs: NO_FLOOR, rewinds } : found;
        const timeToSave = accepted ?? read();
        if (accepted !== undefined) savedRewinds.set(accepted, Math.max(rewinds, stored.rewinds) + 1);
        else if (supersedesTime(stored, { floorMs: timeToSave.nowMs, rewinds })) return timeToSave;
        await writeMeta(tx, vault, 'clock', encodeHubTime(timeToSave.nowMs, savedRewinds.get(timeToSave) ?? rewinds));
        return timeToSave;
      });
      state = clockTransitions.save(state, saved, !handle.isTransaction);
    },
    prepareToFollow: (from) =>
      readSnapshot(from, async (tx) => {
        const stored = await awaitOrUnreadable(readStored(tx, vault));
        const epoch = await awaitOrUnreadable(readMeta(tx, vault, 'epoch'));
        return () => {
          // If a row is damaged, the running clock is still right, and the next `save` repairs the row of the time.
          if (adjusting > 0 || stored === 'unreadable' || epoch === 'unreadable') return;
          const before = read();
          state = clockTransitions.follow(state, stored);
          const hasJumped = isTimeJump(before, state.time);
          for (const listener of listeners) listener(Number(epoch), hasJumped);
        };
      }),
    onFollow: (listener) => void listeners.push(listener),
    adjust: (change) => {
      adjusting += 1;
      return change().finally(() => {
        adjusting -= 1;
      });
    },
  };
}

/**
 * Returns the stored form of a time. `floorMs` is the earliest time at which the clock may resume. `rewinds` counts how
 * often an operator has set the time back, so that an earlier time can supersede a later one.
 */
export function encodeHubTime(floorMs: number, rewinds = 0): string {
  return JSON.stringify(rewinds === 0 ? { floorMs } : { floorMs, rewinds });
}

/**
 * Returns the time that the next start resumes from. A missing or corrupt value throws, and never counts as a first
 * start.
 */
export async function readStoredTime(db: Db, vault: Vault): Promise<number> {
  return (await readStored(db, vault)).floorMs;
}

async function readStored(db: Db, vault: Vault): Promise<StoredTime> {
  const { floorMs, rewinds = 0 } = parseJson(await readMeta(db, vault, 'clock')) as Partial<StoredTime>;
  if (typeof floorMs !== 'number') throw new RollcallError('store_unreadable', { table: 'meta', row: 'clock' });
  return { floorMs, rewinds };
}
