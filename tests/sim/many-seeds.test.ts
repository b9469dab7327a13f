import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from './simulate.fixture.ts';

it('keeps every guarantee, replays exactly, and covers every fault', TIMEOUT, () => {
  expectScenarioToPass('fleet', { sweep: 400 });
});
