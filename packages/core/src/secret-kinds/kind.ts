/**
 * Everything in which one kind of secret differs from another. The engine asks the kind, and never which kind it is.
 * Each kind has a folder here, and `kinds.ts` lists them. The dashboard loads them too, so they import nothing of Node.
 */
import type { ErrorCode } from '../errors.ts';
import type { Caller } from '../rotation/evidence/callers.ts';
import type { Claim, Item, TokenEvidence, Unverified } from '../rotation/evidence/unverified-item.ts';
import type { Blocker } from '../rotation/model/blocker.ts';
import type { Participant } from '../rotation/model/participant.ts';
import type { Phase, Rotation } from '../rotation/model/phases.ts';
import type { Requirements } from '../rotation/requirements/check-requirements.ts';
import type { UseTerms } from '../uses/declaration.ts';

export interface SecretKind<Name extends string = string> {
  /** The `kind` in JSON output. */
  readonly name: Name;
  readonly words: Words;
  /** The fields that its declaration may have, besides `use` and `format`. A `lifetime` is then required. */
  readonly takes: readonly ('lifetime' | 'list' | 'expires')[];
  /** The operations that the hub refuses. A kind lacks one only for a reason in its nature. */
  readonly unsupported: Partial<Record<Capability, Unsupported>>;

  /** Who creates the next version. */
  readonly source: 'hub' | 'operator' | 'issuer' | 'nobody';
  /** Without a declared format, the hub generates its own tokens (`rcf`), or values like the present one (`keep`). */
  readonly defaultFormat: 'rcf' | 'keep';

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

  /** Programs send it in requests, so it has callers and a quiet window. */
  readonly isSent: boolean;
  /** A system outside the fleet checks it. So neither hub nor listeners accept it, and that system may keep its hash. */
  readonly isCheckedElsewhere: boolean;
  /** Stored data may need any version, so only an operator's command destroys one. */
  readonly keepsVersions: boolean;
  /** Data that a program has written can be read only with the same version, even if that version has leaked. */
  readonly locksData: boolean;
  /** Unverified items stop its rotations, even on a hub with `unverified: warn`. */
  readonly isAlwaysStrict: boolean;
}

interface Words {
  /** In lists of secrets, such as "signing key". */
  readonly label: string;
  /** Explains its use, where an operator chooses one. */
  readonly meaning: string;
  /** Follows its use in `secret show`. */
  readonly note?: string;
  /** Completes "the old version is accepted until". */
  readonly acceptedUntil: string;
  /** What a rotation waits for after the switch. `span` is `KindPlan.observeMs` in words. */
  wait(span: string): string;
}

export type Capability =
  | 'plan'
  | 'rotate'
  | 'rehearse'
  | 'schedule'
  | 'roll_back'
  | 'leak'
  | 'restore'
  | 'host_loss'
  | 'delete';

export interface Unsupported {
  readonly code: ErrorCode;
  readonly reason: string;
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
  readonly quietMs?: number;
  readonly assumedSigners?: string[];
  readonly reencrypts?: string[];
}

/**
 * Applies in observe and reverting. The hub stores what `next` returns, and forgets it when the phase starts again. Both
 * functions get the stored progress, so a restart of the hub neither shortens nor repeats the wait.
 */
export interface Ending {
  /** Returns `progress` itself if nothing changes. */
  next(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): EndingProgress | undefined;
  /** Returns what holds the phase, which replaces those fields of `view`. */
  judge(view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts): Holding;
}

export interface EndingProgress {
  /** Since when no process has written with the retiring version. */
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

export interface Holding {
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  readonly callersBehind: readonly Caller[];
}

/** A rotation as `requirements` and `findUnverified` have judged it. */
export interface EndingView extends Holding {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
}
