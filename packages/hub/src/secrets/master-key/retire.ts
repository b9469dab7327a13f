/** `rotation retire [--now] [--exclude NAME…]`: destroys the previous master key version. */

import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { decideRetire, phases } from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import type { Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { enterPhase } from '../phases/enter-phase.ts';
import { disableAtOnce, recordRotation, storeRotation } from '../rotation/write.ts';
import { destroyVersion } from '../versions/secrets.ts';
import { masterRotator } from './master-rotator.ts';
import { readRotation, viewRotation } from './view.ts';

export async function retireRotation(
  hub: Using<'evidence'>,
  id: string,
  request: { readonly now: boolean; readonly exclude: readonly string[] },
  actor: Actor,
): Promise<void> {
  await commitChange(hub, async (tx) => {
    const running = await readRotation(hub, tx, id);
    if (!versionRulesOf(running.secret).hasGracePeriod) throw new RollcallError('not_retired');
    const view = await viewRotation(hub, tx, running);
    const { rotation, masterVersions, sweep } = view;
    const { destroys, excluded, stranded } = decideRetire({ ...request, excluded: rotation.excluded }, sweep);
    const previous = masterVersions.find((masterVersion) => masterVersion.version === destroys);
    if (previous === undefined) throw new RollcallError('no_previous_version');
    await destroyVersion(tx, hub.vault, previous);
    await recordRotation(hub, tx, rotation, actor, 'version.retired', {
      version: destroys,
      now: request.now,
      excluded,
      stranded,
    });
    if (phases[rotation.phase].rollback !== null) {
      const after = { ...disableAtOnce(rotation, hub.clock.now()), excluded };
      await enterPhase(hub, tx, { rotator: masterRotator, view, after, actor, because: 'retired' });
    } else await storeRotation(hub, tx, { ...rotation, excluded }, rotation.phase);
    await hub.clock.save(tx);
  });
  hub.nudgeRotation();
}
