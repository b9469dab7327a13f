/**
 * The workload of `history` after 1,000 rotations, against a hub with one. A scripted host makes those rotations, because a
 * real one would take an hour. One hub has destroyed all but 30 disabled versions, as after daily rotations. Another keeps them all.
 */
import { startProbedHost } from '../fleet/main.ts';
import { type RealFleet, startFleet } from '../fleet/real-fleet.ts';
import { COMPARED, mean, rotate } from '../history.ts';
import { atMost, type BenchResult, figure } from '../measure.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { type History, seedHistory } from './seed.ts';

const ROTATIONS = 1_000;

export async function benchLongHistory(): Promise<BenchResult[]> {
  const [young = 0, daily = 0, kept = 0] = await measure([
    { rotations: 1, kept: 1 },
    { rotations: ROTATIONS, kept: 30 },
    { rotations: ROTATIONS, kept: ROTATIONS },
  ]);
  return [
    figure('history_long.young', young, `ms of the hub for each of ${COMPARED} rotations after the first`),
    figure('history_long.daily', daily, `ms after ${ROTATIONS} rotations, with 30 disabled versions`),
    figure('history_long.kept', kept, 'ms with all of them'),
    atMost('history_long.daily_of_young', daily / young, 'times that of the young hub', 1.2),
    atMost('history_long.kept_of_young', kept / young, 'times that of the young hub', 1.2),
  ];
}

/** Starts a fleet for each history, in a workspace of its own. The fleets then rotate at the same time. */
function measure([history, ...rest]: readonly History[], started: readonly Start[] = []): Promise<number[]> {
  if (history === undefined) return Promise.all(started.map(rotateOften));
  return inWorkspace(async (workspace) => {
    const seed = (dir: string): Promise<void> => seedHistory(dir, history);
    const fleet = await startFleet(workspace, { heartbeatMs: 250, quietWindowMs: 250, seed });
    return measure(rest, [...started, { workspace, fleet }]);
  });
}

interface Start {
  readonly workspace: Workspace;
  readonly fleet: RealFleet;
}

async function rotateOften({ workspace, fleet }: Start): Promise<number> {
  await startProbedHost(workspace, fleet, 'web');
  const used: number[] = [];
  while (used.length < COMPARED) used.push(await rotate(fleet));
  return mean(used);
}
