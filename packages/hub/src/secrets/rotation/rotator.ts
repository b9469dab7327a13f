/**
 * Defines the interface between the rotation engine (`operations/rotate/rotation.ts`) and the subject that it rotates.
 * A rotator observes and stores what the engine needs for one subject: a stored secret, the master key, the certificate
 * authority or an auth method. All kinds of secrets share one rotator, and differ only in the rules of core's
 * `secret-kinds`.
 *
 * A view is a snapshot of a rotation and its evidence. A participant is a host, or a caller without an agent. An
 * assignment tells a host which versions to accept and which to send.
 */
import {
  type Auto,
  type Batch,
  type Blocker,
  isExcluded,
  type Rotation,
  type RotationReason,
  type Unverified,
} from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import type { Actor, AuditEntry } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';

export type AuditDetails = NonNullable<AuditEntry['details']>;

/** A function that stores a decision. It must run in the transaction in which the decision was made. */
export type Step = () => Promise<void>;

export interface StartInput {
  readonly secret: string;
  readonly reason: RotationReason;
  readonly exclude: readonly string[];
  /**
   * The time at which the hub rejects the old version even if it is still in use. `null` means no deadline, except for
   * the master key, where the grace period then applies.
   */
  readonly deadlineMs: number | null;
  readonly auto?: Auto;
  /** How many callers switch at a time. */
  readonly batch?: number;
  /** Shared tokens only: start even if hosts have newer versions than the hub, as can happen after a restore. */
  readonly overwrite?: boolean;
  /** Shared tokens only: the new version, if an operator has created it. */
  readonly value?: string | undefined;
  /** The expiry date of `value`. */
  readonly expires?: string | undefined;
  /** Authority only: the new intermediate and its root, in PEM. */
  readonly chain?: string;
}

export interface RollbackInput {
  /** The reason that the operator gave. */
  readonly because: string;
  readonly actor: Actor;
  /** Roll back even if hosts have newer versions than the hub, or if the old version has probably stopped working. */
  readonly overwrite: boolean;
}

export interface DeadlineInput {
  readonly untilMs: number;
  readonly exclude: readonly string[];
}

/** The rotation to store, and details for its audit record. */
export interface RotationChange {
  readonly rotation: Rotation;
  readonly details: AuditDetails;
  /** The id of the rotation that a new one replaces. */
  readonly supersedes?: string | null;
}

/** A rotation and the observations needed to advance it. */
export interface ObservedRotation {
  readonly rotation: Rotation;
  /** What prevents the phase from finishing. The phase can finish when this list is empty. */
  readonly blockers: readonly Blocker[];
  /** What the phase depends on, but the hub cannot see. Only shared tokens and the authority have such items. */
  readonly unverified?: readonly Unverified[];
}

/** For `rotation plan`: the hosts that a rotation would wait for, and what would block it. */
export interface Prediction {
  readonly hosts: readonly { readonly id: string; readonly fresh?: boolean }[];
  readonly blockers: readonly Blocker[];
}

export type RotationProgress = Pick<
  RotationStatus,
  'progress' | 'issuer' | 'oldUses' | 'callersBehind' | 'refusedCallers' | 'asleep' | 'assumedSenders'
>;

