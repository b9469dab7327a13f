import { it } from 'vitest';
import { sample } from '../../e2e/harness/sweep.ts';
import { restoreBugs } from '../bugs/restore-bugs.ts';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('keeps hosts accepting each other after the database has lost steps', () => {
  expectScenarioToPass('restores', { sweep: 12 });
});

it('finishes a rotation from a revoked version that no host has had', () => {
  expectScenarioToPass('lost-leak', { sweep: 4 });
});

it.each(sample(restoreBugs, 1))('catches $name', ({ name }) => {
  expectBugToBeCaught(name, 100);
});
