import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('refuses no request during rehearsals, and finds the forgotten job', TIMEOUT, () => {
  expectScenarioToPass('rehearsals', { sweep: 6 });
});
