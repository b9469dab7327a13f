/**
 * Defines the steps of a cutover, and what each step means for hosts. A cutover moves all hosts of a secret to another
 * version at the same moment, for servers that accept only one value (docs/reference/cutovers.md). It briefly
 * interrupts their callers.
 *
 * In the phase `switch`, the steps are `testing`, `preparing`, `setting`, `switching`, `verifying` and `verified`. A
 * rollback, in the phase `reverting`, ends with `setting`, `returning` and `returned`. A "set command" changes the
 * value that a server stores. The "restart budget" limits how many instances of a service may be down at once.
 */
import type { KindProfile } from '../../secret-kinds/profile.ts';
import type { Blocker } from '../model/blocker.ts';
import type { Rotation } from '../model/phases.ts';

/** A program that must restart with its present version, to show that its service can still start. */
export interface TrialRestart {
  readonly host: string;
  readonly program: string;
}

export type CutoverStep =
  /** If a service has several instances, one of them restarts with its present version. */
  | { readonly name: 'testing'; readonly trials: readonly TrialRestart[] }
  /** Every host confirms again that it is online, can write its files, and passes its checks. */
  | { readonly name: 'preparing' }
  /**
   * Only the hosts with a set command have switched (or, in a rollback, returned to the old version). If
   * `hasFailedTrial` is true, the rollback's trial restart failed, and programs restart within the budget. The field is
   * absent if the forward switch entered this step, even once a rollback continues from it.
   */
  | { readonly name: 'setting'; readonly hasFailedTrial?: boolean }
  /**
   * All hosts have switched, and their programs restart. `confirmedAfterMs` is the time from the first change until the
   * last restart began.
   */
  | { readonly name: 'switching'; readonly beganAtMs: number; readonly confirmedAfterMs?: number | undefined }
  /** Every program has loaded the new version, and the checks run again. */
  | { readonly name: 'verifying' }
  | { readonly name: 'verified' }
  /**
   * All hosts have the old version again, and their programs restart. In a rollback, any earlier step means that the
   * hosts have not returned yet.
   */
  | { readonly name: 'returning' }
  | { readonly name: 'returned' };

export interface Cutover {
  /** The id of its rotation. */
  readonly rotation: string;
  readonly step: CutoverStep;
  /**
   * Identifies the latest round of trial restarts. Earlier trials do not count, as files may have been edited since.
   */
  readonly trialId: string;
  /** When the step began. */
  readonly sinceMs: number;
  /** The time from the first change until the slowest program was ready, once that is known. */
  readonly interruptionMs?: number | undefined;
  /** Why the hub has rolled the cutover back. */
  readonly failure?: Blocker | undefined;
}

/** Returns whether the policy `--switch together` can apply to this kind of secret. */
export function allowsCutover({
  isSent,
  isCheckedElsewhere,
}: Pick<KindProfile, 'isSent' | 'isCheckedElsewhere'>): boolean {
  return isSent && !isCheckedElsewhere;
}

/** Returns whether no host has changed yet, so that a pause or the allowed hours can still delay the cutover. */
export function isPreparation({ name }: CutoverStep): boolean {
  return name === 'testing' || name === 'preparing';
}

/** Returns whether the switch has reached all hosts, so that a host which joins now must start with the new version. */
export function hasSwitchedAll({ step }: Cutover): boolean {
  return step.name === 'switching' || step.name === 'verifying' || step.name === 'verified';
}

/** Returns whether a rollback keeps hosts on the new version, because the set commands must run first. */
export function awaitsReturn({ phase }: Pick<Rotation, 'phase'>, { step }: Cutover): boolean {
  return phase === 'reverting' && step.name !== 'returning' && step.name !== 'returned';
}

/**
 * Returns whether the agent must start programs that have exited during the rotation. `send` is the version that the
 * host is assigned to send. This also applies in a rollback that restarts programs within the budget, because the
 * cutover has caused those exits too.
 */
export function startsExitedPrograms(rotation: Rotation, cutover: Cutover, send: number): boolean {
  const hasReturned = rotation.phase === 'reverting' && cutover.step.name === 'returned' && send === rotation.from;
  return hasReturned || findSlotRule(rotation, cutover, send) === 'together';
}

/**
 * Returns how the cutover overrides the restart budget on a host that is assigned to send the version `send`. With
 * `together`, the host's programs restart at once. With `withheld`, they wait until the set commands have run. With
 * `undefined`, the normal budget applies.
 */
export function findSlotRule(rotation: Rotation, cutover: Cutover, send: number): 'together' | 'withheld' | undefined {
  const { phase, from, to } = rotation;
  const { step } = cutover;
  const { name } = step;
  if (phase === 'switch' && send === to)
    return name === 'setting' ? 'withheld' : name === 'switching' ? 'together' : undefined;
  if (phase !== 'reverting' || name === 'returned') return undefined;
  // The server may never have accepted the new version, so a host that has yet to return must not restart with it.
  const hasNeverLeftSetting = step.name === 'setting' && step.hasFailedTrial === undefined;
  if (send !== from) return hasNeverLeftSetting ? 'withheld' : undefined;
  return name === 'returning' ? 'together' : 'withheld';
}
