import { expect, it } from 'vitest';
import { toTime } from './to-time.ts';

it('formats like Date, within a second and across seconds', () => {
  const start = Date.UTC(2026, 11, 31, 23, 59, 59);
  const times = [0, 7, 70.9, 999, 1_000, 1_001, 5].map((ms) => start + ms).concat(0, -1, -1.5, -1_000, 8.64e15);
  expect(times.map(toTime)).toEqual(times.map((ms) => new Date(ms).toISOString()));
  expect(() => toTime(Number.NaN)).toThrow(RangeError);
});
