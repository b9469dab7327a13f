import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('keeps to the restart budget, and brings every program to the current versions', () => {
  expectScenarioToPass('restarts', { sweep: 40 });
});
