/** Adds the `Ending` of a secret's kind to its rotation, and stores each step of it. */

import { type EndingProgress, isEndingPhase } from '@rollcall/core/internal/secret-kinds';
import type { Db, Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { timingOf } from '../../secrets/evidence/timing.ts';
import { findEnding, storeEnding } from '../../secrets/kinds/endings.ts';
import type { Step } from '../../secrets/rotation/rotator.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

export interface EndingView extends TokenView {
  /** Set if the stored progress is outdated. */
  readonly due?: { readonly progress: EndingProgress | undefined };
}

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

export function findEndingStep(hub: Using<'evidence'>, tx: Tx, { rotation, due }: EndingView): Step | undefined {
  return due && (() => storeEnding(hub, tx, rotation, due.progress));
}
