/**
 * Chooses the runs of CI, one at a time. Each script of the scenario runs once, and again with another seed while one of its
 * events is missing. Then unscripted seeds follow while the batch has a gap. So no seed needs to keep its meaning.
 */
import { eventsOf, type Script } from '../scripts/script.ts';
import type { Outcome } from './exempt-shares.ts';
import { type Demands, findGaps } from './judge.ts';

/** A script that brings about its events in two of three runs fails this often once in 60,000 builds. */
export const MOST_ATTEMPTS = 10;

export interface Plan {
  readonly demands: Demands;
  readonly scripts: readonly Script[];
  readonly mostUnscripted: number;
}

export interface NextRun {
  readonly seed: number;
  readonly script?: string | undefined;
}

/** Returns `undefined` if the batch has no gap, or if no run is left that could close one. */
export function chooseRun(done: readonly Outcome[], { demands, scripts, mostUnscripted }: Plan): NextRun | undefined {
  const count = (name: string | undefined): number => done.filter(({ script }) => script === name).length;
  const due = scripts.find(({ name }) => count(name) === 0) ?? scripts.find((one) => findMissed(done, one).length > 0);
  if (due !== undefined) return count(due.name) < MOST_ATTEMPTS ? { script: due.name, seed: done.length } : undefined;
  const seed = count(undefined);
  const isEnough = done.length > 0 && findGaps(done, demands).length === 0;
  return isEnough || seed >= mostUnscripted ? undefined : { seed };
}

/** The events of the script that none of the runs had. */
export function findMissed(runs: readonly Outcome[], script: Script): readonly string[] {
  return eventsOf(script).filter((event) => !runs.some(({ coverage }) => coverage.has(event)));
}
