import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { createRequestQueue } from './request-queue.ts';

it('starts a request only after the previous one has ended, even with an error', async () => {
  const enqueue = createRequestQueue({ monotonic: () => 0 }, 5_000);
  const slow = Promise.withResolvers<never>();
  const next = vi.fn(async () => 'done');
  const results = Promise.allSettled([enqueue(() => slow.promise), enqueue(next)]);
  await setImmediate();
  expect(next).not.toHaveBeenCalled();
  slow.reject(new Error('refused'));
  expect(await results).toMatchObject([{ reason: { message: 'refused' } }, { value: 'done' }]);
});

it('refuses requests that have waited too long, and then runs new ones', async () => {
  let nowMs = 0;
  const enqueue = createRequestQueue({ monotonic: () => nowMs }, 5_000);
  const takeFiveSeconds = async () => {
    nowMs += 5_000;
    return nowMs;
  };
  expect(await Promise.allSettled([1, 2, 3].map(() => enqueue(takeFiveSeconds)))).toMatchObject([
    { value: 5_000 },
    { value: 10_000 },
    { reason: { code: 'too_many_requests' } },
  ]);
  expect(await enqueue(takeFiveSeconds)).toBe(15_000);
});
