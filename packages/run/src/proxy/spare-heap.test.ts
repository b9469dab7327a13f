import { expect, it } from 'vitest';
import { hasSpareHeap, recordSample } from './spare-heap.ts';

const MB = 1_048_576;
const after = (...cpuMs: readonly number[]) => cpuMs.reduce(recordSample, { quietSamples: 0, shrunkBytes: 10 * MB });

it('shrinks a grown heap only after a quiet time without a break', () => {
  const samples = [after(2_000, 10, 10, 10), after(2_000, 10, 10), after(10, 10, 2_000, 10)];
  expect(samples.map((watch) => hasSpareHeap(watch, 70 * MB))).toEqual([true, false, false]);
});

it('leaves a heap alone that has hardly grown since it last shrank', () => {
  expect([12, 15].map((size) => hasSpareHeap(after(10, 10, 10), size * MB))).toEqual([false, true]);
});
