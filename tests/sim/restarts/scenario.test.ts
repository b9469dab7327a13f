import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('keeps to the restart budget, and brings every program to the current versions', TIMEOUT, () => {
  expectScenarioToPass('restarts', { sweep: 40 });
});
