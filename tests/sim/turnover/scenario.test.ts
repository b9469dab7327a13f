import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('rotates under turnover, and expires no host in a partition', () => {
  expectScenarioToPass('turnover', { sweep: 10 });
});

it('catches a sample that misses a step', () => {
  expectBugToBeCaught('sample-lacks-unchanged-hosts', 10);
});
