import fc from 'fast-check';
import { expect, it } from 'vitest';
import { InFlight } from './in-flight.ts';

it('has the members of a Set, in the same order, across its copies', () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(20)), { minLength: 400, maxLength: 600 });
  fc.assert(
    fc.property(steps, (all) => {
      const own = new InFlight<number>();
      const model = new Set<number>();
      for (const [adds, item] of all) {
        if (adds) for (const set of [own, model]) set.add(item);
        else expect(own.delete(item)).toBe(model.delete(item));
      }
      expect([[...own], own.size, own.has(7)]).toEqual([[...model], model.size, model.has(7)]);
    }),
    { numRuns: 20 },
  );
});

it('skips a member that leaves during a loop, also after a copy', () => {
  const members = new InFlight<number>();
  for (let item = 0; item < 200; item += 1) members.add(item);
  const seen: number[] = [];
  for (const item of members) {
    seen.push(item);
    if (item === 0) for (let other = 0; other < 199; other += 1) members.delete(other);
  }
  expect(seen).toEqual([0, 199]);
});
