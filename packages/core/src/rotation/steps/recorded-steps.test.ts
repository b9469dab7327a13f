import { expect, it } from 'vitest';
import { advanceNeedsRecord, startNeedsRecord } from './advance.ts';

it.each([
  ['planned', true],
  ['rehearsal', true],
  ['leak', false],
] as const)('the start of a rotation with the reason %s needs the trust record: %s', (reason, expected) => {
  expect(startNeedsRecord(reason)).toBe(expected);
});

it.each([
  ['accept', 'planned', false],
  ['switch', 'planned', false],
  ['observe', 'planned', true],
  ['disable', 'planned', false],
  ['reverting', 'planned', true],
  ['withdrawing', 'planned', false],
  ['observe', 'leak', false],
  ['reverting', 'rehearsal', false],
] as const)('the end of %s with the reason %s needs the trust record: %s', (phase, reason, expected) => {
  expect(advanceNeedsRecord({ phase, reason })).toBe(expected);
});
