/**
 * Records the uses of a retiring version (one that a rotation is replacing), separately for each verifier: the hub
 * itself, an agent's listener, or a service. Each record contains the uses, their sources, and the period during which
 * the verifier was observed. Rotations read this evidence to decide whether the version has been unused for the whole
 * quiet window.
 *
 * The evidence is kept in memory and written to the database later. The replicas of the hub merge their own
 * observations into shared rows, under the verifier name `REPLICA`. After a replica crashes, the hub starts a new
 * recording period, because uses may have been lost.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import {
  type Evidence,
  mergeEvidence,
  moveOverStop,
  noteReport,
  noteSession,
  noteSources,
  noteUse,
  type SourceLimits,
  skipGap,
  startEvidence,
  type UseSource,
} from '@rollcall/core/rotation';
import { networkOf } from '@rollcall/protocol';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Replicas } from '../../continuity/replicas/replicas.ts';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { deleteMeta, findMeta, writeMeta } from '../../database/meta.ts';
import type { Tx } from '../../database/schema.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import { transact } from '../../database/transaction.ts';
import { WriteBehindMap } from '../../database/write-behind-map.ts';
import { isOwn, keyOf, REPLICA, readEvidence, writeEvidence } from './evidence-rows.ts';

export { REPLICA };

interface Report {
  readonly secret: string;
  readonly version: number;
  /** Identifies the verifier's counter. `count` is comparable only between reports from the same counter. */
  readonly recorder: string;
  readonly session?: string | undefined;
  /** The total number of uses that this counter has seen. */
  readonly count: number;
  readonly sources: readonly UseSource[];
  /** When the verifier's machine came into existence, if it is a new host in an ephemeral pool. */
  readonly bornAtMs?: number | undefined;
}

interface EvidenceRecord {
  readonly verifier: string;
  readonly secret: string;
  readonly version: number;
  readonly seen: Evidence;
}

export interface EvidenceRecorder {
  /** Records that a request to this hub used the version. */
  note(secret: string, version: number, source: UseSource): void;
  /** Returns this hub's evidence for the version, and starts recording if there is none yet. */
  watch(secret: string, version: number): Evidence;
  /** Records a report from a verifier on a host. */
  report(host: string, report: Report, settings: ReportSettings): void;
  /** Returns the evidence that the host reported, or `null` if there is none yet. */
  of(host: string, secret: string, version: number): Evidence | null;
  /** Yields the secret and the number of uses of each record. */
  uses(): Iterable<readonly [string, number]>;
  /** Yields the records of all verifiers, including verifiers that no longer exist. */
  records(): Iterable<EvidenceRecord>;
  /** Deletes all evidence for the secret. Call it when a rotation has finished. */
  forget(tx: Tx, secret: string): Promise<void>;
  /**
   * Must be called once a second. A long gap between calls shows that the process was paused and may have missed uses.
   */
  tick(): void;
  /** Writes what has changed. Returns the time up to which this replica's own uses are stored, or 0. */
  flush(): Promise<number>;
  /**
   * Stores all evidence at a clean shutdown. Also removes this replica's row, so that the other replicas know that no
   * use was lost.
   */
  close(): Promise<void>;
}

interface ReportSettings {
  readonly heartbeatMs: number;
  readonly quietWindowMs: number;
}

/** Returns the longest interval between reports that does not count as a gap in the recording. */
export function reportedWithinMs({ heartbeatMs }: Pick<ReportSettings, 'heartbeatMs'>): number {
  return Math.max(limits.freshMinMs, limits.freshIntervals * heartbeatMs);
}

/** A verifier that first reports later than this after joining may have served callers unobserved. */
const FIRST_REPORT_MS = 300_000; // 5 min

const sourceLimits: SourceLimits = { most: limits.oldUseSources, networkOf };

/** How many times per quiet window an unchanged report is persisted to update its timestamp. */
const WRITES_PER_WINDOW = 20;

/**
 * Loads the stored evidence, and returns the recorder. The first replica to start continues the hub's previous
 * recording period only after a clean shutdown, and only if the database is not a restored copy.
 */
