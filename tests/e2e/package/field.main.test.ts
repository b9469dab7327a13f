/** One rotation of the members of `npm run field`, and of the recipes of earlier releases. */
import { it } from 'vitest';
import { testedMembers } from '../../field/members.ts';
import { testedReleasedMembers } from '../../field/released/members.ts';
import { hasCommit, releases } from '../harness/previous-release.ts';
import { canBootMachines } from './machines.ts';
import { MEMBER_LIMIT_MS, runMember } from './run-member.ts';

/** `stock.alone.test.ts` runs the member that needs an idle machine. */
const concurrentMembers = testedMembers.map(([name]) => name).filter((name) => name !== 'stock');

// Skipped without root, mmdebstrap and systemd-nspawn.
it.skipIf(!canBootMachines).for(concurrentMembers)(
  'rotates the secrets of %s under traffic',
  { timeout: MEMBER_LIMIT_MS, concurrent: true },
  runMember,
);

const hasHistory = releases.every(({ commit }) => hasCommit(commit));

// Skipped also in a clone without the Git history.
it.skipIf(!canBootMachines || !hasHistory).for(testedReleasedMembers.map(([name]) => name))(
  'follows the released recipes %s',
  { timeout: MEMBER_LIMIT_MS, concurrent: true },
  runMember,
);
