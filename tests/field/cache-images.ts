/** `.ci/run` runs this early, so that the field test finds its disks in the cache. */
import { canBootMachines } from '../e2e/package/machines.ts';
import { prepareImage } from './harness/image.ts';
import { members } from './members.ts';

if (canBootMachines) for (const member of members.values()) await prepareImage(member);
