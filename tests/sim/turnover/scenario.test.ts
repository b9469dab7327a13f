import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('rotates under turnover, and expires no host in a partition', TIMEOUT, () => {
  expectScenarioToPass('turnover', { sweep: 4 });
});
