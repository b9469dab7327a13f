import fc from 'fast-check';
import { expect, it } from 'vitest';
import { writeCopy } from './write-copy.ts';

it('keeps each copy intact until its write is done', () => {
  const sizes = fc.constantFrom(0, 8_192, 8_193, 16_384, 16_385, 262_144, 262_145);
  fc.assert(
    fc.property(fc.array(fc.tuple(sizes, fc.nat(2))), (writes) => {
      const pending = writes.flatMap(([size, doneCalls], fill) => {
        const bytes = Buffer.alloc(size, fill + 1);
        const { copy, done } = writeCopy(bytes, (copy, done) => ({ copy, done }));
        bytes.fill(0);
        for (let call = 0; call < doneCalls; call += 1) done?.();
        return doneCalls > 0 ? [] : [{ copy, expected: Buffer.alloc(size, fill + 1) }];
      });
      expect(pending.every(({ copy, expected }) => copy.equals(expected))).toBe(true);
    }),
  );
});
