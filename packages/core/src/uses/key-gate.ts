/**
 * The one rule for taking an encryption key from a program, and for destroying one on the hub. Commands whose purpose is
 * that loss do not ask, because they are a person's word: docs/reference/key-gate.md lists them.
 */
import { isEndingPhase, type Phase, phases } from '../rotation/model/phases.ts';
import type { Reencryption } from '../run/reencryption.ts';

/** Whether stored data needs a secret. `likely`: it looks like a key, and has no declared use. */
export type DataNeed = 'declared' | 'likely' | 'none';

/** One program loses a version, at the end of a rotation or a rollback, or when it is connected. */
export interface ProgramLoss {
  readonly by: 'rotation' | 'connect';
  /** The result of its `--verify` without that version. */
  readonly proof?: Reencryption['state'] | undefined;
  /** A person has said that the program can do without it. */
  readonly isConfirmed?: boolean | undefined;
}

export type KeyLoss =
  | ProgramLoss
  /** All programs lose a version at a time that an operator has set, or that the hub sets for a compromised host. */
  | { readonly by: 'deadline' | 'compromise' }
  /** The last copy ends: on the hosts after a restore, or on the hub after a leak, after 30 days, or for a fleet file. */
  | { readonly by: 'overwrite' | 'leak' | 'retention' | 'prune' };

export function mayLoseKey(need: DataNeed, loss: KeyLoss): boolean {
  if (need === 'none') return true;
  switch (loss.by) {
    case 'rotation':
    case 'connect':
      return loss.proof === 'passed' || loss.isConfirmed === true;
    // The operator rotates it as a token, which it may be. The hub keeps the old version.
    case 'deadline':
      return need === 'likely';
    case 'compromise':
    case 'overwrite':
    case 'leak':
    case 'retention':
    case 'prune':
      return false;
  }
}

/**
 * Whether a change of phase would take a version of a declared key from programs, although the phase that ends has not
 * run their `--verify`. Even a version that no program was told to use needs that proof, because some frameworks encrypt
 * with the last key of a list.
 */
export function skipsKeyGate(need: DataNeed, before: Phase, after: Phase): boolean {
  const removesVersion = phases[after].verifierAccepts.length < phases[before].verifierAccepts.length;
  return need === 'declared' && removesVersion && !isEndingPhase({ phase: before });
}
