import { CallerList, type CallerRule } from '@rollcall/core/internal/callers';
import { expect, it } from 'vitest';
import { UnwrittenCallers } from './unwritten-callers.ts';

type Entry = readonly [name: string, count: number];

const rule: CallerRule<Entry> = {
  keyOf: ([name]) => name,
  merge: ([name, earlier], [, later]) => [name, earlier + later],
  capacity: 4,
  keep: (entries) => entries.slice(0, 2),
};

it('returns every caller that an overflow drops, and keeps one that came again', () => {
  const list = new CallerList(rule);
  expect(['a', 'b', 'c', 'd', 'a'].flatMap((name) => list.note([name, 1]))).toEqual([]);
  expect(list.note(['e', 1]).join(' ')).toBe('b,1 c,1 d,1');
  expect(list.newestFirst().join(' ')).toBe('e,1 a,2');
});

it('counts each use once, also during a write and after a failed one', async () => {
  const unwritten = new UnwrittenCallers(() => rule);
  let stored: readonly Entry[] = [['a', 100]];
  unwritten.note('api', ['a', 1]);
  const failed = unwritten.flush(() => Promise.reject(new Error('disk full')));
  unwritten.note('api', ['a', 10]);
  expect(unwritten.addTo('api', stored)).toEqual([['a', 111]]);
  await expect(failed).rejects.toThrow('disk full');
  await unwritten.flush(async (_key, addTo) => {
    unwritten.note('api', ['a', 1_000]);
    stored = addTo(stored);
  });
  expect([stored, unwritten.addTo('api', stored)]).toEqual([[['a', 111]], [['a', 1_111]]]);
});
