/**
 * Keeps the record of each secret's callers: which program has sent which version, and when. It reveals callers that
 * became idle without switching to the new version. The quiet window (the time for which the old version must be
 * unused) would miss those on its own.
 *
 * Each caller has a history of its calls. New calls are collected in memory, and merged into one database record per
 * secret when it is flushed.
 */
import { seenAt } from '@rollcall/core/internal/call-time';
import {
  type Call,
  type History,
  historyKey,
  historyOf,
  historyRule,
  lastCallOf,
  OVER_A_MONTH_MS,
  recentCalls,
  type Timing,
  wasBehindIn,
} from '@rollcall/core/internal/callers';
import { limits } from '@rollcall/core/limits';
import type { Caller } from '@rollcall/core/rotation';
import { networkOf } from '@rollcall/protocol';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { followEarlierLists, withReports } from '../../legacy/caller-lists.ts';
import type { LiveSecrets } from '../versions/live-secrets.ts';
import { isStoredToken } from '../versions/secrets.ts';
import type { NamingPods } from './host-reports.ts';
import { UnwrittenCallers } from './unwritten-callers.ts';

export interface CallerRecord {
  readonly histories: readonly History[];
  /** When the record was last found damaged, and the id of the newest rotation then. */
  readonly lostAtMs?: number | undefined;
  readonly lostIn?: string | undefined;
}

export interface Callers {
  /** Records, in memory only, that a verifier accepted this call. Calls without a `time` must be passed in order. */
  note(secret: string, call: Call): void;
  /** Returns the secret's record, including this replica's unwritten calls, but not those of other replicas. */
  of(from: Db, secret: string): Promise<CallerRecord>;
  /** Returns the most recent calls that services and issuers have reported, newest first. */
  recent(from: Db, secret: string): Promise<readonly Caller[]>;
  /** Marks the callers that `isGone` selects as gone, because their machine has left the fleet. */
  markGone(tx: Tx, secret: string, isGone: (history: History) => boolean): Promise<void>;
  /** Drops the secret's unwritten calls. Call it when the secret is deleted. */
  forget(secret: string): void;
  /**
   * Writes the records that are due. A new caller of a version that is being retired is due immediately. Other calls
   * are written less often, because a busy service always has new ones.
   */
  flushIfDue(): Promise<void>;
  /** Writes all unwritten calls. */
  flush(): Promise<void>;
}

interface Deps extends SharedTables, NamingPods {
  readonly clock: Pick<HubClock, 'now' | 'monotonic'>;
  readonly secrets: Pick<LiveSecrets, 'retiring' | 'rotation'>;
  readonly timingOf: (secret: string) => Timing;
}

/**
 * The longest time for which calls stay unwritten, and so the most that a crash loses. With a short quiet window, the
 * hub writes `FLUSHES_PER_WINDOW` times per window, so that lost calls do not make a steady caller seem to pause.
 */
export const CALLERS_FLUSH_MS = 60_000;
const FLUSHES_PER_WINDOW = 8;

const records = keyedRecord<Omit<CallerRecord, 'histories'> & { readonly rhythms: readonly History[] }>('rhythms');

