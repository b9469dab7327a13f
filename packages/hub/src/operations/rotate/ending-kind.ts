/** Adds the `Ending` of a secret's kind to its rotation, and stores each step of it. */

import { type EndingProgress, isEndingPhase } from '@rollcall/core/internal/secret-kinds';
import { timingOf } from '../../secrets/evidence/timing.ts';
import { findEnding, storeEnding } from '../../secrets/kinds/endings.ts';
import type { RotationKind } from '../../secrets/rotation/kind.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

interface EndingView extends TokenView {
  /** Set if the stored progress is outdated. */
  readonly due?: { readonly progress: EndingProgress | undefined };
}

export function withEnding(kind: RotationKind<TokenView>): RotationKind<EndingView> {
  return {
    ...kind,

    async view(hub, db, rotation) {
      const view = await kind.view(hub, db, rotation);
      const { ending } = view.kind;
      if (ending === undefined || !isEndingPhase(rotation) || view.isReenabling) return view;
      const terms = hub.secrets.declaration(rotation.secret);
      const stored = await findEnding(hub, db, rotation);
      const facts = {
        terms,
        reportedWithinMs: timingOf(hub, rotation.secret).reportedWithinMs,
        nowMs: hub.clock.now(),
      };
      const progress = ending.next(view, stored, facts);
      return { ...view, ...ending.judge(view, stored, facts), ...(progress !== stored && { due: { progress } }) };
    },

    async findOwnStep(hub, tx, view) {
      const { rotation, due } = view;
      return (await kind.findOwnStep?.(hub, tx, view)) ?? (due && (() => storeEnding(hub, tx, rotation, due.progress)));
    },
  };
}
