/** Runs the built simulator with as many seeds as `npm test` has time for. For more: `npm run sim -- --seeds 5000`. */
import { spawnSync } from 'node:child_process';
import { it } from 'vitest';
import { expectSeedsToPass } from './fleet.fixture.ts';

const SEEDS = 40;
/** Additional seeds derived from the commit id. Each commit tries new ones, and a failure is still repeatable. */
const FRESH_SEEDS = 60;

it(`keeps every guarantee over ${SEEDS} seeds, and replays exactly`, () => {
  expectSeedsToPass(0, SEEDS);
});

it(`keeps every guarantee over ${FRESH_SEEDS} fresh seeds`, () => {
  const first = SEEDS + Number.parseInt(commitId().slice(0, 7), 16);
  console.log(`fresh seeds: npm run sim -- --first ${first} --seeds ${FRESH_SEEDS}`);
  expectSeedsToPass(first, FRESH_SEEDS);
});

/** Returns zeros outside a Git clone. */
function commitId(): string {
  const { status, stdout } = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: import.meta.dirname, encoding: 'utf8' });
  return status === 0 ? stdout : '0000000';
}
