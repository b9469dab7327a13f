/**
 * Defines a rotation and its phases. A rotation replaces the version `from` of a secret with the version `to`.
 * Verifiers (programs that check the secret) and callers (programs that send it) change in this order:
 *
 * 1. `planned`: an optional wait, for example for an issuer to create the new version.
 * 2. `accept`: verifiers begin to accept both versions.
 * 3. `switch`: callers move to the new version.
 * 4. `observe`: the hub waits until the old version is no longer used.
 * 5. `disable`: verifiers stop accepting the old version. The rotation is then `done`.
 *
 * A rollback reverses the order. In `reverting`, callers return to the old version. In `withdrawing`, verifiers stop
 * accepting the new version. The rotation is then `rolled_back`.
 */

export type Phase =
  | 'planned'
  | 'accept'
  | 'switch'
  | 'observe'
  | 'disable'
  | 'done'
  | 'reverting'
  | 'withdrawing'
  | 'rolled_back';

/** `old` is the version that the rotation replaces, `new` its new version. */
export type Side = 'old' | 'new';

export interface PhaseRow {
  /** The next phase; `null` if the rotation has ended. */
  readonly next: Phase | null;
  /** The phase in which a rollback from this phase starts, or `null` if there is none. */
  readonly rollback: Phase | null;
  /** What verifiers accept. */
  readonly verifierAccepts: readonly Side[];
  /** What a caller sends before and after it was switched. */
  readonly callerSends: { readonly before: Side; readonly after: Side };
  /** Whether callers are switched in this phase. */
  readonly switches: boolean;
}

const both: readonly Side[] = ['old', 'new'];
const stay = { before: 'old', after: 'old' } as const;
const mixed = { before: 'old', after: 'new' } as const;
const moved = { before: 'new', after: 'new' } as const;

export const phases: Readonly<Record<Phase, PhaseRow>> = {
  // Only while an issuer creates the new version, or callers return from the version of a superseded rotation.
  planned: { next: 'accept', rollback: null, verifierAccepts: ['old'], callerSends: stay, switches: false },
  accept: { next: 'switch', rollback: 'withdrawing', verifierAccepts: both, callerSends: stay, switches: false },
  switch: { next: 'observe', rollback: 'reverting', verifierAccepts: both, callerSends: mixed, switches: true },
  observe: { next: 'disable', rollback: 'reverting', verifierAccepts: both, callerSends: moved, switches: false },
  disable: { next: 'done', rollback: null, verifierAccepts: ['new'], callerSends: moved, switches: false },
  done: { next: null, rollback: null, verifierAccepts: ['new'], callerSends: moved, switches: false },
  // A rollback reverses the order: callers first, then verifiers.
  reverting: { next: 'withdrawing', rollback: null, verifierAccepts: both, callerSends: stay, switches: false },
  withdrawing: { next: 'rolled_back', rollback: null, verifierAccepts: ['old'], callerSends: stay, switches: false },
  rolled_back: { next: null, rollback: null, verifierAccepts: ['old'], callerSends: stay, switches: false },
};

/** Why the rotation runs. A `rehearsal` is a trial that rolls back and never reaches `disable` (see `rehearsal.ts`). */
export type RotationReason = 'planned' | 'leak' | 'rehearsal';

/**
 * Why a rotation is paused. The first form has a reason as text, from an operator or the hub. The second has the host
 * that refused its delivery, and the error code that it reported.
 */
export type PauseReason =
  | {
      readonly reason: string;
      /** Set if the hub paused the rotation because this verifier refused the new version. */
      readonly refusedBy?: string;
      /** Set if an operator's pause has replaced the hub's pause for this verifier. */
      readonly returnedFor?: string;
    }
  | { readonly host: string; readonly problem: string };

/** A running or ended rotation, as the database stores it. */
export interface Rotation {
  readonly id: string;
  /** `master`, or the name of a secret. */
  readonly secret: string;
  readonly from: number;
  readonly to: number;
  readonly phase: Phase;
  readonly reason: RotationReason;
  readonly startedAtMs: number;
  readonly phaseStartedAtMs: number;
  /** Participants that an operator excluded: the rotation does not wait for them. */
  readonly excluded: readonly string[];
  /** Why no more callers are switched; `null`: the rotation is not paused. */
  readonly pausedBecause: PauseReason | null;
  /** The first caller that switches; `null`: not chosen yet. */
  readonly canary: string | null;
  readonly terms: RotationTerms;
  /** Set if the version `to` does not exist: the rotation waits for it in `planned`, or was canceled in that phase. */
  readonly lacksValue?: true;
}

/** How far a rotation continues without an operator: not at all, until before `disable`, or to the end. */
export type Auto = 'off' | 'to_disable' | 'all';

export interface RotationTerms {
  readonly auto: Auto;
  /** How many callers switch at a time, or `GROWING_BATCH`. With a deadline, all switch together after the canary. */
  readonly batch: number;
  /** When the old version is refused even if it is still in use. If `null`, it is refused only once nothing blocks. */
  readonly deadlineMs: number | null;
}

/** Returns whether the rotation has not reached `done` or `rolled_back`. A paused rotation counts as running. */
export function isRunning(rotation: Rotation | Pick<Rotation, 'phase'>): boolean {
  return phases[rotation.phase].next !== null;
}

/**
 * Returns the verifier whose refusal made the hub pause the rotation and return all hosts to the old version, if any.
 */
export function refusingVerifier({ pausedBecause }: Pick<Rotation, 'pausedBecause'>): string | undefined {
  return pausedBecause !== null && 'reason' in pausedBecause ? pausedBecause.refusedBy : undefined;
}

/** Like `refusingVerifier`, but also returns the verifier if an operator has paused the rotation since. */
export function causeOfReturn({ pausedBecause: pause }: Pick<Rotation, 'pausedBecause'>): string | undefined {
  return pause !== null && 'reason' in pause ? (pause.refusedBy ?? pause.returnedFor) : undefined;
}

/** Returns whether the end of this phase takes the retiring version away from programs. */
export function isEndingPhase({ phase }: Pick<Rotation, 'phase'>): boolean {
  return phase === 'observe' || phase === 'reverting';
}
