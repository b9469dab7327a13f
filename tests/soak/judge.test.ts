import { expect, it } from 'vitest';
import { faults } from './faults.ts';
import { type Check, judge } from './judge.ts';
import type { Result } from './run.ts';

const call = { type: 'rotation.needs_operator', text: 'db-1 is silent', data: { owner: 'team-data' } };
const good: Result = {
  failure: null,
  minutes: 30,
  rotations: { 'api-token': 52, 'app-db': 53 },
  events: Array.from({ length: 52 }, () => 'redeploy'),
  commands: [],
  calls: [call],
  faults: [{ name: 'dead issuer', calls: [call] }],
  requests: { served: 1, refused: 0, failed: 0 },
  daemon: { restarts: 156, mostDown: 1 },
  refusesFirstValues: true,
  growth: [{ name: 'hub', megabytes: [100, 120], files: [10, 12] }],
};
const countMisses = (result: Result): number =>
  judge({ rotations: 52, faults: faults.slice(0, 1) }, result).filter(([isMet]) => !isMet).length;

it.each<Partial<Result>>([
  { failure: 'stalled' },
  { minutes: 30.1 },
  { rotations: { 'api-token': 52, 'app-db': 51 } },
  { events: [] },
  { commands: ['rotation.advanced'] },
  { calls: [call, call] },
  { faults: [] },
  { faults: [{ name: 'dead issuer', calls: [{ ...call, text: 'something is wrong' }] }] },
  { requests: { served: 0, refused: 0, failed: 0 } },
  { requests: { served: 1, refused: 1, failed: 0 } },
  { requests: { served: 1, refused: 0, failed: 1 } },
  { daemon: { restarts: 156, mostDown: 2 } },
  { daemon: { restarts: 0, mostDown: 0 } },
  { refusesFirstValues: false },
  { growth: [] },
  { growth: [{ name: 'hub', megabytes: [100, 121], files: [10, 10] }] },
  { growth: [{ name: 'hub', megabytes: [100, 100], files: [10, 13] }] },
])('fails a run with %j', (change) => {
  expect([countMisses(good), countMisses({ ...good, ...change })]).toEqual([0, 1]);
});

it.each([
  { rotations: 52, faults: [], guard: 57.6 },
  { rotations: 52, faults, guard: 64.9 },
  { rotations: 3, faults: [], guard: 30 },
])('guards $rotations rotations at $guard minutes, and shows the target', ({ guard, ...plan }) => {
  const duration = (minutes: number): Check | undefined => judge(plan, { ...good, minutes })[0];
  expect(duration(30)).toEqual([true, `30.0 minutes; guard: at most ${guard}; target met: at most 30`]);
  expect(duration(guard)?.[0]).toBe(true);
  expect(duration(guard + 0.1)).toEqual([false, expect.stringContaining('target missed: at most 30')]);
});
