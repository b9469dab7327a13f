import { firstOf } from '../e2e/harness/sweep.ts';
import { django } from './django/member.ts';
import { fernet } from './fernet/member.ts';
import type { Member } from './harness/member.ts';
import { nodeExporter } from './node-exporter/member.ts';
import { serf } from './serf/member.ts';
import { sessions } from './sessions/member.ts';

/** By the names of their folders. */
export const members: ReadonlyMap<string, Member> = new Map([
  ['django', django],
  ['sessions', sessions],
  ['fernet', fernet],
  ['node-exporter', nodeExporter],
  ['serf', serf],
]);

/** Each member takes minutes to install and boot, so the tests are a sweep whose sample is `django`. */
export const testedMembers: readonly (readonly [string, Member])[] = firstOf([...members]);
