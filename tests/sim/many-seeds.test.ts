import { it } from 'vitest';
import { expectScenarioToPass } from './simulate.fixture.ts';

it('keeps every guarantee, replays exactly, and covers every fault', () => {
  expectScenarioToPass('fleet', { sweep: 400 });
});
