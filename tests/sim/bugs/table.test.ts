/** A sample of the deliberate bugs is caught. To run all: `node tests/sim/dist/deliberate-bugs.js`. */
import { it } from 'vitest';
import { sample } from '../../e2e/harness/sweep.ts';
import { expectBugToBeCaught } from '../simulate.fixture.ts';

const quickBugs = [
  'accept-latest-key',
  'token-not-spent',
  'pinned-is-proven',
  'no-sync-of-the-directory',
  'lost-promise',
];

it.each(sample(quickBugs, 2))('catches %s within ten seeds', (name) => {
  expectBugToBeCaught(name, 10);
});
