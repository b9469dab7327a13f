/** How old a secret is, and whether its policy allows that. */
import { isRunning, type Rotation } from '../rotation/model/phases.ts';

export interface AgeFacts {
  /** As stored: a token's old version stays `current` until its rotation is done, so a rollback changes no age. */
  readonly versions: readonly { readonly state: string; readonly createdAtMs: number }[];
  /** The newest rotation or rehearsal. */
  readonly rotation?: Rotation | undefined;
  /** The policy's `every`. */
  readonly periodMs?: number | undefined;
  /** Whether the calendar calls the scheduled rotation overdue. */
  readonly isRunLate?: boolean | undefined;
}

export interface SecretAge {
  /** When the hub stored the current version. An imported value is older by an unknown time. */
  readonly sinceMs: number;
  readonly ageMs: number;
  readonly isOverdue: boolean;
}

const ROLLING_BACK: readonly Rotation['phase'][] = ['reverting', 'withdrawing'];

/** Returns `undefined` if no current version is known. */
export function evaluateAge(facts: AgeFacts, nowMs: number): SecretAge | undefined {
  const { versions, rotation, periodMs = Infinity, isRunLate = false } = facts;
  const sinceMs = versions.find(({ state }) => state === 'current')?.createdAtMs;
  if (sinceMs === undefined) return undefined;
  const ageMs = Math.max(0, nowMs - sinceMs);
  // A rotation starts when the period ends, so even a punctual one replaces a version that is older than the period.
  const isBeingReplaced =
    rotation !== undefined &&
    isRunning(rotation) &&
    rotation.reason !== 'rehearsal' &&
    !ROLLING_BACK.includes(rotation.phase);
  return { sinceMs, ageMs, isOverdue: isRunLate || (ageMs > periodMs && !isBeingReplaced) };
}
