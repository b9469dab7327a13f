/** Everything from which the next step of a connected unit follows. */
import type { FrontStatus, Observation } from '../engine/observation.ts';
import type { UnitFacts, UnitFile } from './unit-facts.ts';

/** What a driver reports about a connected unit or a Compose service. */
export interface UnitObservation extends Observation {
  readonly facts: UnitFacts;
}

/** A front that checks a secret also reports which version its server accepts. */
export interface ProbingFront extends FrontStatus {
  readonly secret?: string | undefined;
  readonly version?: number | undefined;
  /** The server has accepted `version`, and rejected every other. */
  readonly isProven?: boolean;
}

export interface UnitInput extends UnitObservation {
  readonly front?: ProbingFront | undefined;
  /** Read before `facts`. */
  readonly files: readonly UnitFile[];
  /** The hub has granted the unit its restart slot. */
  readonly hasTurn: boolean;
  /** The ids of the trial restarts that the hub wants now. */
  readonly trials?: readonly string[] | undefined;
  /** It has a front, which does not answer. */
  readonly lacksFront?: boolean;
  /** The units that share a file with this one, and have failed. */
  readonly peers: readonly FailedPeer[];
  readonly startTimeoutMs: number;
  /** It has a drain command. */
  readonly drains?: boolean;
}

export interface FailedPeer {
  /** Its rollback is still changing the files. */
  readonly isRestoringFiles: boolean;
}
