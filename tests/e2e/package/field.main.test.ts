/** Runs the sample of the field suite. `field.alone.test.ts` runs the other members. */
import { SAMPLE, testMembers } from './field-tests.ts';

testMembers(SAMPLE, { concurrent: true });
