/** A deployment tool that keeps resetting the store. */
import { listUnhealthyDependents } from '@rollcall/hub/internal/simulator';
import { Violation } from '../engine/scheduler.ts';
import { pass } from '../issuers/episodes.ts';
import { command } from '../issuers/operator.ts';
import type { Estate } from './estate.ts';

const REPAIRS = 3;
/** One check of the store, a heartbeat, and a few lost answers. */
const REPAIR_MS = 180_000;

export async function tamper({ world, store, keeper }: Estate, retired: string): Promise<void> {
  // The end of a rotation can bring one more assignment, whose first write is no repair.
  await pass(world, 45_000);
  const current = store.latest;
  const isRepaired = (): boolean => store.latest === current;
  const damages = world.dice.chance(0.5) ? [retired, undefined] : [undefined, retired];
  for (let round = 0; round < REPAIRS; round += 1) {
    const value = round < damages.length ? damages[round] : world.dice.pick(damages);
    store.overwrite(value);
    if (!(await pass(world, REPAIR_MS, isRepaired))) throw new Violation('liveness', 'the store was not repaired');
    world.coverage.note(`a store was repaired after it was ${value === undefined ? 'emptied' : 'reverted'}`);
    await pass(world, 15_000);
  }
  world.agents.get(keeper)?.cutPower();
  store.overwrite(retired);
  let isReported = false;
  for (let waitedMs = 0; !isReported; waitedMs += 10_000) {
    if (waitedMs > REPAIR_MS) throw new Violation('liveness', 'the hub does not report the reverted store');
    command(world, 'secret show', async (hub) => {
      isReported = (await listUnhealthyDependents(hub, hub.db)).some(({ problem }) => problem === 'store_reverted');
    });
    if (await pass(world, 10_000, isRepaired)) throw new Violation('bounded repairs', 'the agent keeps competing');
  }
  world.coverage.note('a store was reported after its last repair');
}
