/** Makes the rotation of a shared token wait until a restored hub knows the tokens of its hosts. */

import { limits } from '@rollcall/core/limits';
import { assertNoRestoreGap, findRestoreBlockers, type RestoreGap, waitsForRestoreGap } from '@rollcall/core/rotation';
import { findRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import type { Db } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import type { ObservedRotation, RotationKind, StartInput } from '../../secrets/rotation/kind.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';

interface WithGap {
  readonly restoreGap?: RestoreGap;
}

export function withRestoreGap(kind: RotationKind<TokenView>): RotationKind<TokenView & WithGap> {
  return {
    ...kind,

    async check(hub, db, latest, input) {
      await checkGap(hub, db, input);
      return kind.check(hub, db, latest, input);
    },

    async start(hub, tx, latest, input) {
      const gap = await checkGap(hub, tx, input);
      const started = await kind.start(hub, tx, latest, input);
      const { unreported } = gap;
      if (unreported.length === 0) return started;
      const risk = {
        hostsUnreported: unreported.length,
        firstHostsUnreported: unreported.slice(0, limits.namesInSentence),
      };
      return { ...started, details: { ...started.details, ...risk } };
    },

    async view(hub, db, rotation) {
      // First, or a host that reports during the pass could leave the gap while the view still has its restored report.
      const restoreGap = await findRestoreGap(hub, db, rotation.secret, rotation);
      const view = await kind.view(hub, db, rotation);
      const blockers = findRestoreBlockers(rotation, restoreGap, view.participants);
      const named = new Set(blockers.map(({ who }) => who));
      return { ...view, restoreGap, blockers: [...blockers, ...view.blockers.filter(({ who }) => !named.has(who))] };
    },

    async reissue(hub, tx, view, options) {
      const { rotation } = view;
      // A new assignment would hide a lost switch. A rollback from accept would then withdraw a version that hosts send.
      const hasLostSwitch =
        rotation.phase === 'accept' && waitsForRestoreGap(rotation, await findRestoreGap(hub, tx, rotation.secret));
      return !hasLostSwitch && kind.reissue(hub, tx, view, options);
    },

    decideDeadline(hub, view, input) {
      const change = kind.decideDeadline(hub, view, input);
      const { reason, excluded: exclude } = change.rotation;
      if (view.restoreGap !== undefined) assertNoRestoreGap(view.restoreGap, { reason, exclude });
      return change;
    },
  };
}

async function checkGap(hub: Using<'evidence'>, db: Db, input: StartInput): Promise<RestoreGap> {
  const gap = await findRestoreGap(hub, db, input.secret);
  // If the trust record rejects the current version, silent hosts are known to be ahead.
  const isLost = hub.secrets.refused(input.secret).includes(hub.secrets.stateOf(input.secret).staying);
  assertNoRestoreGap(isLost ? { ahead: [...gap.ahead, ...gap.unreported], unreported: [] } : gap, input);
  return gap;
}

/** Blockers alone do not stop batches, reissued assignments, or the time limits of a rehearsal. */
export function waitsAfterRestore({ rotation, restoreGap }: ObservedRotation & WithGap): boolean {
  return restoreGap !== undefined && waitsForRestoreGap(rotation, restoreGap);
}
