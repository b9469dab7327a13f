import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('rotates under turnover, and expires no host in a partition', TIMEOUT, () => {
  expectScenarioToPass('turnover', { sweep: 10 });
});

it('catches a sample that misses a step', TIMEOUT, () => {
  expectBugToBeCaught('sample-lacks-unchanged-hosts', 10);
});
