import { expect, it } from 'vitest';
import { type Layout, layOut, NODE_HEIGHT } from './layout.ts';

const caller = (id: string, ...calls: string[]) => ({ id, column: 'callers' as const, calls });
const services = ['__proto__', 'constructor'].map((id) => ({ id, column: 'services' as const, calls: [] }));
const distance = ({ centers }: Layout, a: string, b: string): number => Number(centers.get(b)) - Number(centers.get(a));
const first = layOut([caller('a', 'constructor'), caller('b', '__proto__'), ...services]);
const swapped = [caller('b', 'constructor'), caller('a', '__proto__'), ...services];

it('avoids crossings and overlaps, whatever the ids are', () => {
  expect(Math.abs(distance(first, 'a', 'b'))).toBeGreaterThan(NODE_HEIGHT);
  expect(distance(first, 'a', 'b')).toBe(distance(first, 'constructor', '__proto__'));
});

it('moves nothing if only calls change', () => {
  expect(layOut(swapped, first)).toBe(first);
});

it('keeps the order when a node arrives', () => {
  const next = layOut([caller('c'), ...swapped], first);
  expect(next.centers.size).toBe(5);
  for (const [a, b] of [
    ['a', 'b'],
    ['constructor', '__proto__'],
  ] as const)
    expect(distance(next, a, b) * distance(first, a, b)).toBeGreaterThan(0);
});
