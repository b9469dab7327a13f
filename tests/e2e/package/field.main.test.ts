/** One rotation of the members of `npm run field`, and of the recipes of earlier releases. */
import { it, type TestOptions } from 'vitest';
import { testedMembers } from '../../field/members.ts';
import { testedReleasedMembers } from '../../field/released/members.ts';
import { hasCommit, releases } from '../harness/previous-release.ts';
import { sweepsAll } from '../harness/sweep.ts';
import { canBootMachines } from './machines.ts';
import { MEMBER_LIMIT_MS, runMember } from './run-member.ts';

/**
 * Returns the options of a member's test. A run of Django or Compose needs a whole core, and several of them together
 * exceed the time limit of a rotation. The full sweep therefore runs no other member beside them.
 */
function optionsOf(name: string): TestOptions {
  const needsWholeCore = /django|compose/.test(name);
  return { timeout: MEMBER_LIMIT_MS, concurrent: !(sweepsAll && needsWholeCore) };
}

// `stock.alone.test.ts` runs the member that needs an idle machine.
for (const [name] of testedMembers.filter(([one]) => one !== 'stock')) {
  // Skipped without root, mmdebstrap and systemd-nspawn.
  it.skipIf(!canBootMachines)(`rotates the secrets of ${name} under traffic`, optionsOf(name), (context) =>
    runMember(name, context),
  );
}

const hasHistory = releases.every(({ commit }) => hasCommit(commit));

for (const [name] of testedReleasedMembers) {
  // Skipped also in a clone without the Git history.
  it.skipIf(!canBootMachines || !hasHistory)(`follows the released recipes ${name}`, optionsOf(name), (context) =>
    runMember(name, context),
  );
}
