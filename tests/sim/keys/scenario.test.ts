import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('signs and encrypts only with versions that every reader has', TIMEOUT, () => {
  expectScenarioToPass('keys', { sweep: 30 });
});
