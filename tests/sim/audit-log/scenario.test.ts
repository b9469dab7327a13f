import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('every host notices a log that was rewritten, truncated or withheld', TIMEOUT, () => {
  expectScenarioToPass('audit-log', { sweep: 3 });
});
