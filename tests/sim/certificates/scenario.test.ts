import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('keeps the guarantees of certificates, and every healthy host reconnects', () => {
  expectScenarioToPass('certificates', { sweep: 100 });
});

it('fails if a new authority signs too early', () => {
  expectBugToBeCaught('sign-with-newest-authority', 10);
});
