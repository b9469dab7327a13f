/** `.ci/run` runs this early, so that the tests of the Debian package and the field suite find their roots in the cache. */
import { prepareImage } from '../../field/harness/image.ts';
import { testedMembers } from '../../field/members.ts';
import { testedReleasedMembers } from '../../field/released/members.ts';
import { bootstrapDebian, canBootMachines } from './machines.ts';

if (canBootMachines) {
  await bootstrapDebian('bookworm');
  for (const [, member] of [...testedMembers, ...testedReleasedMembers]) await prepareImage(member);
}
