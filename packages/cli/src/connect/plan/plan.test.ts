import { expect, it } from 'vitest';
import { changesAnything, restartOf, riskOf, type UnitPlan } from './plan.ts';

const running = { properties: { ActiveState: 'active' } };

/** A unit that is connected as wanted, but for `differences`. */
function planOf(kind: string, differences: object): UnitPlan {
  const same = { from: { text: 'a' }, to: { text: 'a' }, files: [{ dropIns: [] }], lines: [], isApplied: true };
  return { kind, unit: running, options: {}, losses: [], ...same, ...differences } as unknown as UnitPlan;
}

it.each(['files', 'plain', 'compose', 'wrapper'])('changes %s only for other settings or places', (kind) => {
  const differences = [{}, { from: undefined }, { to: { text: 'b' } }, { files: [{ dropIns: [{}] }] }];
  expect(differences.map((one) => changesAnything(planOf(kind, one)))).toEqual([false, true, true, true]);
});

it.each<[string, object, string]>([
  ['plain', { front: {} }, 'no'],
  ['plain', { lines: [{}], restart: 'to load /a' }, 'yes'],
  ['plain', { front: {}, restart: 'to see that it reads /a', mayProbe: true }, 'maybe'],
  ['wrapper', { isApplied: false }, 'yes'],
  ['wrapper', { isApplied: false, unit: { properties: { ActiveState: 'inactive' } } }, 'no'],
])('changes a %s unit with %j, and restarts it: %s', (kind, differences, restart) => {
  const plan = planOf(kind, differences);
  expect([changesAnything(plan), restartOf(plan), restartOf(planOf(kind, {}))]).toEqual([true, restart, 'no']);
});

it('has a risk only for data that --discard-container-data has not given up', () => {
  const codeOf = (differences: object) => riskOf(planOf('compose', { from: undefined, ...differences }))?.code;
  expect(codeOf({ losses: ['/data'] })).toBe('compose_data_at_risk');
  expect(codeOf({ losses: ['/data'], options: { allowTrackedFile: true } })).toBe('compose_data_at_risk');
  expect([codeOf({}), codeOf({ losses: ['/data'], options: { discardContainerData: true } })]).toEqual([
    undefined,
    undefined,
  ]);
});
