import { expect, it } from 'vitest';
import { calibrate, type Reading } from './usage-metric.ts';

const FAILED: Reading = { kind: 'failed', cause: 'status 503' };

/** Answers the readings in order, and then repeats the last one. */
async function run(readings: readonly (number | undefined | Reading)[], isAccepted = true) {
  let reads = 0;
  let requests = 0;
  const result = await calibrate({
    clock: { sleep: async () => {} },
    async read() {
      const value = readings[Math.min(reads, readings.length - 1)];
      reads += 1;
      return typeof value === 'object' ? value : { kind: 'read', value };
    },
    async useSecondary() {
      requests += 1;
      return isAccepted;
    },
  });
  return { requests, ...result };
}

it.each([
  ['rises at once', [4, 5], 5],
  ['appears with the first request', [undefined, 1], 1],
  ['rises only at a later update of the page', [4, 4, 4, 5], 5],
])('begins the count after its own request if the counter %s', async (_what, readings, baseline) => {
  expect(await run(readings)).toEqual({ requests: 1, baseline });
});

it.each([
  ['stays the same', [4], 'the counter did not rise after a request with the secondary token'],
  ['falls', [4, 1], 'the counter did not rise after a request with the secondary token'],
  ['appears with the value 0', [undefined, 0], 'the counter did not rise after a request with the secondary token'],
  ['does not exist', [undefined], 'the metrics page has no such series'],
  ['cannot be read after the request', [4, FAILED], 'status 503'],
])('begins no count if the counter %s', async (_what, readings, cause) => {
  expect(await run(readings)).toEqual({ requests: 1, cause });
});

it('sends no request while the page is unavailable', async () => {
  expect(await run([FAILED])).toEqual({ requests: 0, cause: 'status 503' });
});

it('begins no count if the server rejects the secondary token, even if the counter rises', async () => {
  expect(await run([4, 5], false)).toMatchObject({ cause: 'the check failed with the secondary token' });
});
