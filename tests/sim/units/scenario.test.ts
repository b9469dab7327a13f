import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('restarts connected units within their budget, and loses no request behind a front', () => {
  expectScenarioToPass('units', { sweep: 300 });
});

it('catches a health test that ignores tied units', () => {
  expectBugToBeCaught('tied-units-untested', 10);
});
