/** A short run for `npm test`. It needs no chosen seeds, so it also passes before they are chosen again. */
import { it } from 'vitest';
import { sweepsAll } from '../e2e/harness/sweep.ts';
import { expectToPass } from './simulate.fixture.ts';

const SEEDS = sweepsAll ? 40 : 4;

it(`keeps every guarantee over ${SEEDS} seeds, and replays exactly`, () => {
  expectToPass('--seeds', String(SEEDS));
});