export interface Rotator<View extends ObservedRotation = ObservedRotation> {
  /**
   * Runs the checks of `start`, except those of `value` and `chain`, and returns the rotation that would start. Changes
   * nothing. `latest` is the subject's newest rotation, or `null` if it has none.
   */
  check(hub: Using<'evidence'>, db: Db, latest: Rotation | null, input: StartInput): Promise<Rotation>;
  /** Stores a new rotation, and the encrypted new version unless an issuer must create that first. */
  start(hub: Using<'evidence' | 'keys'>, tx: Tx, latest: Rotation | null, input: StartInput): Promise<RotationChange>;
  /** Whether an operator may supply the new version, as `StartInput.value`. */
  readonly takesValue?: true;
  /** Hooks for a rotation that starts without its new version, and waits in `planned` until an issuer creates it. */
  readonly awaitedValue?: {
    /** Requests the new version. Called in the transaction that starts such a rotation. */
    request(hub: Using<'evidence'>, tx: Tx, input: StartInput, actor: Actor): Promise<void>;
    /**
     * Returns a step that is due while the rotation waits, if any. Only enforcing the deadline has priority over it.
     */
    findStep(hub: Using<'evidence'>, tx: Tx, view: View): Promise<Step | undefined>;
    /** Wakes the issuer. Called after each committed step, while the new version is still missing. */
    remind(hub: Using<'wakeups'>, secret: string): Promise<void>;
  };
  /**
   * Collects evidence over the network. Verifiers may be slow, so never call this in a transaction or from
   * `stepRotation`.
   */
  observe(hub: Using<'evidence'>, rotation: Rotation, signal: AbortSignal): Promise<void>;
  /** Does what `observe` would do if that needs neither the network nor the database, and returns whether it did. */
  observeIfIdle?(hub: Using<'evidence'>, rotation: Rotation, verifiers: readonly { readonly name: string }[]): boolean;
  /** Returns whether this replica's own listener has passed this phase's probe. Absent if there is no such probe. */
  hasPassedOwnProbe?(hub: Using<'evidence'>, rotation: Rotation): boolean;
  /** Returns the rotation with its current evidence and blockers. For the effect of `db`, see `Registry.visitAll`. */
  view(hub: Using<'evidence' | 'replicas'>, db: Db, rotation: Rotation): Promise<View>;
  /** For `rotation status`: how many participants have switched, and who still uses the old version. */
  describeProgress(view: View, hub: Using<'evidence'>): RotationProgress;
  /** Returns the reason to force the disable phase even though hosts may still use the old version, or `null`. */
  whyDisableNow(view: View, nowMs: number): string | null;
  /** Returns a due step that only this rotator has, such as returning hosts to the old version, or `undefined`. */
  findOwnStep?(hub: Using<'evidence'>, tx: Tx, view: View): Promise<Step | undefined>;
  /** Decides which participants to switch next, if any, or whether to pause or resume the rotation instead. */
  planBatch(view: View, nowMs: number, heartbeatMs: number): Batch;
  /** Whether the next phase starts without an operator. */
  continuesAutomatically(view: View): boolean;
  /** Tells these participants to send the new version. */
  switchParticipants(hub: Using<'evidence'>, tx: Tx, view: View, participants: readonly string[]): Promise<void>;
  /**
   * Issues the assignments of the new phase `after`, which is already stored, and destroys what the rotation no longer
   * needs.
   */
  enter(hub: Using<'evidence'>, tx: Tx, view: View, after: Rotation): Promise<void>;
  /** Starts the rotation that follows `ended`, if any. Called in the transaction that advances `ended` to its end. */
  startNext?(hub: Using<'evidence'>, tx: Tx, view: View, ended: Rotation): Promise<void>;
  /** Begins the rollback of a running rotation, if that takes more than a change of phase. */
  rollBack?(hub: Using<'evidence'>, tx: Tx, view: View, input: RollbackInput): Promise<void>;
  /**
   * Issues a new revision to each active host whose assignment does not match the current phase, for example because
   * its database row was restored. Returns whether there was such a host. With `isDryRun`, writes nothing.
   */
  reissue(hub: Using<'evidence'>, tx: Tx, view: View, options?: { readonly isDryRun: boolean }): Promise<boolean>;
  /** Returns the time at which the hub rejects the old version even if it is still in use, or `null` for never. */
  deadline(view: View): number | null;
  /** The non-excluded hosts that would be locked out if the deadline passed now. */
  hostsBehind(view: View): readonly string[];
  /** The hosts for which the rotation does not wait, although nobody has excluded them. */
  hostsAsleep?(view: View): readonly string[];
  /** Returns the names of the participants that an operator can exclude. */
  participants(view: View): readonly string[];
  /** Moves the deadline to an earlier time. Throws if that would lock out a host that is not excluded. */
  decideDeadline(hub: Using<'evidence'>, view: View, input: DeadlineInput): RotationChange;
}

/**
 * Returns the participants that are not excluded from the rotation. Progress counts only these, and the status lists
 * the excluded ones by name.
 */
export function withoutExcluded<T extends { readonly id: string }>(all: readonly T[], rotation: Rotation): T[] {
  const excluded = new Set(rotation.excluded);
  return all.filter(({ id }) => !isExcluded(id, excluded));
}
