import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('brings all hosts to one version after the hub or a host disappears at any step of a cutover', TIMEOUT, () => {
  expectScenarioToPass('cutovers', { sweep: 70 });
});

it('catches a restart with the new version before the set command has taken effect', TIMEOUT, () => {
  expectBugToBeCaught('slot-during-setting', 21);
});
