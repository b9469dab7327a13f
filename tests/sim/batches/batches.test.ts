import { expect, it } from 'vitest';
import { chooseSeeds } from './choose.ts';
import { describeShare, findExemptShares, type Outcome } from './exempt-shares.ts';
import { type Demands, findGaps } from './judge.ts';

function run(seed: number, steps: number, counts: Readonly<Record<string, number>>): Outcome {
  return { seed: String(seed), steps, coverage: new Map(Object.entries(counts)) };
}

const [APPLIED, EXEMPT] = ['check: calls: applied', 'check: calls: excluded'];
const demands: Demands = { events: ['crash'], ceilings: { calls: 25 } };

it.each<[string, Record<string, number>, string[]]>([
  ['nothing at the ceiling', { crash: 1, [APPLIED]: 3, [EXEMPT]: 1 }, []],
  ['a share above it', { crash: 1, [APPLIED]: 2, [EXEMPT]: 1 }, ['exempt too often: calls']],
  ['a missing event', { [APPLIED]: 1 }, ['never occurred: crash']],
  ['a check that never ran', { crash: 1 }, [`never occurred: ${APPLIED}`]],
  ['an exemption without a ceiling', { crash: 1, [APPLIED]: 1, 'check: new: excluded': 1 }, ['exempt too often: new']],
])('reports %s', (_what, counts, gaps) => {
  expect(findGaps([run(0, 1, counts)], demands)).toEqual(gaps);
});

it('gives the same weight to each run that reached a check', () => {
  const shares = findExemptShares([run(0, 1, { [APPLIED]: 99 }), run(1, 1, { [EXEMPT]: 1 }), run(2, 1, {})]);
  expect(shares.map((share) => describeShare(share, 25))).toEqual([
    'calls: 50.0% exempt (ceiling 25%, 100 checks); excluded 50.0%',
  ]);
});

it('chooses cheap seeds that cover every event, and no needless one', () => {
  const runs = [run(0, 90, { a: 1, b: 1, c: 1 }), run(1, 20, { a: 1, b: 1 }), run(2, 1, { a: 1 }), run(3, 5, { c: 1 })];
  expect(chooseSeeds(runs, { events: ['a', 'b', 'c'], ceilings: {} })).toEqual([3, 1]);
  expect(chooseSeeds(runs, { events: ['a', 'd'], ceilings: {} })).toBeUndefined();
});

it('adds seeds to meet a ceiling, but only if all runs together meet it', () => {
  const runs = [run(0, 1, { crash: 1, [APPLIED]: 1, [EXEMPT]: 1 }), run(1, 9, { [APPLIED]: 1 })];
  expect(chooseSeeds(runs, demands)).toEqual([0, 1]);
  expect(chooseSeeds([...runs, run(2, 9, { [EXEMPT]: 1 })], demands)).toBeUndefined();
});
