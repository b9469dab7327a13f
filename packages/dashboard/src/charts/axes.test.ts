import { expect, it } from 'vitest';
import { durationTicks, formatNumber, spreadLabels, type Tick, timeTicks, valueTicks } from './axes.ts';

const labels = (ticks: readonly Tick[]) => ticks.map(({ label }) => label).join('|');

it.each([
  [0, 1, '0|1'],
  [3, 1, '0|1|2|3'],
  [9, 1, '0|5|10'],
  [0.3, 0, '0|0.1|0.2|0.3'],
  [100_000, 1, '0|25K|50K|75K|100K'],
  [10_400, 0, '0|5K|10K|15K'],
])('an axis up to %d with steps of at least %d reads %s', (max, smallestStep, expected) => {
  expect(labels(valueTicks(max, smallestStep))).toBe(expected);
});

it.each([
  ['2026-03-01T12:00:05Z', '2026-03-01T12:00:35Z', '12:00:10|12:00:20|12:00:30'],
  ['2026-03-01T12:00:20Z', '2026-03-01T12:02:35Z', '12:01|12:02'],
  ['2026-03-01T23:20:00Z', '2026-03-02T00:20:00Z', '23:30|23:45|Mar 2|00:15'],
  ['2026-03-01T12:00:00Z', '2026-03-05T12:00:00Z', 'Mar 2|Mar 3|Mar 4|Mar 5'],
])('an axis from %s to %s reads %s', (from, to, expected) => {
  expect(labels(timeTicks(Date.parse(from), Date.parse(to), 260))).toBe(expected);
});

it('an axis of durations starts now', () => {
  expect(labels(durationTicks(86_400_000, 260))).toBe('now|6 h|12 h|18 h|1 d');
});

it('a rare use does not read as zero', () => {
  expect([0, 1 / 3_000, 0.25, 12_345.6].map(formatNumber)).toEqual(['0', '0.00033', '0.25', '12,346']);
});

it.each([
  { wanted: [10, 50], placed: [10, 50] },
  { wanted: [-5, 0], placed: [0, 20] },
  { wanted: [100, 100, 100], placed: [60, 80, 100] },
])('labels at $wanted move to $placed', ({ wanted, placed }) => {
  expect(spreadLabels(wanted, 20, 0, 100)).toEqual(placed);
});
