import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('every host notices a log that was rewritten, truncated or withheld', () => {
  expectScenarioToPass('audit-log', { sweep: 3 });
});
