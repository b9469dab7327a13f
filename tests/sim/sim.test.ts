/** A few seeds of the default scenario, without a script. */
import { it } from 'vitest';
import { sweepsAll } from '../e2e/harness/sweep.ts';
import { expectToPass } from './simulate.fixture.ts';

const SEEDS = sweepsAll ? 40 : 4;

it(`keeps every guarantee over ${SEEDS} seeds, and replays exactly`, () => {
  expectToPass('--seeds', String(SEEDS));
});
