import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('refuses no request during rehearsals, and finds the forgotten job', () => {
  expectScenarioToPass('rehearsals', { sweep: 6 });
});
