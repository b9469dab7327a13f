/**
 * Whether a rotation costs the hub more after many others. One real agent with a probed service rotates one token again
 * and again, and the last rotations are compared with the first.
 *
 * The run takes minutes, so the hub still keeps every disabled version. That is the worst case: a fleet's old versions
 * are destroyed after 30 days.
 */
import type { RotationStatus } from '@rollcall/protocol';
import { startProbedHost } from './fleet/main.ts';
import { type RealFleet, startFleet } from './fleet/real-fleet.ts';
import { readOperator } from './heartbeat/registry.ts';
import { atMost, type BenchResult, figure } from './measure.ts';
import { waitFor } from './wait-for.ts';
import { inWorkspace } from './workspace.ts';

export const COMPARED = 20;
const ROTATIONS = 120;

export function benchHistory(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const fleet = await startFleet(workspace, { heartbeatMs: 250, quietWindowMs: 250 });
    await startProbedHost(workspace, fleet, 'web');
    const used: number[] = [];
    while (used.length < ROTATIONS) used.push(await rotate(fleet));
    const first = mean(used.slice(0, COMPARED));
    const last = mean(used.slice(-COMPARED));
    return [
      figure('history.first', first, `ms of the hub for each of the first ${COMPARED} rotations`),
      figure('history.last', last, `ms for each of the last ${COMPARED} of ${ROTATIONS}`),
      atMost('history.last_of_first', last / first, 'times that of the first', 1.2),
    ];
  });
}

/** Returns the processor time of the hub. */
export async function rotate({ hub, ask }: RealFleet): Promise<number> {
  const before = await hub.ask('usage');
  await ask('/v1/rotations', { secret: 'api', auto: 'all' });
  const isDone = async (): Promise<boolean> => {
    const { rotation, outlook } = (await readOperator(hub.address, '/v1/rotations/api')) as RotationStatus;
    // The agent runs the probes, so the hub leaves the end of observe to an operator.
    if (outlook === 'ready') await ask('/v1/rotations/api/advance', {});
    return rotation.phase === 'done';
  };
  await waitFor('the rotation is done', isDone, 500);
  return (await hub.ask('usage')).cpuMs - before.cpuMs;
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
