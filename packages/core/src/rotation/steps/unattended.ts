/** Rotations that nobody watches: when one needs a person. */

import type { Unverified } from '../evidence/unverified.ts';
import type { Blocker } from '../model/blocker.ts';
import { type Rotation, refusingVerifier } from '../model/phases.ts';
import { isOpenDrop, judgePhase } from '../model/verdict.ts';

export interface Attention {
  readonly reason: 'paused' | 'blocked' | 'unverified' | 'ready';
  readonly items: readonly { readonly who: string; readonly code: string }[];
}

/** Returns `null` if time alone moves the rotation on, or if an operator has paused it. */
export function findAttention(
  view: {
    readonly rotation: Rotation;
    readonly blockers: readonly Blocker[];
    readonly unverified?: readonly Unverified[] | undefined;
    /** The next step waits only for the allowed hours. */
    readonly heldUntilMs?: number | undefined;
  },
  continuesAutomatically: boolean,
): Attention | null {
  const { pausedBecause: pause } = view.rotation;
  const who = refusingVerifier(view.rotation);
  if (who !== undefined) return { reason: 'paused', items: [{ who, code: 'version_rejected' }] };
  if (pause !== null)
    return 'host' in pause ? { reason: 'paused', items: [{ who: pause.host, code: pause.problem }] } : null;
  const { blocked, waiting, unverified } = judgePhase(view);
  if (blocked.length > 0) return { reason: 'blocked', items: blocked };
  if (unverified.some(isOpenDrop)) return { reason: 'unverified', items: unverified.filter(isOpenDrop) };
  if (waiting.length > 0 || continuesAutomatically || view.heldUntilMs !== undefined) return null;
  if (unverified.length === 0) return { reason: 'ready', items: [] };
  // Until that time, the hub expects evidence that settles the item.
  const items = unverified.filter(({ untilMs }) => untilMs === undefined);
  return items.length === 0 ? null : { reason: 'unverified', items };
}
