/**
 * Everything in which one kind of secret differs from another. The engine asks the kind, and never which kind it is.
 * Each kind has a folder here with its profile, which `profiles.ts` lists, and its rules, which `kinds.ts` lists.
 */

import type { ErrorCode } from '../errors.ts';
import type { Caller } from '../rotation/evidence/callers.ts';
import type { Claim, Item, TokenEvidence, Unverified } from '../rotation/evidence/unverified-item.ts';
import type { Blocker } from '../rotation/model/blocker.ts';
import type { Participant } from '../rotation/model/participant.ts';
import type { Phase, Rotation } from '../rotation/model/phases.ts';
import type { Requirements } from '../rotation/requirements/check-requirements.ts';
import type { UseTerms } from '../uses/declaration.ts';
import type { KindProfile } from './profile.ts';
import type { SecretKindName } from './profiles.ts';

export type SecretKind = KindProfile<SecretKindName> & KindRules;

/** How a rotation of the kind proceeds. */
export interface KindRules {
  /** Predicts what `requirements` and `ending` would make of a rotation that starts now. */
  plan(facts: PlanFacts): KindPlan;
  /** The error with which the hub refuses to start a rotation that could not end. `rotation plan` shows it too. */
  whyNotStart?(rotation: Rotation, participants: readonly Participant[], terms: UseTerms): ErrorCode | undefined;
  /** What must be proven before each phase ends. Whatever is missing is a blocker. */
  requirements(rotation: Rotation): Requirements<Participant>;
  /** The phases whose requirements include a search of the hosts for copies. The hub orders searches in them. */
  readonly searchedIn: readonly Phase[];
  /** What the claim of a phase depends on, but Rollcall cannot see. Each item waits for an operator. */
  findUnverified(claim: Claim, rotation: Pick<Rotation, 'secret' | 'excluded'>, evidence: TokenEvidence): Item[];
  /** A last wait before the retiring version ends. Without it, `requirements` alone decide. */
  readonly ending?: Ending;
}

export interface PlanFacts {
  readonly participants: readonly Participant[];
  /** What would block a secret that is sent. */
  readonly blockers: readonly Blocker[];
  readonly terms: UseTerms;
  /** The version in use. */
  readonly current: number;
  readonly quietWindowMs: number;
  readonly nowMs: number;
}

/** `planAnswer` in protocol describes the optional fields. */
export interface KindPlan {
  readonly blockers: readonly Blocker[];
  /** How long the observe phase lasts. */
  readonly observeMs: number;
  /** A quiet window that follows the last old signature. */
  readonly quietMs?: number;
  readonly assumedSigners?: string[];
  readonly reencrypts?: string[];
}

/**
 * Applies in observe and reverting. The hub stores what `next` returns, and forgets it when the phase starts again. Both
 * functions get the stored progress, so a restart of the hub neither shortens nor repeats the wait. The view has the
 * kind's own blockers. Those of replicas, pools and the trust record come later, and hold the phase in any case.
 * A deadline ends the phase whatever `judge` returns, so no blocker should name a later time.
 */
export interface Ending {
  /**
   * Returns `progress` itself if nothing changes, and `undefined` to start over. Start over only for a blocker that voids
   * the wait: `scan_pending` and late reports recur in every healthy rotation, so a long wait would never end.
   */
  next(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): EndingProgress | undefined;
  /** Returns what holds the phase, which replaces those fields of `view`. */
  judge(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): Unfinished;
}

export interface EndingProgress {
  /** When the wait began. For a key, no process has written with the retiring version since. */
  readonly sinceMs: number;
  /** The program that may re-encrypt now. */
  readonly turn?: { readonly host: string; readonly program: string };
  /** `HOST/SERVICE` of those that have re-encrypted. A new deployment of one need not prove that again. */
  readonly passed?: readonly string[];
}

export interface EndingFacts {
  readonly terms: UseTerms;
  /** The longest delay of a report. */
  readonly reportedWithinMs: number;
  readonly nowMs: number;
}

/** What keeps a phase from ending. */
export interface Unfinished {
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  readonly callersBehind: readonly Caller[];
}

/** A rotation as `requirements` and `findUnverified` have judged it. */
export interface EndingView extends Unfinished {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
}