/** Creates the hub's record of callers. A damaged stored record is treated as empty, and its loss is recorded. */
export async function createCallers(deps: Deps): Promise<Callers> {
  const { db, vault, clock, secrets, reports, timingOf } = deps;
  const unwritten = new UnwrittenCallers<History>(
    (secret) => historyRule(() => secrets.rotation(secret), networkOf),
    (secret, histories) => reports.podNames(secret).histories(histories),
  );
  /** Distinguishes this process from other replicas, and from its own earlier runs. */
  const source = `hub ${clock.now()} ${clock.monotonic()}`;
  let position = 0;
  const dueAt = new Map<string, number>();
  const earlier = await followEarlierLists(deps, (secret, histories) => unwritten.note(secret, ...histories));

  let known = { untilMs: -Infinity, keys: new Set<string>() };
  const isNewCaller = (secret: string, call: Caller): boolean => {
    if (clock.monotonic() >= known.untilMs) known = { untilMs: clock.monotonic() + CALLERS_FLUSH_MS, keys: new Set() };
    const key = `${secret}\n${call.version}\n${historyKey(call)}`;
    if (known.keys.has(key)) return false;
    if (known.keys.size < limits.callersPerSecret) known.keys.add(key);
    return true;
  };

  const read = async (from: Db, secret: string): Promise<CallerRecord> => {
    const found = (await awaitOrUnreadable(records.find(from, vault, secret))) ?? { rhythms: [] };
    if (found === 'unreadable') return { histories: [], lostAtMs: clock.now(), lostIn: secrets.rotation(secret)?.id };
    const { rhythms, ...loss } = found;
    const nowMs = clock.now();
    return { ...loss, ...earlier.lossOf(secret), histories: rhythms.map((one) => notAfter(nowMs, withReports(one))) };
  };

  const write = (tx: Tx, secret: string, { histories, ...loss }: CallerRecord): Promise<void> =>
    records.write(tx, vault, secret, { ...loss, rhythms: histories });

  const dropExpired = (secret: string, histories: readonly History[]): History[] => {
    const rotation = secrets.rotation(secret);
    const nowMs = clock.now();
    return histories.filter((one) => {
      if (wasBehindIn(rotation, one)) return true;
      // A history without reports belongs to a caller of the hub itself, which is recorded only during a rotation. Keep
      // it while the newest rotation is still planned, because one that supersedes another still waits for these
      // callers.
      if (one.reports.length === 0) return rotation === undefined || rotation.phase === 'planned';
      // Keep a history for longer than a rotation would ever wait for the caller's next run.
      return nowMs - lastCallOf(one).atMs < 3 * Math.max(OVER_A_MONTH_MS, 4 * one.breakMs);
    });
  };

  const of: Callers['of'] = async (from, secret) => {
    const stored = await read(from, secret);
    return { ...stored, histories: dropExpired(secret, unwritten.addTo(secret, stored.histories)) };
  };

  const flush = (isDue?: (secret: string) => boolean): Promise<void> =>
    unwritten.flush((secret, addTo) => {
      dueAt.delete(secret);
      return transact(db, async (tx) => {
        // Another replica may have deleted the secret.
        if (!(await isStoredToken(tx, secret))) return;
        const stored = await read(tx, secret);
        await write(tx, secret, { ...stored, histories: dropExpired(secret, addTo(stored.histories)) });
        await earlier.delete(tx, secret);
      });
    }, isDue);

  return {
    of,
    recent: async (from, secret) => recentCalls((await of(from, secret)).histories),
    forget: (secret) => unwritten.forget(secret),
    flush: () => flush(),
    flushIfDue: () => flush((secret) => clock.monotonic() >= (dueAt.get(secret) ?? -Infinity)),

    note(secret, call) {
      const timing = timingOf(secret);
      const retiring = secrets.retiring(secret);
      // An issuer reports itself which callers still use the old version, because the connections of one program can
      // use both versions at once.
      const rotation = call.verifier.startsWith('issuer:') ? undefined : secrets.rotation(secret);
      const time = call.time ?? seenAt(call.atMs, { source, position: ++position });
      unwritten.note(secret, historyOf({ ...call, time }, timing, rotation));
      const usualMs = Math.min(
        retiring === null ? CALLERS_FLUSH_MS : timing.heartbeatMs,
        timing.quietWindowMs / FLUSHES_PER_WINDOW,
      );
      const atMs = clock.monotonic() + (call.version === retiring && isNewCaller(secret, call) ? 0 : usualMs);
      dueAt.set(secret, Math.min(atMs, dueAt.get(secret) ?? atMs));
    },

    async markGone(tx, secret, isGone) {
      const record = await of(tx, secret);
      if (!record.histories.some(isGone)) return;
      const histories = record.histories.map((one) => (isGone(one) ? { ...one, goneAtMs: clock.now() } : one));
      await write(tx, secret, { ...record, histories });
    },
  };
}

/**
 * Returns the history with its times moved into the past if its last call lies in the future. That happens after the
 * clock was set back, and such a call would hide every later one.
 */
function notAfter(nowMs: number, history: History): History {
  if (lastCallOf(history).atMs <= nowMs + limits.freshMinMs) return history;
  const past = (ms: number): number => Math.min(ms, nowMs - limits.freshMinMs);
  return {
    ...history,
    runs: history.runs.map(({ last, ...run }) => ({
      ...run,
      fromMs: past(run.fromMs),
      untilMs: past(run.untilMs),
      ...(last && { last: last.map(({ latestMs, order }) => ({ latestMs: past(latestMs), ...(order && { order }) })) }),
    })),
    reports: history.reports.map((report) => ({ ...report, atMs: past(report.atMs) })),
  };
}
