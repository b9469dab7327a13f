/**
 * Decides whether a phase of a rotation is proven safe to end, from its blockers and its unverified items (things that
 * Rollcall cannot observe). The hub, the command line and the dashboard all show this result.
 */
import { clearsByItself } from './blocker.ts';

/**
 * `proven`: the phase can end safely. `waiting`: it needs only time. `blocked`: it needs a fix. `unverified`: nothing
 * blocks it, but it depends on something that Rollcall cannot observe.
 */
export type Verdict = 'proven' | 'waiting' | 'blocked' | 'unverified';

interface Coded {
  readonly code: string;
  readonly problem?: string;
  /** The hub's own verdict on this blocker. It is present if the blocker comes from the hub's response. */
  readonly verdict?: string;
}

export interface Judgment<B, U> {
  readonly verdict: Verdict;
  readonly blocked: readonly B[];
  readonly waiting: readonly B[];
  readonly unverified: readonly U[];
  /** Unverified items that are accepted. They do not stop the rotation, but they keep the phase from being `proven`. */
  readonly accepted: readonly U[];
}

/**
 * Returns whether the item is an unaccepted `callers_dropped`: a program has been refusing callers since its restart.
 * Unlike other unverified items, it needs an operator immediately, and not only when the phase could otherwise end.
 */
export function isOpenDrop({ code, accepted }: { readonly code: string; readonly accepted?: unknown }): boolean {
  return code === 'callers_dropped' && accepted === undefined;
}

/**
 * Returns the verdict on a phase, with its blockers and unverified items sorted into groups. It accepts either the
 * hub's internal lists or those in the hub's response.
 */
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

/** What happens next in a running rotation. `findOutlook` describes each value. */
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

/**
 * Returns what happens next in a running rotation. The first of these that applies wins:
 * - `paused`: the rotation is paused.
 * - `blocked`: something needs a fix.
 * - `held`: the allowed hours delay the next step.
 * - `waiting`: the blockers need only time.
 * - `automatic`: the hub is about to advance by itself.
 * - `unverified`: an operator must confirm an unverified item.
 * - `awaiting`: the only unaccepted items are callers that the hub waits for until a known time.
 * - `publishing`: an accepted item says that a JWT key was published only recently (`jwt_key_recent`).
 * - `ready`: an operator can advance the rotation.
 */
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

/**
 * Returns whether a blocker needs a fix, as opposed to only time. It uses the hub's verdict if the blocker has one.
 * Otherwise a blocker needs a fix if its code is not in `clearsByItself`, which includes unknown codes, or if it
 * reports an error.
 */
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
