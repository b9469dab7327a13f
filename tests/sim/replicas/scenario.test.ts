import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('keeps the guarantees with two replicas, for each subject', TIMEOUT, () => {
  expectScenarioToPass('replicas', { sweep: 100 });
});

it('catches a replica that advances rotations without the job lease', TIMEOUT, () => {
  expectBugToBeCaught('every-replica-leads', 30);
});
