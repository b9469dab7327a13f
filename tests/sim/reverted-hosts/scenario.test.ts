import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('reports exactly the hosts that have reverted', () => {
  expectScenarioToPass('reverted-hosts', { sweep: 10 });
});
