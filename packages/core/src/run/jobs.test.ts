import { expect, it } from 'vitest';
import type { Claim } from './claims.ts';
import { dateHolders, hasOnlyJobs } from './jobs.ts';

const holds: Claim = { kind: 'holds', version: 1, id: 7 };

it.each<[string, Map<number, number> | undefined, Claim[], boolean]>([
  ['no process', undefined, [], true],
  ['a job after another', new Map([[6, 0]]), [holds], true],
  ['a process that stays', new Map([[7, 0]]), [holds], false],
  ['a process that is older than the agent', undefined, [holds], false],
  ['a new daemon', new Map(), [holds, { ...holds, kind: 'restarts' }], false],
])('judges %s', (_what, before, claims, expected) => {
  expect(hasOnlyJobs(dateHolders(before, claims, 60_000), claims, 60_000)).toBe(expected);
});
