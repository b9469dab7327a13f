import type { Participant } from './participant.ts';
import type { RegisteredHost } from './registry.ts';

/**
 * The inputs that decide whether a phase can end. `hosts` must contain the whole registry, and `replicas` all running
 * replicas.
 */
export interface Observations {
  readonly hosts: readonly RegisteredHost[];
  /** For a shared token: everyone who verifies or sends it. */
  readonly participants: readonly Participant[];
  readonly replicas: readonly ReplicaObservation[];
  /** When the hub refuses the old version; `null`, 0 or unreadable: it refuses it already. */
  readonly verifyUntilMs: number | null;
}

export interface ReplicaObservation {
  readonly id: string;
  /** The versions that it accepts. */
  readonly holds: readonly number[];
  readonly sinceMs: number;
}

export interface EvidencePolicy {
  /** For shared tokens: how long the retiring version must be unused. The master key has no quiet window. */
  readonly quietWindowMs: number;
  /** The maximum age of the last report of a verifier. */
  readonly reportedWithinMs: number;
  /** Callers whose uses of the retiring version need no fix, by `callerKey`. Those uses still restart the quiet window. */
  readonly excused?: ReadonlySet<string> | undefined;
}
