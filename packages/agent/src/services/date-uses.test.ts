import { FakeClock } from '@rollcall/core/testing';
import { beforeEach, expect, it } from 'vitest';
import { UseDates } from './date-uses.ts';

let clock: FakeClock;
let dates: UseDates;

beforeEach(() => {
  clock = new FakeClock();
  dates = new UseDates(clock);
});

async function listen(seconds: number): Promise<void> {
  for (let n = 0; n < seconds; n += 1) {
    await clock.advance(1_000);
    dates.recordListening();
  }
}

it('takes a use without a time to be of any age while services send what they kept before the start', async () => {
  await listen(2);
  expect(dates.date({}, undefined)).toEqual({ latestMs: 2_000, firstMs: 2_000 });
  await listen(8);
  expect(dates.date({}, undefined)).toEqual({ earliestMs: 7_000, latestMs: 10_000, firstMs: 10_000 });
});

it('dates such a use back to before a pause of the agent', async () => {
  await listen(10);
  await clock.advance(50_000);
  expect(dates.date({}, undefined)).toMatchObject({ earliestMs: 7_000, latestMs: 60_000 });
  await listen(10);
  expect(dates.date({}, undefined)).toMatchObject({ earliestMs: 67_000, latestMs: 70_000 });
});

it.each([0, 4_000, -4_000])('lets a wall time that is %i ms old only widen the bounds of a use', async (oldMs) => {
  await listen(10);
  const sent = { id: 'w', nowUs: 5_000_000, unixMs: clock.now() - oldMs };
  expect(dates.date({ firstUs: 3_500_000, lastUs: 4_000_000 }, sent)).toEqual({
    earliestMs: 8_999 - Math.abs(oldMs),
    latestMs: 9_000,
    firstMs: 8_500,
    order: { source: 'w', position: 4_000_000 },
  });
});
