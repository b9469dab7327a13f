/** Tells jobs from daemons among the processes of one token file. */
import type { Claim } from './claims.ts';

/** A process that runs for longer may be a daemon without `--restart`. */
const LONGEST_JOB_MS = 60_000;

/** By process id, when each holder was first seen. Without `before`, it may have run for any time. */
export function dateHolders(
  before: ReadonlyMap<number, number> | undefined,
  claims: readonly Claim[],
  nowMs: number,
): ReadonlyMap<number, number> {
  const holders = claims.filter(({ kind }) => kind === 'holds');
  return new Map(holders.map(({ id }) => [id, before === undefined ? -Infinity : (before.get(id) ?? nowMs)]));
}

export function hasOnlyJobs(holders: ReadonlyMap<number, number>, claims: readonly Claim[], nowMs: number): boolean {
  const isYoung = (sinceMs: number): boolean => nowMs - sinceMs < LONGEST_JOB_MS;
  return !claims.some(({ kind }) => kind === 'restarts') && [...holders.values()].every(isYoung);
}
