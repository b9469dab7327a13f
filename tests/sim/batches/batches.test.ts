import { expect, it } from 'vitest';
import type { Script } from '../scripts/script.ts';
import { chooseRun, findMissed, MOST_ATTEMPTS, type NextRun } from './chosen.ts';
import { describeShare, findExemptShares, type Outcome } from './exempt-shares.ts';
import { type Demands, findGaps } from './judge.ts';

function run(counts: Readonly<Record<string, number>>): Outcome {
  return { coverage: new Map(Object.entries(counts)) };
}

const APPLIED = 'check: calls: applied';
const EXEMPT = 'check: calls: excluded';
const demands: Demands = { events: ['crash'], ceilings: { calls: 25 } };

it.each<[string, Record<string, number>, string[]]>([
  ['nothing at the ceiling', { crash: 1, [APPLIED]: 3, [EXEMPT]: 1 }, []],
  ['a share above it', { crash: 1, [APPLIED]: 2, [EXEMPT]: 1 }, ['exempt too often: calls']],
  ['a missing event', { [APPLIED]: 1 }, ['never occurred: crash']],
  ['a check that never ran', { crash: 1 }, [`never occurred: ${APPLIED}`]],
  ['an exemption without a ceiling', { crash: 1, [APPLIED]: 1, 'check: new: excluded': 1 }, ['exempt too often: new']],
])('reports %s', (_what, counts, gaps) => {
  expect(findGaps([run(counts)], demands)).toEqual(gaps);
});

it('gives the same weight to each run that reached a check', () => {
  const shares = findExemptShares([run({ [APPLIED]: 99 }), run({ [EXEMPT]: 1 }), run({})]);
  expect(shares.map((share) => describeShare(share, 25))).toEqual([
    'calls: 50.0% exempt (ceiling 25%, 100 checks); excluded 50.0%',
  ]);
});

const scripts: readonly Script[] = [
  { name: 'first', cues: [{ until: 'a' }], events: ['b'] },
  { name: 'second', events: ['c'] },
];

/** Returns the runs that are chosen if each one has the events that `play` gives it. */
function choose(needs: Demands, play: (next: NextRun) => Readonly<Record<string, number>>): readonly string[] {
  const plan = { demands: needs, scripts, mostUnscripted: 3 };
  const done: (Outcome & NextRun)[] = [];
  for (let next = chooseRun(done, plan); next !== undefined; next = chooseRun(done, plan))
    done.push({ ...run(play(next)), ...next });
  return done.map(({ script = 'seed', seed }) => `${script} ${seed}`);
}

const ALL = { a: 1, b: 1, c: 1 };
const none: Demands = { events: [], ceilings: {} };

it('runs each script once, even if another one had its events', () => {
  expect(choose(none, () => ALL)).toEqual(['first 0', 'second 1']);
});

it.each(['a', 'b'])('repeats a script with a new seed while its event %s is missing', (event) => {
  const others = Object.fromEntries(Object.entries(ALL).filter(([name]) => name !== event));
  expect(choose(none, ({ seed }) => (seed === 3 ? ALL : others))).toEqual([
    'first 0',
    'second 1',
    'first 2',
    'first 3',
  ]);
});

it('gives up on a script that never reaches an event, and tries no unscripted seed', () => {
  const runs = choose(demands, () => ({ a: 1, b: 1 }));
  expect(runs.map((name) => name.split(' ')[0])).toEqual(['first', ...Array(MOST_ATTEMPTS).fill('second')]);
  expect(scripts.map((script) => findMissed([run({ a: 1, b: 1 })], script))).toEqual([[], ['c']]);
});

it.each<[string, (next: NextRun) => Record<string, number>, string[]]>([
  [
    'an event is missing',
    ({ script, seed }) => ({ [APPLIED]: 1, ...(!script && seed === 1 && { crash: 1 }) }),
    ['seed 0', 'seed 1'],
  ],
  [
    'a share is too high',
    ({ script }) => ({ crash: 1, [script === 'first' ? EXEMPT : APPLIED]: 1 }),
    ['seed 0', 'seed 1'],
  ],
  ['the limit allows', () => ({}), ['seed 0', 'seed 1', 'seed 2']],
])('adds unscripted seeds while %s', (_what, play, seeds) => {
  expect(choose(demands, (next) => ({ ...ALL, ...play(next) }))).toEqual(['first 0', 'second 1', ...seeds]);
});

it('runs a seed of a scenario that demands nothing', () => {
  expect(chooseRun([], { demands: none, scripts: [], mostUnscripted: 3 })).toEqual({ seed: 0 });
});
