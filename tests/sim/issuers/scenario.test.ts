import { it } from 'vitest';
import { firstOf } from '../../e2e/harness/sweep.ts';
import { issuerBugs } from '../bugs/issuer-bugs.ts';
import { scheduleBugs } from '../bugs/schedule-bugs.ts';
import { storeBugs } from '../bugs/store-bugs.ts';
import { expectBugToBeCaught, expectScenarioToPass } from '../simulate.fixture.ts';

it("rotates a vendor's key, by command and on schedule, without cutting off a host or a store's reader", () => {
  expectScenarioToPass('issuers', { sweep: 64 });
});

// Only in the whole sweep. `bugs/patch.test.ts` always checks that they still apply.
it.each(firstOf([...scheduleBugs, ...issuerBugs, ...storeBugs], 0))('catches $name', ({ name }) => {
  expectBugToBeCaught(name, 100);
});
