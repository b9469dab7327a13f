import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('rotates with lost, repeated and forged wake-ups', () => {
  expectScenarioToPass('wakeups', { sweep: 4 });
});
