import { expect, it } from 'vitest';
import { findWrapperLimitMs } from './restart-wrapped.ts';

it('leaves a wrapper 20 seconds for its own start only if no port shows that it has started', () => {
  const upAfterMs = 20_000 + 30_000;
  expect(findWrapperLimitMs(30_000, false)).toBeGreaterThan(upAfterMs);
  expect(findWrapperLimitMs(30_000, true)).toBeLessThan(upAfterMs);
});
