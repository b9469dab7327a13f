/** Chooses a cheap batch that meets the demands of a scenario. The cost of a run is its steps, which no machine changes. */
import type { Outcome } from './exempt-shares.ts';
import { type Demands, findGaps, findMissing } from './judge.ts';

/** Returns the cheapest seed first, or `undefined` unless all runs together meet the demands. So no choice hides a high exempt share. */
export function chooseSeeds(runs: readonly Outcome[], demands: Demands): readonly number[] | undefined {
  if (findGaps(runs, demands).length > 0) return undefined;
  const cheapestFirst = runs.toSorted((a, b) => a.steps - b.steps || Number(a.seed) - Number(b.seed));
  const chosen = new Set<Outcome>();
  for (let missing = findMissing([], demands); missing.length > 0; missing = findMissing([...chosen], demands))
    chosen.add(findBest(cheapestFirst, missing));
  // A few runs may exceed a ceiling by chance.
  for (const run of cheapestFirst) if (findGaps([...chosen], demands).length > 0) chosen.add(run);
  for (const run of cheapestFirst.toReversed())
    if (chosen.delete(run) && findGaps([...chosen], demands).length > 0) chosen.add(run);
  return cheapestFirst.filter((run) => chosen.has(run)).map(({ seed }) => Number(seed));
}

/** Rare events count more, because the runs that have them bring most frequent events along. */
function findBest(runs: readonly Outcome[], missing: readonly string[]): Outcome {
  const gains = new Map<Outcome, number>();
  for (const event of missing) {
    const having = runs.filter(({ coverage }) => coverage.has(event));
    for (const run of having) gains.set(run, (gains.get(run) ?? 0) + 1 / having.length / run.steps);
  }
  return [...gains].reduce((best, other) => (other[1] > best[1] ? other : best))[0];
}
