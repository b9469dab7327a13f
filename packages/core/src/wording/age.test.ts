import { expect, it } from 'vitest';
import { formatSkew } from './age.ts';

it.each([
  [0, '0 ms'],
  [-999, '999 ms behind'],
  [1_000, '1 s ahead'],
  [-172_800_022, '2 d behind'],
])('a clock skew of %i ms reads "%s"', (skewMs, text) => {
  expect(formatSkew(skewMs)).toBe(text);
});
