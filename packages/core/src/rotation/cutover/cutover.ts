/**
 * A cutover moves all hosts of a secret to another version at the same moment (docs/reference/cutovers.md). It runs within
 * the phases `switch` and `reverting`. This file has its states, and what each means for assignments and restart slots.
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
   * Only the hosts with a set command have switched, or in a rollback returned. After a failed trial, that rollback keeps to
   * the budget. `hasFailedTrial` is absent if the switch has entered this step, also once a rollback continues it.
   */
  | { readonly name: 'setting'; readonly hasFailedTrial?: boolean }
  /** All hosts have switched, and restart. `confirmedAfterMs` is the time from the first change until the last restart began. */
  | { readonly name: 'switching'; readonly beganAtMs: number; readonly confirmedAfterMs?: number | undefined }
  /** Every program has loaded the new version, and the checks run again. */
  | { readonly name: 'verifying' }
  | { readonly name: 'verified' }
  /** All hosts have the old version again, and restart. In a rollback, any earlier step means that they have yet to return. */
  | { readonly name: 'returning' }
  | { readonly name: 'returned' };

export interface Cutover {
  /** The id of its rotation. */
  readonly rotation: string;
  readonly step: CutoverStep;
  /** Identifies the latest round of trial restarts. An earlier trial says nothing about later edits. */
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

/** Returns whether nothing has changed on any host yet, so that a pause or the allowed hours can still stop the cutover. */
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
 * Returns whether the agent must start a program that has exited during the rotation, on a host whose assignment sends `send`.
 * That includes a rollback that restarts programs within the budget, because the cutover has caused those exits too.
 */
export function startsExitedPrograms(rotation: Rotation, cutover: Cutover, send: number): boolean {
  const hasReturned = rotation.phase === 'reverting' && cutover.step.name === 'returned' && send === rotation.from;
  return hasReturned || findSlotRule(rotation, cutover, send) === 'together';
}

/**
 * Returns how the cutover changes the restart budget on a host whose assignment sends `send`.
 * `together`: its programs restart at once. `withheld`: they wait until the set commands have run.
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
