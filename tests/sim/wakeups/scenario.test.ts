import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('rotates with lost, repeated and forged wake-ups', TIMEOUT, () => {
  expectScenarioToPass('wakeups', { sweep: 4 });
});
