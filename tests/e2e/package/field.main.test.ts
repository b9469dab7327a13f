/** Runs a sample of the released recipes. `field.alone.test.ts` runs the other members of the field suite. */
import { releasedSample } from '../../field/released/members.ts';
import { testMembers } from './field-tests.ts';

testMembers(releasedSample, { concurrent: true });
