/** `.ci/run` runs this early, so that the tests of the Debian package find their root in the cache. */
import { bootstrapDebian, canBootMachines } from './machines.ts';

if (canBootMachines) await bootstrapDebian('bookworm');
