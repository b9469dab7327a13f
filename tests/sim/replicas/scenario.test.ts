import { it } from 'vitest';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it('keeps the guarantees with two replicas, for each subject', () => {
  expectScenarioToPass('replicas', { sweep: 100 });
});

it('catches a replica that advances rotations without the job lease', () => {
  expectBugToBeCaught('every-replica-leads', 30);
});
