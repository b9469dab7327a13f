import type { Witness } from '@rollcall/core/liveness';
import type { UsedVersion } from '@rollcall/core/rotation';

/** What a replica remembers about a host's row in `liveness`, to decide when to write it. */
export interface StoredLiveness {
  /** A heartbeat has arrived since the last comparison with the row. */
  dirty: boolean;
  /** Unless the host is `dirty`, the row is correct until then. Whole monotonic seconds, which V8 stores inline. */
  settledUntilSeconds: number;
  /** The other replica that receives the host's heartbeats, according to the row. Unrelated to audit witnesses. */
  witness: Witness | null;
  /** The row says that this replica receives the host's heartbeats. */
  isWitnessedHere: boolean;
  /** `null` if the row is unknown or unusable. */
  stored: Summary | null;
  storedMonotonic: number;
  /** The refusal in the row, if it explains the host's silence; monotonic. */
  storedRefusal: number | null;
}

/** The values whose change other replicas must learn. An ordinary heartbeat changes none of them. */
export type Summary = readonly [skewMs: number | null, intervalMs: number, ...exact: unknown[]];

export interface UsedVersions {
  /** Counts the changes, so that replicas can tell which copy is newer. */
  readonly revision: number;
  readonly secrets: readonly UsedVersion[];
}
