import { expect, it } from 'vitest';
import { isJob, parseTimeLimit, startOf } from './unit-kind.ts';

it.each([
  ['0', Infinity],
  ['500ms', 500],
  ['1min 30s', 90_000],
  ['2h 1.500000s', 7_201_500],
  ['infinity', Infinity],
])('reads the time limit %s', (text, ms) => {
  expect(parseTimeLimit(text)).toBe(ms);
});

it('takes a oneshot unit that stays active for a daemon', () => {
  expect([isJob({ Type: 'oneshot' }), isJob({ Type: 'oneshot', RemainAfterExit: 'yes' })]).toEqual([true, false]);
});

it('dates the start of a unit no later than it was, also after the machine was suspended', () => {
  const second = Date.UTC(2027, 0, 2, 12);
  const shown = { InactiveExitTimestamp: 'Sat 2027-01-02 12:00:00 UTC', InactiveExitTimestampMonotonic: '5250000' };
  expect(startOf(shown, second + 10_000, 15_000)).toBe(second + 250);
  expect(startOf(shown, second + 3_600_000, 15_000)).toBe(second + 1_000);
  expect(startOf({}, second, 15_000)).toBe(0);
});
