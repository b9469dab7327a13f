/** Remembers when each caller of a service or an issuer has called, across rotations. */
import {
  LONGEST_PAUSE_MS,
  lastCallMs,
  type Rhythm,
  rhythmOf,
  rhythmRule,
  type Timing,
} from '@rollcall/core/internal/callers';
import { type Caller, UNVERIFIED_PROBE } from '@rollcall/core/rotation';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';
import { isStoredToken } from '../versions/secrets.ts';
import type { NamingPods } from './host-reports.ts';
import { recentRecords } from './recent-callers.ts';
import { UnwrittenCallers } from './unwritten-callers.ts';

export interface History {
  readonly rhythms: readonly Rhythm[];
  /** When the stored history was last found damaged. */
  readonly lostAtMs?: number | undefined;
}

export interface Rhythms {
  /** Changes only memory. */
  note(secret: string, caller: Caller, timing: Timing): void;
  /** Lacks the calls that other replicas have not written yet. */
  of(from: Db, secret: string): Promise<History>;
  /** Marks the callers whose machine has left. */
  markGone(tx: Tx, secret: string, isGone: (rhythm: Rhythm) => boolean): Promise<void>;
  /** Call when the secret is deleted. */
  forget(secret: string): void;
  flushIfDue(): Promise<void>;
  flush(): Promise<void>;
}

/** A crash loses at most this much, and never so much of a short window that a steady caller seems to pause. */
const FLUSH_MS = 60_000;
const FLUSHES_PER_WINDOW = 8;

/** Joins no calls. The next call of each caller brings the real timing. */
const UNKNOWN_TIMING: Timing = { quietWindowMs: 0, heartbeatMs: 0 };

const records = keyedRecord<History>('rhythms');

export function createRhythms({
  db,
  vault,
  clock,
  reports,
}: Tables & NamingPods & { readonly clock: Pick<HubClock, 'now' | 'monotonic'> }): Rhythms {
  const unwritten = new UnwrittenCallers(rhythmRule, (secret, rhythms) => {
    const pods = reports.podNames(secret);
    return pods.stamp === '' ? rhythms : rhythms.flatMap((one) => pods.rhythms(one));
  });
  let dueAt = Infinity;

  const read = async (from: Db, secret: string): Promise<History> => {
    const found = await awaitOrUnreadable(records.find(from, vault, secret));
    if (found === 'unreadable') return { rhythms: [], lostAtMs: clock.now() };
    if (found !== undefined) return found;
    // After an upgrade, these are the only known callers.
    const recent = (await awaitOrUnreadable(recentRecords.find(from, vault, secret))) ?? [];
    if (recent === 'unreadable') return { rhythms: [], lostAtMs: clock.now() };
    return {
      rhythms: recent
        .filter(({ userAgent }) => userAgent !== UNVERIFIED_PROBE)
        .map((one) => rhythmOf(one, UNKNOWN_TIMING)),
    };
  };

  const of = async (from: Db, secret: string): Promise<History> => {
    const stored = await read(from, secret);
    return { ...stored, rhythms: unwritten.addTo(secret, stored.rhythms) };
  };

  /** Outlasts the longest wait for a next run. */
  const isKept = (one: Rhythm): boolean =>
    clock.now() - lastCallMs(one) < 3 * Math.max(LONGEST_PAUSE_MS, 4 * one.breakMs);

  const flush = async (): Promise<void> => {
    dueAt = Infinity;
    try {
      await unwritten.flush((secret, addTo) =>
        transact(db, async (tx) => {
          // Another replica may have deleted the secret.
          if (!(await isStoredToken(tx, secret))) return;
          const stored = await read(tx, secret);
          await records.write(tx, vault, secret, { ...stored, rhythms: addTo(stored.rhythms.filter(isKept)) });
        }),
      );
    } catch (error) {
      dueAt = Math.min(dueAt, clock.monotonic() + FLUSH_MS);
      throw error;
    }
  };

  return {
    of,
    flush,
    forget: (secret) => unwritten.forget(secret),

    note(secret, caller, timing) {
      if (caller.userAgent === UNVERIFIED_PROBE) return;
      unwritten.note(secret, rhythmOf(caller, timing));
      dueAt = Math.min(dueAt, clock.monotonic() + Math.min(FLUSH_MS, timing.quietWindowMs / FLUSHES_PER_WINDOW));
    },

    async markGone(tx, secret, isGone) {
      const history = await of(tx, secret);
      if (!history.rhythms.some(isGone)) return;
      const rhythms = history.rhythms.map((one) => (isGone(one) ? { ...one, goneAtMs: clock.now() } : one));
      await records.write(tx, vault, secret, { ...history, rhythms });
    },

    async flushIfDue() {
      if (clock.monotonic() >= dueAt) await flush();
    },
  };
}
