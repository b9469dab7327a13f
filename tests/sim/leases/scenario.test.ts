import { it } from 'vitest';
import { expectControlToFail, expectScenarioToPass } from '../simulate.fixture.ts';

it('never lets two hosts own one sandbox', () => {
  expectScenarioToPass('leases', { sweep: 50 });
});

it('finds two owners if hosts ignore the fencing number', () => {
  expectControlToFail('leases-without-fencing', /\S+ and \S+ own sandbox/);
});
