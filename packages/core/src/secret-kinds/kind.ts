/**
 * Defines the interface of a kind of secret, such as a shared token, a signing key or an encryption key. It contains
 * everything that differs between kinds, so the rotation engine calls these functions and never tests for a kind.
 *
 * Each kind has a folder here with its profile (plain data, listed in `profiles.ts`) and its rules (listed in
 * `kinds.ts`). The rules find blockers, which are problems that keep a rotation in its phase, and unverified items,
 * which are things that a phase depends on but Rollcall cannot observe. The retiring version is the one that the
 * rotation removes: the old version or, in a rollback, the new one.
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

/** The rules by which a secret of one kind rotates. */
export interface KindRules {
  /** Predicts the blockers and waiting times that `requirements` and `ending` would give a rotation started now. */
  plan(facts: PlanFacts): KindPlan;
  /**
   * Returns the error code with which the hub refuses to start a rotation that could never finish, or `undefined` if
   * the rotation may start. `rollcall rotation plan` shows the error too.
   */
  whyNotStart?(rotation: Rotation, participants: readonly Participant[], terms: UseTerms): ErrorCode | undefined;
  /** Returns the requirements for finishing each phase. Each unmet requirement becomes a blocker. */
  requirements(rotation: Rotation): Requirements<Participant>;
  /** The phases that require a scan of the hosts for copies of the secret. The hub requests scans in them. */
  readonly searchedIn: readonly Phase[];
  /**
   * Lists what `claim` depends on but Rollcall cannot observe. The claim is what finishing the phase asserts, such as
   * that the retiring version is unused. An operator must confirm each item.
   */
  findUnverified(claim: Claim, rotation: Pick<Rotation, 'secret' | 'excluded'>, evidence: TokenEvidence): Item[];
  /** An additional wait before the retiring version is disabled. Without it, `requirements` alone decide. */
  readonly ending?: Ending;
}

export interface PlanFacts {
  readonly participants: readonly Participant[];
  /** The blockers that are predicted if the secret is treated as a token that callers send. */
  readonly blockers: readonly Blocker[];
  readonly terms: UseTerms;
  /** The version in use. */
  readonly current: number;
  readonly quietWindowMs: number;
  readonly nowMs: number;
}

/** The predicted course of a rotation. `planAnswer` in the protocol package describes the optional fields. */
export interface KindPlan {
  readonly blockers: readonly Blocker[];
  /** How long the observe phase lasts. */
  readonly observeMs: number;
  /** The length of the quiet window, the time without any use that must follow the last old signature. */
  readonly quietMs?: number;
  readonly assumedSigners?: string[];
  readonly reencrypts?: string[];
}

/**
 * The additional wait of a kind, which applies in the phases `observe` and `reverting`.
 *
 * The hub stores the progress that `next` returns, and discards it when the phase starts again. Both functions receive
 * the stored progress, so a restart of the hub neither shortens nor repeats the wait.
 *
 * The view contains only the kind's own blockers. Blockers from hub replicas, host pools and the trust record are added
 * later, and block the phase in any case. A rotation's deadline finishes the phase whatever `judge` returns, so no
 * blocker should report a time after the deadline.
 */
export interface Ending {
  /**
   * Returns the new progress: `progress` itself if nothing changes, or `undefined` to restart the wait. Restart only
   * for a blocker that invalidates the wait. `scan_pending` and late reports recur in every healthy rotation, so a long
   * wait that restarted for them would never finish.
   */
  next(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): EndingProgress | undefined;
  /** Returns everything that still blocks the phase. The result replaces the corresponding fields of `view`. */
  judge(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): Unfinished;
}

export interface EndingProgress {
  /** When the wait began. For a key, no process has written with the retiring version since. */
  readonly sinceMs: number;
  /** The program that may re-encrypt its data now. Programs re-encrypt one at a time. */
  readonly turn?: { readonly host: string; readonly program: string };
  /** `HOST/SERVICE` of the services that have re-encrypted. They need not prove it again after a redeployment. */
  readonly passed?: readonly string[];
}

export interface EndingFacts {
  readonly terms: UseTerms;
  /** The longest time that a report from a host may take to reach the hub. */
  readonly reportedWithinMs: number;
  readonly nowMs: number;
}

/** Everything that keeps a phase from finishing. */
export interface Unfinished {
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  /** The callers that still send the retiring version. */
  readonly callersBehind: readonly Caller[];
}

/** A rotation and its participants, with the results of `requirements` and `findUnverified`. */
export interface EndingView extends Unfinished {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
}
