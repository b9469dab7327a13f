/**
 * Applies the additional wait that some kinds of secret require before programs lose a version, in the phases `observe`
 * and `reverting`. The kind defines the wait as an `Ending`. `secretRotator` calls these functions to add the wait to
 * its view of a rotation, and to store the wait's progress, so that a restart of the hub does not reset it.
 */

import { type EndingProgress, isEndingPhase } from '@rollcall/core/internal/secret-kinds';
import type { Db, Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { timingOf } from '../../secrets/evidence/timing.ts';
import { findEnding, storeEnding } from '../../secrets/kinds/endings.ts';
import type { Step } from '../../secrets/rotation/rotator.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

export interface EndingView extends TokenView {
  /** The new progress to store. Absent if the stored progress is up to date. */
  readonly due?: { readonly progress: EndingProgress | undefined };
}

/**
 * Returns the view with the blockers as the kind's `Ending` evaluates them. Returns the view unchanged if the kind has
 * no `Ending`, in other phases, and while a rollback is still enabling the old version again.
 */
export async function addEnding(hub: Using<'evidence'>, db: Db, view: TokenView): Promise<EndingView> {
  const { rotation } = view;
  const { ending } = view.kind;
  if (ending === undefined || !isEndingPhase(rotation) || view.isReenabling) return view;
  const stored = await findEnding(hub, db, rotation);
  const facts = {
    terms: hub.secrets.declaration(rotation.secret),
    reportedWithinMs: timingOf(hub, rotation.secret).reportedWithinMs,
    nowMs: hub.clock.now(),
  };
  const progress = ending.next(view, stored, facts);
  return { ...view, ...ending.judge(view, stored, facts), ...(progress !== stored && { due: { progress } }) };
}

/** Returns a step that stores the wait's new progress, or `undefined` if the stored progress is up to date. */
export function findEndingStep(hub: Using<'evidence'>, tx: Tx, { rotation, due }: EndingView): Step | undefined {
  return due && (() => storeEnding(hub, tx, rotation, due.progress));
}
