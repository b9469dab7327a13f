import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('brings all hosts to one version after the hub or a host disappears at any step of a cutover', () => {
  expectScenarioToPass('cutovers', { sweep: 70 });
});

it('catches a restart with the new version before the set command has taken effect', () => {
  expectBugToBeCaught('slot-during-setting', 21);
});
