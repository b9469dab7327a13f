import { it } from 'vitest';
import { firstOf } from '../../e2e/harness/sweep.ts';
import { dependentBugs } from '../bugs/dependent-bugs.ts';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('ends no rotation while something that it has not named depends on the old version', () => {
  expectScenarioToPass('dependents', { sweep: 48 });
});

it.each(firstOf(dependentBugs, 1))('catches $name', ({ name }) => {
  expectBugToBeCaught(name, 100);
});
