import { it } from 'vitest';
import { sample } from '../../e2e/harness/sweep.ts';
import { restoreBugs } from '../bugs/restore-bugs.ts';
import { expectBugToBeCaught, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('keeps hosts accepting each other after the database has lost steps', TIMEOUT, () => {
  expectScenarioToPass('restores', { sweep: 12 });
});

it('finishes a rotation from a revoked version that no host has had', TIMEOUT, () => {
  expectScenarioToPass('lost-leak', { sweep: 4 });
});

it.each(sample(restoreBugs, 1))('catches $name', TIMEOUT, ({ name }) => {
  expectBugToBeCaught(name, 100);
});
