import { django } from './django/member.ts';
import type { Member } from './harness/member.ts';
import { nodeExporter } from './node-exporter/member.ts';
import { serf } from './serf/member.ts';

/** By the names of their folders. */
export const members: ReadonlyMap<string, Member> = new Map([
  ['django', django],
  ['node-exporter', nodeExporter],
  ['serf', serf],
]);
