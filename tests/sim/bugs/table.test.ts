/** Every deliberate bug still applies to the build, and a sample is caught. To run all: `node tests/sim/dist/deliberate-bugs.js`. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { sample, sweepsAll } from '../../e2e/harness/sweep.ts';
import { expectBugToBeCaught, TIMEOUT } from '../simulate.fixture.ts';
import type { Bug } from './bug.ts';
import { bugs } from './table.ts';

const sim = join(import.meta.dirname, '..');
const packages = join(sim, '../../packages');

function isStale({ file, from }: Pick<Bug, 'file' | 'from'>): boolean {
  // The compiler leaves the old output behind when a source file is renamed.
  const source = file.replace('/dist/', '/src/').replace(/\.js$/, '.ts');
  return !existsSync(join(packages, source)) || readFileSync(join(packages, file), 'utf8').split(from).length !== 2;
}

it('has at least twenty bugs, each with a unique name and a call of BUG()', () => {
  expect(bugs.length).toBeGreaterThanOrEqual(20);
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  expect(bugs.filter(({ to }) => !to.includes('BUG()'))).toEqual([]);
});

it('finds the text of every bug exactly once in the build', () => {
  expect(bugs.filter(isStale).map(({ name, file }) => `${name} in ${file}`)).toEqual([]);
});

it.each([
  ['text is missing', 'core/dist/limits.js', 'noSuchLimit'],
  ['text is ambiguous', 'core/dist/limits.js', 'Ms:'],
  ['source file is missing', 'core/dist/renamed.js', 'limits'],
])('detects a bug whose %s', (_what, file, from) => {
  expect(isStale({ file, from })).toBe(true);
});

const quickBugs = [
  'accept-latest-key',
  'token-not-spent',
  'pinned-is-proven',
  'no-sync-of-the-directory',
  'lost-promise',
];

it.each(sample(quickBugs, 2))('catches %s within ten seeds', sweepsAll ? TIMEOUT : {}, (name) => {
  expectBugToBeCaught(name, 10);
});
