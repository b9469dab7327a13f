import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('keeps the guarantees of certificates, and every healthy host reconnects', TIMEOUT, () => {
  expectScenarioToPass('certificates', { sweep: 100 });
});

it('fails if a new authority signs too early', TIMEOUT, () => {
  expectBugToBeCaught('sign-with-newest-authority', 10);
});
