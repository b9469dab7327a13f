/**
 * The key gate: the single rule that decides whether a version of an encryption key may be removed from a program or
 * destroyed on the hub. Data that was encrypted with a lost version is unreadable.
 *
 * Commands whose very purpose is to remove a version do not consult this rule, because running them is the operator's
 * explicit confirmation. docs/reference/key-gate.md lists them.
 */
import { isEndingPhase, type Phase, phases } from '../rotation/model/phases.ts';
import type { Reencryption } from '../run/reencryption.ts';

/**
 * Whether stored data depends on a secret. `declared` means that it was declared as an encryption key. `likely` means
 * that it has no declared use, but looks like a key.
 */
export type DataNeed = 'declared' | 'likely' | 'none';

/** The removal of a version from one program, as a rotation or rollback finishes, or when the program is connected. */
export interface ProgramLoss {
  readonly by: 'rotation' | 'connect';
  /** The result of running the program's `--verify` command without that version. */
  readonly proof?: Reencryption['state'] | undefined;
  /** Whether an operator has confirmed that the program does not need the version. */
  readonly isConfirmed?: boolean | undefined;
}

/** An event that would remove a version. */
export type KeyLoss =
  | ProgramLoss
  /** All programs lose a version at a time that an operator has set, or that the hub sets for a compromised host. */
  | { readonly by: 'deadline' | 'compromise' }
  /**
   * The last copy is deleted: on the hosts after the hub was restored from a backup (`overwrite`), or on the hub after
   * a leak (`leak`), after 30 days (`retention`), or when a fleet file is applied (`prune`).
   */
  | { readonly by: 'overwrite' | 'leak' | 'retention' | 'prune' };

/**
 * Returns whether the version may be removed. That is always allowed if no data depends on the secret. Otherwise:
 *
 * - One program may lose a version if its `--verify` has passed, or if an operator has confirmed the removal.
 * - A deadline may remove a version of a likely key, but not of a declared key.
 * - No other event may remove a version.
 */
export function mayLoseKey(need: DataNeed, loss: KeyLoss): boolean {
  if (need === 'none') return true;
  switch (loss.by) {
    case 'rotation':
    case 'connect':
      return loss.proof === 'passed' || loss.isConfirmed === true;
    // The operator is rotating a likely key as a token, which it may well be. The hub still stores the old version.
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
 * Returns whether a change of phase would remove a version of a declared key from programs without proof, because the
 * phase `before` does not run their `--verify` commands. Even a version that no program was told to use needs that
 * proof, because some frameworks encrypt with the last key of a list.
 */
export function skipsKeyGate(need: DataNeed, before: Phase, after: Phase): boolean {
  const removesVersion = phases[after].verifierAccepts.length < phases[before].verifierAccepts.length;
  return need === 'declared' && removesVersion && !isEndingPhase({ phase: before });
}
