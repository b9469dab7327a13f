import { expect, it } from 'vitest';
import { countRestarts, type ProgramEvent } from './restarts.ts';

/** `a1:xy` says that process 1 of host a is ready with the versions x and y, and `a1` that it stops. */
function parse(story: string): ProgramEvent[] {
  return `a1:xx b1:xx ${story}`.split(' ').map(([host = '', pid, colon, ...versions], atMs) => ({
    atMs,
    host,
    pid: Number(pid),
    ...(colon !== undefined && { versions }),
  }));
}

it.each([
  ['one after the other', 'a1 a2:yx b1 b2:yy', { restarts: 2, shared: 1, mostDown: 1 }],
  ['together', 'a1 b1 a2:yx b2:yx', { restarts: 2, shared: 0, mostDown: 2 }],
  ['that start before they stop', 'a2:yx b2:yx a1 b1', { restarts: 2, shared: 0, mostDown: 0 }],
  ['of which the first never ends', 'a1 b1 b2:yy', { restarts: 1, shared: 1, mostDown: 2 }],
  ['whose programs repeat themselves', 'a1 a1 a2:yy a2:yy', { restarts: 1, shared: 1, mostDown: 1 }],
])('counts restarts %s', (_, story, counts) => {
  expect(countRestarts(parse(story).toReversed())).toEqual(counts);
});

it('leaves out earlier restarts, but not a host that is still down', () => {
  expect(countRestarts(parse('a1 b1 a2:yy b2:yy a2 a3:xy'), 6)).toEqual({ restarts: 1, shared: 0, mostDown: 1 });
  expect(countRestarts(parse('a1 b1'), 3).mostDown).toBe(2);
});
