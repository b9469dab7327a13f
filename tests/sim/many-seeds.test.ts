import { it } from 'vitest';
import { expectScenarioToPass, expectToPass, TIMEOUT } from './simulate.fixture.ts';

it('keeps every guarantee, replays exactly, and covers every fault', TIMEOUT, () => {
  expectScenarioToPass('fleet', { sweep: 400 });
});

// The scenario `lost-leak` repeats the steps that made this seed fail, whatever the seed does after a change.
it('passes a seed that once failed', TIMEOUT, () => {
  expectToPass('--first', '863005026', '--seeds', '1');
});
