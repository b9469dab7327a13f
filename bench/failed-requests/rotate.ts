import type { RotationStatus } from '@rollcall/protocol';
import type { RealFleet } from '../fleet/real-fleet.ts';
import { readOperator } from '../heartbeat/registry.ts';
import { waitFor } from '../wait-for.ts';

/** Starts a rotation, and confirms each phase that nothing blocks, as an operator would. */
export async function rotateToEnd({ ask, hub }: RealFleet, secret: string): Promise<void> {
  const path = `/v1/rotations/${secret}`;
  await waitFor('the rotation starts', () => ask('/v1/rotations', { secret, auto: 'to_disable' }), 250);
  const isDone = async (): Promise<boolean> => {
    const { rotation, blockers, advancesAutomatically } = (await readOperator(hub.address, path)) as RotationStatus;
    if (rotation.phase === 'done') return true;
    if (blockers.length > 0) throw new Error(`Blocked in ${rotation.phase}: ${JSON.stringify(blockers)}`);
    if (!advancesAutomatically) await ask(`${path}/advance`, { from: rotation.phase });
    return false;
  };
  await waitFor('the rotation is done', isDone, 250);
}
