/** How often the agent writes a store again that someone else has reset. */
import type { Failure } from '../token-files/reload-program.ts';
import type { StoreRecord } from './store-record.ts';

/** So that the agent never competes with another writer for long. */
const REPAIRS_PER_HOUR = 3;
/** A cluster's manifests are applied many times a day, and new pods need the value. So its repairs only slow down. */
const WITH_CONSUMERS = { atOnce: 60, thenEveryMs: 10_000 } as const;
/** Longer than the usual pause of a controller that reverts drift. */
const RIVAL_MS = 900_000;
const HOUR_MS = 3_600_000;

/** A repair that seems to be in the future counts as made now, so a clock that was set back costs one hour at most. */
export function recentRepairs({ repairsAtMs = [] }: StoreRecord, nowMs: number): number[] {
  return repairsAtMs.map((atMs) => Math.min(atMs, nowMs)).filter((atMs) => nowMs - atMs < HOUR_MS);
}

export function mayRepair(record: StoreRecord, nowMs: number): boolean {
  const recent = recentRepairs(record, nowMs);
  if (record.histories === undefined) return recent.length < REPAIRS_PER_HOUR;
  return recent.length < WITH_CONSUMERS.atOnce || recent.every((atMs) => nowMs - atMs >= WITH_CONSUMERS.thenEveryMs);
}

export function describeRepairs({ histories, otherWriter = 'someone else' }: StoreRecord): string {
  return histories === undefined
    ? `repaired ${REPAIRS_PER_HOUR} times within an hour`
    : `${otherWriter} keeps resetting it; stop that tool from changing the keys, or set webhook.enabled in Rollcall's chart`;
}

/** A writer that keeps bringing the earlier version back does no harm while that is accepted, so the rotation must wait. */
export function findRival(record: StoreRecord, nowMs: number): Failure | undefined {
  const repairs = recentRepairs(record, nowMs).filter((atMs) => atMs > (record.switchedAtMs ?? nowMs));
  const isRival = repairs.length >= REPAIRS_PER_HOUR && repairs.some((atMs) => nowMs - atMs < RIVAL_MS);
  return isRival ? { problem: 'store_reverted', cause: describeRepairs(record) } : undefined;
}
