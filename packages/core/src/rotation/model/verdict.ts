/** Decides whether a phase is proven safe to end. The hub, the command line and the dashboard all show this result. */
import { clearsByItself } from './blocker.ts';

/** `waiting` needs only time, and `blocked` needs a fix. `unverified`: Rollcall cannot tell. */
export type Verdict = 'proven' | 'waiting' | 'blocked' | 'unverified';

interface Coded {
  readonly code: string;
  readonly problem?: string;
  /** The hub's judgment, in a row of its response. */
  readonly verdict?: string;
}

export interface Judgment<B, U> {
  readonly verdict: Verdict;
  readonly blocked: readonly B[];
  readonly waiting: readonly B[];
  readonly unverified: readonly U[];
  /** Unverified items that an operator has accepted. They stop nothing, but they are no proof either. */
  readonly accepted: readonly U[];
}

/** A program refuses callers since its restart. Unlike other unverified items, this needs a person before the phase could end. */
export function isOpenDrop({ code, accepted }: { readonly code: string; readonly accepted?: unknown }): boolean {
  return code === 'callers_dropped' && accepted === undefined;
}

/** Takes the hub's own lists, or those in its response. */
export function judgePhase<B extends Coded, U extends Coded & { readonly accepted?: unknown }>(phase: {
  readonly blockers: readonly B[];
  readonly unverified?: readonly U[] | undefined;
}): Judgment<B, U> {
  const { blockers, unverified: items = [] } = phase;
  const blocked = blockers.filter(needsFix);
  const waiting = blockers.filter((blocker) => !needsFix(blocker));
  const unblocked = items.length > 0 ? 'unverified' : 'proven';
  const unfinished = items.some(isOpenDrop) ? 'blocked' : 'waiting';
  return {
    verdict: blocked.length > 0 ? 'blocked' : waiting.length > 0 ? unfinished : unblocked,
    blocked,
    waiting,
    unverified: items.filter(({ accepted }) => accepted === undefined),
    accepted: items.filter(({ accepted }) => accepted !== undefined),
  };
}

/** What happens next in a running rotation. The schema of `RotationStatus` describes each value. */
export type Outlook =
  | 'paused'
  | 'blocked'
  | 'held'
  | 'waiting'
  | 'automatic'
  | 'awaiting'
  | 'unverified'
  | 'publishing'
  | 'ready';

export function findOutlook(status: {
  readonly rotation: { readonly reason: string; readonly pausedBecause: object | null };
  readonly blockers: readonly Coded[];
  readonly unverified?: readonly (Coded & { readonly accepted?: unknown; readonly until?: string })[] | undefined;
  readonly advancesAutomatically?: boolean;
  readonly policy?: { readonly heldUntil?: string };
}): Outlook {
  const { verdict, unverified, accepted } = judgePhase(status);
  if (status.rotation.pausedBecause !== null) return 'paused';
  if (verdict === 'blocked') return 'blocked';
  if (status.policy?.heldUntil !== undefined) return 'held';
  if (verdict === 'waiting') return 'waiting';
  if (status.advancesAutomatically === true || status.rotation.reason === 'rehearsal') return 'automatic';
  if (unverified.some(({ code, until }) => !code.startsWith('caller_') || until === undefined)) return 'unverified';
  if (unverified.length > 0) return 'awaiting';
  return accepted.some(({ code }) => code === 'jwt_key_recent') ? 'publishing' : 'ready';
}

/** Repeats the hub's judgment if there is one. Otherwise a reported error needs a fix, and so does an unknown code. */
export function needsFix({ code, problem, verdict }: Coded): boolean {
  if (verdict !== undefined) return verdict !== 'waiting';
  return !clearsByItself.has(code) || (problem !== undefined && !inProgress.has(problem));
}

/** States of a token file that the agent is still updating. */
const inProgress: ReadonlySet<string> = new Set([
  'unwritten',
  'unreloaded',
  'rollout_unfinished',
  'pods_updating',
  'jobs_running',
  'run_process_running',
]);