export async function createEvidenceRecorder(
  deps: SharedTables & {
    readonly clock: Pick<HubClock, 'read' | 'save'>;
    readonly random: Random;
    readonly replicas: Replicas;
    /** The database may have been restored from a backup, which lacks later uses. */
    readonly isCopy: boolean;
  },
): Promise<EvidenceRecorder> {
  const { db, vault, clock, random, replicas, updates, isCopy } = deps;
  const inMemory = new WriteBehindMap<Evidence>();
  /** The rows as last read or written. */
  const stored = new Map<string, Evidence>();
  const isShared = () => replicas.others().length > 0;
  let last = clock.read();
  let isTicking = false;

  // Delete the marker immediately, so that a restart after a crash cannot continue this period.
  const continued = await transact(db, async (tx) => {
    if (!replicas.isFirst) return undefined;
    const recorder = await findMeta(tx, vault, 'recorder');
    if (recorder !== undefined) await deleteMeta(tx, 'recorder');
    if (recorder !== undefined && !isCopy && !replicas.hasReplaced) return recorder;
    // A replica that starts later must not continue the old period either.
    await tx.deleteFrom('evidence').where('verifier', '=', REPLICA).execute();
    return undefined;
  });
  const recorder = continued ?? encodeBase64url(random(16));
  for (const [key, evidence] of await readEvidence(db, vault)) {
    if (!isOwn(key) || !replicas.isFirst) {
      inMemory.set(key, evidence);
      stored.set(key, evidence);
    } else if (evidence.recorder === recorder) {
      const stopMs = last.nowMs - evidence.untilMs;
      const isShort = stopMs >= 0 && stopMs <= limits.freshMinMs;
      inMemory.change(key, (isShort ? moveOverStop : skipGap)(evidence, stopMs, last.nowMs));
      stored.set(key, evidence);
    }
  }

  const changeOwn = (update: (evidence: Evidence) => Evidence): void => {
    for (const [key, evidence] of inMemory) if (isOwn(key)) inMemory.change(key, update(evidence));
  };

  /** Adjusts the hub's own evidence for a paused process, a suspended machine or a clock change. Returns the time. */
  const detectGap = (): number => {
    const now = clock.read();
    const wallMs = now.nowMs - last.nowMs;
    const elapsedMs = now.monotonicMs - last.monotonicMs;
    // Monotonic time continues while a process is stopped, so only the missing calls of `tick` show the gap.
    const gapMs = isTicking && elapsedMs > limits.freshMinMs ? Math.max(wallMs, elapsedMs) : wallMs - elapsedMs;
    last = now;
    // A gap never counts as quiet time, and the quiet period keeps its length. There are three cases. After a long gap,
    // `skipGap` moves the start of the observation forward, and past uses keep their times. If the clock was set back,
    // `skipGap` with a gap of 0 only limits future times to the present. After a short gap, `moveOverStop` moves all
    // times forward, including those of past uses.
    if (gapMs > limits.freshMinMs) changeOwn((evidence) => skipGap(evidence, gapMs, now.nowMs));
    else if (wallMs < 0) changeOwn((evidence) => skipGap(evidence, 0, now.nowMs));
    else if (gapMs > limits.clockNoiseMs) changeOwn((evidence) => moveOverStop(evidence, gapMs, now.nowMs));
    return now.nowMs;
  };

  const watch = (secret: string, version: number): Evidence => {
    const key = keyOf(REPLICA, secret, version);
    const nowMs = detectGap();
    const evidence = { ...(inMemory.get(key) ?? startEvidence(recorder, nowMs)), untilMs: nowMs };
    if (!inMemory.has(key)) inMemory.change(key, evidence);
    else inMemory.set(key, evidence);
    return evidence;
  };

  const write = async (tx: Tx, keys: Iterable<string>): Promise<ReadonlyMap<string, Evidence>> => {
    const records = new Map<string, Evidence>();
    for (const key of keys) {
      const evidence = inMemory.get(key);
      if (evidence !== undefined) records.set(key, evidence);
    }
    await writeEvidence(tx, vault, records);
    await updates.announce(tx, 'evidence', [...records.keys()]);
    return records;
  };

  const store = async (keys: readonly string[]): Promise<void> => {
    for (const [key, evidence] of await transact(db, (tx) => write(tx, keys))) stored.set(key, evidence);
  };

  const drop = (isDropped: (key: string) => boolean): void => {
    for (const key of inMemory.keys()) if (isDropped(key)) for (const map of [inMemory, stored]) map.delete(key);
  };

  const merge = (key: string, theirs: Evidence, nowMs: number): void => {
    // Times in the future are from before the clock was set back.
    const notLater = (one: Evidence) => (one.untilMs > nowMs + limits.freshMinMs ? skipGap(one, 0, nowMs) : one);
    const own = inMemory.get(key);
    const merged = mergeEvidence(notLater(own ?? theirs), notLater(theirs), sourceLimits);
    const unstoredUses = Math.max(0, (own?.uses ?? 0) - (stored.get(key)?.uses ?? 0));
    inMemory.set(key, isOwn(key) ? { ...merged, uses: theirs.uses + unstoredUses } : merged);
    stored.set(key, theirs);
  };

  updates.listen('evidence_ended', async (_tx, secrets = []) => {
    drop((key) => secrets.some((secret) => key.endsWith(`,${secret}`)));
  });
  updates.listen('evidence', async (tx, keys) => {
    const found = await readEvidence(tx, vault, keys);
    if (keys === undefined) drop((key) => stored.has(key) && !found.has(key));
    const nowMs = detectGap();
    for (const [key, theirs] of found) merge(key, theirs, nowMs);
  });

  const restartPeriods = async (tx: Tx): Promise<void> => {
    const nowMs = detectGap();
    for (const [key, evidence] of inMemory)
      if (isOwn(key)) inMemory.set(key, { ...evidence, fromMs: nowMs, untilMs: nowMs });
    for (const [key, evidence] of await write(tx, [...inMemory.keys()].filter(isOwn))) stored.set(key, evidence);
  };
  replicas.onLoss(restartPeriods);
  const mayHaveLostUses = isCopy || replicas.hasReplaced;
  if (!replicas.isFirst && mayHaveLostUses) await transact(db, restartPeriods);

  return {
    watch(secret, version) {
      const evidence = watch(secret, version);
      const untilMs = Math.min(evidence.untilMs, ...replicas.others().map((other) => other.recordedUntilMs));
      return { ...evidence, untilMs };
    },

    note(secret, version, source) {
      inMemory.change(keyOf(REPLICA, secret, version), noteUse(watch(secret, version), source, sourceLimits));
    },

    report(host, { secret, version, recorder: reporter, session, count, sources, bornAtMs }, settings) {
      const key = keyOf(host, secret, version);
      const known = inMemory.get(key);
      // Ignore evidence from an earlier machine with this id, which was handed over when that machine departed.
      const before = known === undefined || known.untilMs < (bornAtMs ?? 0) ? null : known;
      const ownMs = clock.read().nowMs;
      // The clock of the replica that received the last report may be slightly ahead of this one. That must not look as
      // if the clock had been set back.
      const aheadMs = (before?.untilMs ?? 0) - ownMs;
      const nowMs = aheadMs > 0 && aheadMs <= limits.replicaCurrentMs ? ownMs + aheadMs : ownMs;
      const policy = { quietWindowMs: settings.quietWindowMs, reportedWithinMs: reportedWithinMs(settings) };
      const resumed = noteSession(before ?? startEvidence(reporter, nowMs, count), session, nowMs, policy);
      const counted = noteReport(resumed, { recorder: reporter, count }, nowMs, policy.reportedWithinMs);
      // Credit a new, unused machine with a whole quiet window, because no caller can have reached it before it
      // existed. The other hosts of its pool cover that part of the window.
      const isUnused = before === null && count === 0 && bornAtMs !== undefined && nowMs - bornAtMs <= FIRST_REPORT_MS;
      const fromMs = isUnused ? nowMs - settings.quietWindowMs : counted.fromMs;
      const evidence = noteSources({ ...counted, fromMs }, sources, sourceLimits);
      inMemory.set(key, evidence);
      const isSame =
        before?.recorder === reporter &&
        before.session === session &&
        before.count === count &&
        before.fromMs === evidence.fromMs;
      // Other replicas must see a recent report, even if the next one takes a whole interval.
      const sharedMs = isShared() ? policy.reportedWithinMs / limits.freshIntervals : Number.POSITIVE_INFINITY;
      const ageMs = nowMs - (stored.get(key)?.untilMs ?? 0);
      const isRecent = ageMs < Math.min(sharedMs, settings.quietWindowMs / WRITES_PER_WINDOW);
      if (!isSame || !isRecent || sources.length > 0) inMemory.change(key);
    },

    of: (host, secret, version) => inMemory.get(keyOf(host, secret, version)) ?? null,

    *uses() {
      for (const [key, { uses }] of inMemory) yield [key.slice(key.lastIndexOf(',') + 1), uses];
    },

    *records() {
      for (const [key, seen] of inMemory) {
        const [verifier = '', version, secret = ''] = key.split(',');
        yield { verifier, secret, version: Number(version), seen };
      }
    },

    async forget(tx, secret) {
      await tx.deleteFrom('evidence').where('secret', '=', secret).execute();
      await updates.announce(tx, 'evidence_ended', [secret]);
      drop((key) => key.endsWith(`,${secret}`));
    },

    tick: () => {
      detectGap();
      isTicking = true;
    },

    flush: createSharedRun(async () => {
      // Only other replicas read the hub's own evidence before its shutdown.
      const untilMs = isShared() ? detectGap() : 0;
      await inMemory.flush(store, (key) => isShared() || !isOwn(key));
      return untilMs;
    }),

    close: () =>
      transact(db, async (tx) => {
        await replicas.leave(tx);
        // A hub that could not start has nothing to write.
        if (continued === undefined && inMemory.size === 0) return;
        const nowMs = detectGap();
        for (const [key, evidence] of inMemory)
          if (isOwn(key)) inMemory.set(key, { ...evidence, recorder, untilMs: nowMs });
        await write(tx, inMemory.keys());
        await writeMeta(tx, vault, 'recorder', recorder);
        // The next start continues from this time.
        await clock.save(tx);
      }),
  };
}
