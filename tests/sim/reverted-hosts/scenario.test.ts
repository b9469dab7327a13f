import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('reports exactly the hosts that have reverted', TIMEOUT, () => {
  expectScenarioToPass('reverted-hosts', { sweep: 10 });
});
