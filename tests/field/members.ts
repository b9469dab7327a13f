import { django } from './django/member.ts';
import type { Member } from './harness/member.ts';

/** By the names of their folders. */
export const members: ReadonlyMap<string, Member> = new Map([['django', django]]);
