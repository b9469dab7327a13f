import { it } from 'vitest';
import { expectControlToFail, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('never lets two hosts own one sandbox', TIMEOUT, () => {
  expectScenarioToPass('leases', { sweep: 50 });
});

it('finds two owners if hosts ignore the fencing number', TIMEOUT, () => {
  expectControlToFail('leases-without-fencing', /\S+ and \S+ own sandbox/);
});
