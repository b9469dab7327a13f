/**
 * Checks that a service reports all of its usage. Every probe request that the service accepted must appear in its
 * reports. If only some do, the service is sampling, or only some of its instances report.
 */
import { limits } from '@rollcall/core/limits';

export interface ReportingProof {
  /** Starts a probe. `expected` is the number of requests that the service should accept. */
  begin(expected: number): void;
  accepted(): void;
  /** Records probe requests that appeared in the reported usage. */
  seen(count: number): void;
  /** Whether requests of a probe are overdue in the reported usage. */
  isIncomplete(): boolean;
  /** Returns `undefined` while it is too early to tell. */
  isReporting(): boolean | undefined;
  /** Unlike `isReporting`, relies on no earlier probe. */
  hasSeenLastProbe(): boolean;
}

/** Allows for a library that retries a report, and for a log that the proxy has just rotated. */
const OVERDUE_MS = 15_000;

/** `now` must be monotonic. */
export function createReportingProof(now: () => number): ReportingProof {
  const startedAtMs = now();
  let expected = 0;
  let accepted = 0;
  let seen = 0;
  let provenAtMs: number | undefined;
  let begunAtMs = startedAtMs;
  let missingSinceMs: number | undefined;
  const judge = () => {
    missingSinceMs = seen >= accepted ? undefined : (missingSinceMs ?? now());
    if (expected > 0 && accepted >= expected && seen >= accepted) provenAtMs = now();
  };
  return {
    begin: (count) => {
      // A service that refuses the new version still reports. Withholding its callers would look like a pause in their calls.
      if (provenAtMs !== undefined && accepted > 0 && seen >= accepted && begunAtMs - provenAtMs <= limits.usageProofMs)
        provenAtMs = Math.max(provenAtMs, begunAtMs);
      [expected, accepted, seen, begunAtMs] = [count, 0, 0, now()];
    },
    accepted: () => {
      accepted += 1;
      judge();
    },
    seen: (count) => {
      seen += count;
      judge();
    },
    isIncomplete: () => missingSinceMs !== undefined && now() - missingSinceMs > OVERDUE_MS,
    hasSeenLastProbe: () => accepted > 0 && seen >= accepted,
    isReporting: () => {
      if (now() - (provenAtMs ?? startedAtMs) > limits.usageProofMs) return false;
      return provenAtMs === undefined ? undefined : true;
    },
  };
}
